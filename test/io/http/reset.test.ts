/** A server that closes without reading the whole request resets the connection just after its answer. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { exchangeHttp } from "../../../src/io/http/exchange.js";
import { postWebhook } from "../../../src/io/http/webhook.js";
import { scratchDirectory } from "../../support/directories.js";
import { selfSigned } from "../../support/https-server.js";

const HEADERS_READ = "http.client.response.finish";
const budget = { timeoutMs: 60_000, signal: new AbortController().signal };
const identity = await selfSigned(["127.0.0.1"]);

const reset = (socket: Socket): unknown => socket.resetAndDestroy();

/** Sends `reply`, and breaks the connection once the client has read the status. */
async function breaking(t: TestContext, scheme: string, reply: string, fault = reset) {
  const answer = (socket: Socket) => socket.on("error", () => {}).once("data", () => socket.write(reply));
  const server = scheme === "https" ? createTlsServer(identity, answer) : createServer(answer);
  server.on("connection", (socket: Socket) => {
    const onRead = () => setImmediate(fault, socket);
    subscribe(HEADERS_READ, onRead);
    t.after(() => unsubscribe(HEADERS_READ, onRead));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const caFile = join(scratchDirectory(t), "ca.crt");
  writeFileSync(caFile, identity.cert);
  const url = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { product: "the API", url, caFile, headers: {} };
}

const UNTIL_CLOSE = "connection: close\r\n\r\n[1,";
const CUT_BODIES = {
  "has no length": UNTIL_CLOSE,
  "is shorter than its length": "content-length: 100\r\n\r\n[1,",
  "lacks its last chunk": "transfer-encoding: chunked\r\n\r\n3\r\n[1,\r\n",
};

for (const scheme of ["http", "https"]) {
  describe(`after a reset over ${scheme}`, () => {
    for (const [name, rest] of Object.entries(CUT_BODIES)) {
      for (const [status, kind] of Object.entries({ 200: "done", 401: "failed" })) {
        test(`a webhook's ${status} whose body ${name} is ${kind}, and is not sent again`, async (t) => {
          const to = await breaking(t, scheme, `HTTP/1.1 ${status} -\r\n${rest}`);
          const outcome = await postWebhook({ ...to, ...budget, body: {}, idempotencyKey: "k" });
          assert.deepEqual([outcome.kind, outcome.retriable, outcome.detail], [kind, false, "[1,"]);
        });
      }

      test(`a read whose body ${name} is broken, and may be repeated`, async (t) => {
        const to = await breaking(t, scheme, `HTTP/1.1 200 OK\r\n${rest}`);
        const read = exchangeHttp({ ...to, method: "GET" }, budget);
        await assert.rejects(read, { code: "api_broken", retriable: true, maybeDone: false });
      });
    }

    for (const [method, status] of [
      ["GET", 403],
      ["PATCH", 401],
      ["POST", 200],
    ] as const) {
      test(`an API's ${status} to a ${method} counts`, async (t) => {
        const to = await breaking(t, scheme, `HTTP/1.1 ${status} -\r\n${UNTIL_CLOSE}`);
        const answer = await exchangeHttp({ ...to, method }, budget);
        assert.deepEqual([answer.status, answer.text], [status, "[1,"]);
      });
    }

    test("a change whose answer is shorter than its length may have been made", async (t) => {
      const to = await breaking(t, scheme, `HTTP/1.1 200 OK\r\n${CUT_BODIES["is shorter than its length"]}`);
      const change = exchangeHttp({ ...to, method: "PATCH" }, budget);
      await assert.rejects(change, { code: "api_broken", retriable: true, maybeDone: true });
    });
  });
}

test("a damaged TLS record is not blamed on the certificate, and the read may be repeated", async (t) => {
  const record = Buffer.concat([Buffer.from([23, 3, 3, 0, 32]), Buffer.alloc(32)]);
  const to = await breaking(t, "https", `HTTP/1.1 200 OK\r\n${UNTIL_CLOSE}`, (socket) =>
    socket.write(record),
  );
  const read = exchangeHttp({ ...to, method: "GET" }, budget);
  await assert.rejects(read, { code: "api_broken", retriable: true, message: /BAD_RECORD_MAC/ });
});
