/**
 * The outside world of the driver contract: one loopback server that misbehaves in a chosen way, and a function that
 * points any sample of test/golden at it.
 *
 * The samples name other hosts. `pointAt` refuses a sample in which such an address remains, and `confineNetwork`
 * refuses every connection and name lookup that a driver still attempts, for example to a built-in URL.
 */
import assert from "node:assert/strict";
import { createSocket, Socket as UdpSocket } from "node:dgram";
import dns from "node:dns";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import { createServer, type NetConnectOpts, Socket } from "node:net";
import { devNull } from "node:os";
import type { TestContext } from "node:test";
import type { NeededSecret } from "../../src/kinds/spec.js";
import { freePort } from "../support/ports.js";

const HOST = "127.0.0.1";
const VARIABLE = "DRIVER_CONTRACT_SECRET";
/** Valid as base64, as a token, as a password and in a URL. */
export const SECRET = "c2VjcmV0LW9mLXRoZS1kcml2ZXItY29udHJhY3Qh";
/** Every sample's timeout. It is far beyond that of a test, so it expires only when a test moves the clock. */
const TIMEOUT_MS = 600_000;

/**
 * `silent`: accepts everything and never answers. `loses change`: answers reads, and is silent after a change.
 * `echoes`: answers with an error that quotes the request.
 */
export type Behaviour = "silent" | "loses change" | "echoes";

/** What a server replies to the bytes that have arrived so far; null: nothing. */
type Reply = (request: string) => string | null;

const ownPorts = new Set<number>();
const refused: string[] = [];

/** For the rest of this process, allows traffic only to the servers that `startServer` started. */
export function confineNetwork(): void {
  const allow = (host: unknown, port?: unknown): void => {
    if (host === HOST && (port === undefined || ownPorts.has(Number(port)))) return;
    refused.push(`${host}:${port}`);
    throw new Error(`refused: ${host}:${port} is not a server of this test`);
  };
  const before = (owner: object, name: string, check: (...args: never[]) => void): void => {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
    Reflect.set(owner, name, function (this: unknown, ...args: never[]) {
      check(...args);
      return original.apply(this, args);
    });
  };
  before(Socket.prototype, "connect", (first: NetConnectOpts | NetConnectOpts[]) => {
    const { host, port = null } = [first].flat()[0] as { host?: string; port?: number };
    allow(host, port);
  });
  before(UdpSocket.prototype, "connect", (port: number, host: string) => allow(host, port));
  before(UdpSocket.prototype, "send", (_bytes: Buffer, port: unknown, host: unknown) => {
    if (typeof port === "number") allow(host, port);
  });
  // A UDP socket looks up the wildcard address to bind to it.
  for (const owner of [dns, dns.promises])
    before(owner, "lookup", (name: string) => name === "0.0.0.0" || allow(name));
  syncBuiltinESMExports();
  for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: devNull,
    AWS_SHARED_CREDENTIALS_FILE: devNull,
  });
}

export interface Server {
  readonly port: number;
  readonly behaviour: Behaviour;
  /** Resolves when the driver has made contact or, with `loses change`, has sent its change. */
  readonly reached: Promise<void>;
  /** Resolves `reached`, for a driver that reaches its server through a function. */
  reach(): void;
  /** Resolves when no connection is open. A program holds one for as long as it runs. */
  idle(): Promise<void>;
}

/** Listens on one port for TCP and UDP until the test ends. It recognises every protocol but SMTP. */
export async function startServer(t: TestContext, behaviour: Behaviour, isSmtp = false): Promise<Server> {
  // A test that timed out may continue, and nothing would close its next server.
  t.signal.throwIfAborted();
  const port = await freePort();
  ownPorts.add(port);
  let reach = (): void => {};
  const reached = new Promise<void>((resolve) => {
    reach = resolve;
  });
  const answer = (request: string, reply: Reply): string | null => {
    if (behaviour === "silent") return null;
    const text = reply(request);
    if (text === null) reach();
    return text;
  };
  const open = new Set<Socket>();
  const tcp = createServer((socket) => {
    open.add(socket);
    socket.on("error", () => {}).on("close", () => open.delete(socket));
    if (behaviour !== "loses change") reach();
    if (isSmtp) socket.write("220 ready\r\n");
    let input = "";
    const send = (text: string): void => void socket.write(text, "latin1");
    socket.setEncoding("latin1").on("data", (piece: string) => {
      input += piece;
      // A DNS message follows its length, whose first byte is never printable here.
      while (input.charCodeAt(0) < 8 && input.length >= 2) {
        const end = 2 + input.charCodeAt(0) * 256 + input.charCodeAt(1);
        if (input.length < end) return;
        const text = answer(input.slice(2, end), (message) => dnsReply(message, behaviour));
        if (text !== null) send(input.slice(0, 2) + text);
        input = input.slice(end);
      }
      if (!isComplete(input)) return;
      const text = answer(input, isSmtp ? smtpEcho : behaviour === "echoes" ? httpEcho : readReply);
      input = "";
      if (text !== null) send(text);
      if (text !== null && !isSmtp) socket.end();
    });
  }).listen(port, HOST);
  const udp = createSocket("udp4", (bytes, from) => {
    if (behaviour !== "loses change") reach();
    const text = answer(bytes.toString("latin1"), (message) => dnsReply(message, behaviour));
    if (text === null) return;
    ownPorts.add(from.port);
    udp.send(Buffer.from(text, "latin1"), from.port, from.address);
  }).bind(port, HOST);
  await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
  t.after(() => {
    for (const socket of open) socket.destroy();
    tcp.close();
    udp.close();
    ownPorts.clear();
    assert.deepEqual(refused.splice(0), [], "the driver tried another address: redirect it in `pointAt`");
  });
  const idle = async (): Promise<void> => {
    for (const socket of open) await new Promise((resolve) => socket.once("close", resolve));
  };
  return { port, behaviour, reached, reach, idle };
}

/** Whether this is a whole HTTP request, or else a whole line. */
function isComplete(input: string): boolean {
  if (!/^\w+ \S+ HTTP\//.test(input)) return input.endsWith("\n");
  const bodyAt = input.indexOf("\r\n\r\n") + 4;
  return bodyAt >= 4 && input.length - bodyAt >= Number(/^content-length: (\d+)/im.exec(input)?.[1] ?? 0);
}

function httpResponse(status: number, body: string): string {
  return `HTTP/1.1 ${status} X\r\nconnection: close\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
}

function isForAws(request: string): boolean {
  return request.includes("AWS4-HMAC");
}

/** Answers the reads of every route that looks before it writes: nothing has been switched yet. Null for a change. */
function readReply(request: string): string | null {
  if (request.startsWith("GET ") && isForAws(request))
    return httpResponse(200, "<Response><ResourceRecordSets/><IsTruncated>false</IsTruncated></Response>");
  if (request.startsWith("GET ")) return httpResponse(200, JSON.stringify({ result: [], rrsets: [] }));
  const backend = /^get var .*show stat (\S+)/.exec(request)?.[1];
  return backend === undefined ? null : `# pxname,svname\n${backend},a1\n${backend},b1\n\n`;
}

/** The query itself as an authoritative NXDOMAIN or, as an echo, as REFUSED. Null for a change that is lost. */
function dnsReply(message: string, behaviour: Behaviour): string | null {
  const opcodeBits = message.charCodeAt(2) & 0x78;
  if (behaviour === "loses change" && opcodeBits !== 0) return null;
  const flags = String.fromCharCode(0x84 | opcodeBits, behaviour === "echoes" ? 5 : 3);
  return message.slice(0, 2) + flags + message.slice(4);
}

/** In the error format that the drivers read. The line with the secret comes first, as they shorten what they quote. */
function httpEcho(request: string): string {
  const lines = request.split("\r\n");
  const message = [...lines.filter((line) => line.includes(SECRET)), ...lines].join(" ");
  const error = `<Code>AccessDenied</Code><Message><![CDATA[${message}]]></Message>`;
  const xml = `<ErrorResponse><Error>${error}</Error></ErrorResponse>`;
  return httpResponse(403, isForAws(request) ? xml : JSON.stringify({ errors: [{ code: 1, message }] }));
}

function smtpEcho(line: string): string {
  return line.startsWith("EHLO") ? "250-ready\r\n250 AUTH PLAIN\r\n" : `535 ${line}`;
}

/** A program that stays connected to the server until it is killed or, as an echo, fails with what it was given. */
function programOf({ port, behaviour }: Server): string[] {
  const echo = `console.log(process.env.${VARIABLE}, require("fs").readFileSync(0, "utf8").trim()); process.exit(2)`;
  const action = behaviour === "echoes" ? echo : `this.write("change\\n")`;
  return [process.execPath, "-e", `require("net").connect(${port}, "${HOST}", function () { ${action} })`];
}

/** The sample with its addresses, programs and secrets replaced, by the names that stored fields have for them. */
export function pointAt<T extends object>(server: Server, sample: T, secret?: NeededSecret | null): T {
  const address = `${HOST}:${server.port}`;
  const url = `http://${address}`;
  const isUrlSecret = secret?.form === "url";
  process.env[VARIABLE] = isUrlSecret ? `${url}/${SECRET}` : SECRET;
  const command = programOf(server);
  const replacements: Record<string, (value: unknown) => unknown> = {
    url: () => (isUrlSecret ? null : url),
    host: (value) => ("port" in sample ? HOST : value),
    port: () => server.port,
    sockets: () => [address],
    servers: (value) => ((value as unknown[]).every((one) => typeof one === "string") ? [address] : value),
    command: () => command,
    rehearse: () => command,
    secret: (value) => value && { kind: "env", name: VARIABLE },
    sign: () => ({ kind: "env", name: VARIABLE }),
    // Its length shifts the password within the base64 text of a login.
    user: () => "pointsman",
    caFile: () => null,
    security: () => "none",
    timeoutMs: () => TIMEOUT_MS,
  };
  const copy = JSON.stringify(sample, (key, value) => {
    const replace = replacements[key];
    return replace === undefined ? value : replace(value);
  });
  const hint = `teach \`pointAt\` the fields of ${JSON.stringify(sample)}, or list its kind in NOT_RUN`;
  assert.ok(copy.includes(String(server.port)) || isUrlSecret || "agents" in sample, hint);
  assert.doesNotMatch(copy.replaceAll(url, ""), /:\/\/|192\.0\.2\.|"\/(run|etc)\//, hint);
  return JSON.parse(copy) as T;
}

/** Whether the text has a recognisable part of the secret: as it is, or anywhere within base64 or hex. */
export function revealsSecret(text: string): boolean {
  const forms = [0, 1, 2].map((shift) => Buffer.from(SECRET.slice(shift)).toString("base64"));
  return [SECRET, Buffer.from(SECRET).toString("hex"), ...forms].some((form) =>
    text.includes(form.slice(0, 16)),
  );
}
