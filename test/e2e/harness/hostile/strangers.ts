/**
 * A stranger at every port of a witness: `node strangers.js
 * '{"peer":["10.0.1.1:7400"],"admin":[…],"metrics":[…],"dns":[…]}'`. At each TCP port it holds as many connections as
 * it gets, and what it sends on them costs the most to read.
 */
import { createSocket } from "node:dgram";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

/** By kind of port: host:port. Those in `tls` are flooded with handshakes too. */
type Ports = Readonly<Partial<Record<"peer" | "admin" | "metrics" | "dns" | "tls", readonly string[]>>>;

/** More than a port takes from one address. */
const CONNECTIONS = 80;
/** Until a connection that was closed is made again. Unit: ms. */
const AGAIN_MS = 1_000;
const FRAME = 4 * 1024 * 1024;

/** Makes the connection again whenever it ends, for as long as this process lives. */
function keep(make: (ended: () => void) => void): void {
  let isWaiting = false;
  const again = (): void => {
    if (isWaiting) return;
    isWaiting = true;
    setTimeout(
      () => {
        isWaiting = false;
        make(again);
      },
      AGAIN_MS * (0.5 + Math.random()),
    );
  };
  again();
}

function tcp(address: string, ended: () => void): Socket {
  const url = new URL(`tcp://${address}`);
  return connect(Number(url.port), url.hostname)
    .on("error", () => {})
    .on("close", ended);
}

/** A gRPC message of one frame's length whose fields are empty messages, as deep as `path` says. */
function manyFields(path: readonly number[]): Buffer {
  const varint = (n: number): number[] => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >> 7)]);
  let body: Buffer = Buffer.alloc(FRAME - 64, Buffer.from([0x3a, 0]));
  for (const field of [...path].reverse())
    body = Buffer.concat([Buffer.from([field * 8 + 2, ...varint(body.length)]), body]);
  return grpc(body, body.length);
}

/** The first bytes of a gRPC message that says to be so long. */
function grpc(bytes: Buffer, length: number): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(length, 1);
  return Buffer.concat([prefix, bytes]);
}

const FLOOD = manyFields([12, 4]);
const UNFINISHED = grpc(Buffer.alloc(FRAME / 2), FRAME);

/** HTTP/2 with four streams, each with `message` for its body and no end. */
function http2(address: string, path: string, message: Buffer, ended: () => void): void {
  const scheme = tls.length > 0 && message === UNFINISHED ? "https" : "http";
  const session: ClientHttp2Session = connectHttp2(`${scheme}://${address}`, { rejectUnauthorized: false });
  session.on("error", () => {}).on("close", ended);
  for (let at = 0; at < 4; at++) {
    const stream: ClientHttp2Stream = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    stream.on("error", () => {}).write(message, () => {});
  }
}

/** The kinds of connection to a port that speaks gRPC, in turns. */
function atGrpc(address: string, path: string): void {
  for (let at = 0; at < CONNECTIONS; at++)
    keep((ended) => {
      if (at % 4 === 0) tcp(address, ended);
      else if (at % 4 === 1) http2(address, path, UNFINISHED, ended);
      else if (at % 4 === 2) http2(address, path, FLOOD, ended);
      else tcp(address, ended).write(Buffer.alloc(65_536, "GET / HTTP/1.1\r\nx: y\r\n"));
    });
}

/** A request whose headers never end. */
function atMetrics(address: string): void {
  for (let at = 0; at < CONNECTIONS; at++)
    keep((ended) => {
      const socket = tcp(address, ended);
      socket.write("GET /metrics HTTP/1.1\r\n");
      const timer = setInterval(() => socket.write("x: y\r\n"), 500);
      socket.on("close", () => clearInterval(timer));
    });
}

/** A question whose records all point at a name of 127 labels. */
function dnsMessage(limit: number): Buffer {
  const name = Buffer.concat([...Array(127).fill(Buffer.from([1, 7])), Buffer.from([0, 0, 1, 0, 1])]);
  const one = Buffer.from([0xc0, 12, 0, 2, 0, 1, 0, 0, 0, 0, 0, 2, 0xc0, 12]);
  const count = Math.floor((limit - 12 - name.length) / one.length);
  const head = Buffer.alloc(12);
  head.writeUInt16BE(1, 4);
  head.writeUInt16BE(count, 10);
  return Buffer.concat([head, name, ...Array<Buffer>(count).fill(one)]);
}

function atDns(address: string): void {
  const long = dnsMessage(65_535);
  const length = Buffer.alloc(2);
  length.writeUInt16BE(long.length);
  const questions = Buffer.concat(Array<Buffer>(16).fill(Buffer.concat([length, long])));
  for (let at = 0; at < CONNECTIONS; at++)
    keep((ended) => {
      const socket = tcp(address, ended);
      // Some are only held.
      if (at % 8 === 0) socket.write(questions);
    });
  const { hostname, port } = new URL(`udp://${address}`);
  const udp = createSocket("udp4").on("error", () => {});
  const packet = dnsMessage(1_232);
  setInterval(() => {
    for (let at = 0; at < 10; at++) udp.send(packet, Number(port), hostname, () => {});
  }, 100);
}

/** Connections a second that begin a TLS handshake, at all ports together. */
const HANDSHAKES = 500;

/** Replays one recorded greeting, which costs the stranger nothing and the witness a signature. */
function floodHandshakes(addresses: readonly string[]): void {
  const write = (greeting: Buffer): void => {
    let turn = 0;
    setInterval(() => {
      for (let at = 0; at < HANDSHAKES / 10; at++) {
        const socket = tcp(addresses[turn++ % addresses.length] ?? "", () => {});
        socket.on("data", () => socket.resetAndDestroy()).write(greeting);
      }
    }, 100);
  };
  connectTls({ socket: new Duplex({ read() {}, write }), ALPNProtocols: ["h2"] });
}

const {
  peer = [],
  admin = [],
  metrics = [],
  dns = [],
  tls = [],
} = JSON.parse(process.argv[2] ?? "{}") as Ports;
for (const address of peer) {
  atGrpc(address, "/pointsman.v1.PeerTransport/Stream");
  atGrpc(address, "/pointsman.v1.AgentTransport/Stream");
}
for (const address of admin) atGrpc(address, "/pointsman.v1.Admin/Status");
for (const address of metrics) atMetrics(address);
for (const address of dns) atDns(address);
if (tls.length > 0) floodHandshakes(tls);
