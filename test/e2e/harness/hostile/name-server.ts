/**
 * A name server that answers garbage, over UDP and TCP: `node name-server.js HOST PORT`. Each answer is of the next
 * kind.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";

/** Header of an authoritative answer without an error to `question`, with so many records. */
function head(question: Buffer, answers: number, isCut = false): Buffer {
  const header = Buffer.from(question.subarray(0, 12));
  header.writeUInt16BE(isCut ? 0x8600 : 0x8400, 2);
  header.writeUInt16BE(1, 4);
  header.writeUInt16BE(answers, 6);
  header.writeUInt32BE(0, 8);
  return header;
}

/** The question section alone. */
function asked(question: Buffer): Buffer {
  let at = 12;
  while (at < question.length && question[at] !== 0) at += (question[at] ?? 0) + 1;
  return question.subarray(12, at + 5);
}

/** A record of the name that was asked for. */
function record(type: number, data: Buffer): Buffer {
  const fields = Buffer.alloc(12);
  fields.writeUInt16BE(0xc00c, 0);
  fields.writeUInt16BE(type, 2);
  fields.writeUInt16BE(1, 4);
  fields.writeUInt32BE(1, 6);
  fields.writeUInt16BE(data.length, 10);
  return Buffer.concat([fields, data]);
}

const [A, NS, TXT] = [1, 2, 16];
/** The most that fits into a packet over UDP, and over TCP. */
const [PACKET, MESSAGE] = [1_232, 65_535];

/** An answer with as many of these records as fit. */
function full(question: Buffer, one: Buffer, limit: number): Buffer {
  const count = Math.floor((limit - 12 - asked(question).length) / one.length);
  return Buffer.concat([head(question, count), asked(question), ...Array<Buffer>(count).fill(one)]);
}

const KINDS: readonly ((question: Buffer, limit: number) => Buffer)[] = [
  (question) => Buffer.concat([question.subarray(0, 2), Buffer.alloc(500, 0xff)]),
  (question) => Buffer.concat([head(question, 1), asked(question), record(TXT, Buffer.from([9, 1]))]),
  (question) => Buffer.concat([head(question, 1), asked(question), record(A, Buffer.from([127, 0, 0]))]),
  // A name that points at itself.
  (question) =>
    Buffer.concat([head(question, 1), asked(question), Buffer.from([0xc0, 12 + asked(question).length])]),
  (question, limit) => full(question, record(NS, Buffer.from([0xc0, 12])), limit),
  (question, limit) => full(question, record(A, Buffer.from([192, 0, 2, 1])), limit),
  (question) => Buffer.concat([head(question, 65_535), asked(question)]),
  (question) => Buffer.concat([head(question, 0, true), asked(question)]),
  (question) => Buffer.from(question),
  () => Buffer.alloc(0),
];

let asks = 0;
function answer(question: Buffer, limit: number): Buffer {
  const kind = KINDS[asks++ % KINDS.length];
  return question.length < 17 || kind === undefined ? Buffer.alloc(3) : kind(question, limit);
}

const [, , host = "127.0.0.1", port = "0"] = process.argv;
const udp = createSocket("udp4", (question, from) => {
  // Some with a wrong number first, as somebody would who guesses.
  for (let wrong = 0; wrong < 20; wrong++) {
    const forged = answer(question, PACKET);
    if (forged.length > 2) forged.writeUInt16BE(wrong, 0);
    udp.send(forged, from.port, from.address, () => {});
  }
  udp.send(answer(question, PACKET), from.port, from.address, () => {});
});
udp.bind(Number(port), host);
createServer((socket) => {
  socket.on("error", () => {});
  socket.setTimeout(30_000, () => socket.destroy());
  socket.once("data", (piece: Buffer) => {
    const said = answer(piece.subarray(2), MESSAGE);
    const length = Buffer.alloc(2);
    length.writeUInt16BE(said.length);
    // Without an end: more and more of it, for as long as somebody reads.
    const more = (): void => {
      while (!socket.destroyed && socket.write(Buffer.concat([length, said])));
    };
    socket.on("drain", more);
    more();
  });
}).listen(Number(port), host);
