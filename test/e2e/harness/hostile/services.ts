/**
 * A monitored service that answers with the worst of each kind: `node services.js HOST PORT`. Each kind has a path of
 * its own, and a check in the document that looks as deep into the answer as a check can.
 */
import { createServer, type Socket } from "node:net";
import { pathToFileURL } from "node:url";

/** As much of a page as a witness reads. Unit: bytes. */
const PAGE = 65_536;

interface Kind {
  /** What the document expects of the body. */
  readonly expectBody: object;
  /** What is done to a connection that asked for it. */
  readonly answer: (socket: Socket) => void;
}

/** Sends it again and again, for as long as the connection takes it. */
function flood(socket: Socket, piece: Buffer | string): void {
  const more = (): void => {
    while (!socket.destroyed && socket.write(piece));
  };
  socket.on("drain", more);
  more();
}

const page = (body: string) => (socket: Socket) => {
  socket.end(`HTTP/1.1 200 OK\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`);
};
const nested = (open: string, close: string, levels: number) =>
  page(`{"status":${open.repeat(levels)}1${close.repeat(levels)}}`);

const ISOK = { json: "status", equals: "ok" };
const HASREADY = { contains: "ready" };

const KINDS: Readonly<Record<string, Kind>> = {
  "nested-lists": { expectBody: ISOK, answer: nested("[", "]", 32_000) },
  "nested-objects": { expectBody: ISOK, answer: nested('{"a":', "}", 10_000) },
  "many-numbers": { expectBody: ISOK, answer: page(`{"status":[${"0,".repeat(32_000)}0]}`) },
  "long-line": { expectBody: { matches: ".*ready.*" }, answer: page("x".repeat(PAGE)) },
  blanks: { expectBody: { matches: "\\s+ready" }, answer: page(" ".repeat(PAGE)) },
  words: { expectBody: { matches: "(\\w+\\s?)+ready" }, answer: page("word".repeat(PAGE / 4)) },
  "endless-body": {
    expectBody: HASREADY,
    answer: (socket) => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      flood(socket, "x".repeat(PAGE));
    },
  },
  "endless-headers": {
    expectBody: HASREADY,
    answer: (socket) => {
      socket.write("HTTP/1.1 200 OK\r\n");
      flood(socket, "x-more: and more\r\n".repeat(1000));
    },
  },
  "tiny-chunks": {
    expectBody: HASREADY,
    answer: (socket) => {
      socket.write("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n");
      flood(socket, "1\r\nx\r\n".repeat(10_000));
    },
  },
  "a-byte-at-a-time": {
    expectBody: HASREADY,
    answer: (socket) => {
      socket.write("HTTP/1.1 200 OK\r\ncontent-length: 60000\r\n\r\n");
      const timer = setInterval(() => socket.write("x"), 20);
      socket.on("close", () => clearInterval(timer));
    },
  },
  "no-http": {
    expectBody: HASREADY,
    answer: (socket) => flood(socket, Buffer.from("\0\u0001\xff\r\n\r\n".repeat(1000), "latin1")),
  },
  silence: { expectBody: HASREADY, answer: () => {} },
  reset: { expectBody: HASREADY, answer: (socket) => socket.resetAndDestroy() },
};

/** The targets of a site, by name, whose service answers so. */
export function hostileTargets(host: string, port: number): Record<string, object> {
  return Object.fromEntries(
    Object.entries(KINDS).map(([name, { expectBody }]) => [
      name,
      { http: { url: `http://${host}:${port}/${name}`, expectBody } },
    ]),
  );
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  const [, , host = "127.0.0.1", port = "0"] = process.argv;
  createServer((socket) => {
    socket.on("error", () => {});
    socket.setTimeout(30_000, () => socket.destroy());
    socket.once("data", (request: Buffer) => {
      const name = request.toString("latin1").split(" ")[1]?.slice(1) ?? "";
      KINDS[name]?.answer(socket);
    });
  }).listen(Number(port), host);
}
