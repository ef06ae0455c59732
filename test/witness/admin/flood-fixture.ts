/** Gives each test of the importing file a new admin server, an honest client, and raw HTTP/2 clients. */
import assert from "node:assert/strict";
import { type ClientHttp2Session, connect } from "node:http2";
import { afterEach, beforeEach } from "node:test";
import { type AdminConnection, connectAdmin } from "../../../src/client/connection.js";
import { frameMessage } from "../../../src/io/net/grpc-frames.js";
import { type AdminServer, startAdminServer } from "../../../src/witness/admin/server.js";
import { SILENT_LOG } from "../../support/silent-log.js";
import { SampleBackend } from "./samples.js";

export let backend: SampleBackend;
let server: AdminServer;
let honest: AdminConnection;
const sessions = new Set<ClientHttp2Session>();

beforeEach(async () => {
  backend = new SampleBackend();
  server = await startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0.1.0" });
  honest = await connectAdmin(`127.0.0.1:${server.port}`, 30_000);
});

afterEach(async () => {
  honest.close();
  for (const session of sessions) session.destroy();
  await server.close(0);
});

/** A client that reads nothing when `window` is 0. */
export function client(window = 65_535): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${server.port}`, {
    settings: { initialWindowSize: window },
    maxSessionMemory: 100,
  });
  session.on("error", () => {});
  session.on("close", () => sessions.delete(session));
  sessions.add(session);
  return session;
}

/** A call with those requests; `isWhole` ends it. */
export function call(session: ClientHttp2Session, path: string, requests: readonly Buffer[], isWhole = true) {
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  stream.on("error", () => {});
  stream.resume();
  const bytes = Buffer.concat(requests.map(frameMessage));
  if (isWhole) stream.end(bytes);
  else stream.write(bytes);
  return stream;
}

export async function isServed(): Promise<void> {
  const answer = await honest.request({ kind: "status", linearizable: false }, 30_000);
  assert.equal(answer.kind, "status");
}
