/** A name server over UDP and TCP that says what a test wants, byte by byte if it must be wrong. */
import { createSocket } from "node:dgram";
import { createServer, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { Frames } from "../../../src/io/dns/frames.js";
import {
  type DnsMessage,
  decodeMessage,
  encodeMessage,
  type Question,
  type ResourceRecord,
} from "../../../src/io/dns/message.js";
import { CLASS } from "../../../src/io/dns/rdata.js";
import { freePort } from "../../support/ports.js";

/** A record of class IN with these bytes as data. */
export function recordOf(name: string, type: number, rdata: Buffer, ttl = 5): ResourceRecord {
  return { name, type, class: CLASS.IN, ttl, rdata };
}

/** Starts one on a free port of 127.0.0.1 and gives "host:port". It ends with the test. */
export async function speaker(
  t: TestContext,
  say: (question: Question, request: DnsMessage) => Partial<DnsMessage>,
): Promise<string> {
  const port = await freePort();
  const reply = (packet: Buffer): Buffer => {
    const request = decodeMessage(packet);
    const [question] = request.questions;
    const plain = { ...request, isResponse: true, authoritative: true, answers: [], authorities: [] };
    return encodeMessage({
      ...plain,
      additionals: [],
      ...(question === undefined ? {} : say(question, request)),
    });
  };
  const udp = createSocket("udp4");
  udp.on("message", (packet, from) => udp.send(reply(packet), from.port, from.address));
  await new Promise<void>((resolve) => udp.bind(port, "127.0.0.1", resolve));
  const sockets = new Set<Socket>();
  const tcp = createServer((socket) => {
    sockets.add(socket);
    const frames = new Frames();
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => {
      frames.add(chunk);
      for (let packet = frames.next(); packet !== null; packet = frames.next()) {
        const bytes = reply(packet);
        const length = Buffer.alloc(2);
        length.writeUInt16BE(bytes.length, 0);
        socket.write(Buffer.concat([length, bytes]));
      }
    });
  });
  await new Promise<void>((resolve) => tcp.listen(port, "127.0.0.1", resolve));
  t.after(() => {
    udp.close();
    tcp.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${port}`;
}
