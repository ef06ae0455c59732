/**
 * What probed services and webhooks answer: the services themselves, whoever took them over, and whoever sits on the
 * path.
 */
import assert from "node:assert/strict";
import { connect, createServer, type Server } from "node:net";
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";
import fc from "fast-check";
import type { ProbeResult } from "../../src/core/model/observation.js";
import { postWebhook } from "../../src/io/http/webhook.js";
import { CachedLookup, TARGET_NAMES } from "../../src/io/net/cached-lookup.js";
import { hostPortOf } from "../../src/io/net/host-port.js";
import type { Attempt } from "../../src/kinds/checks/attempt.js";
import { queried } from "../../src/kinds/checks/http/body-match.js";
import { HttpProber } from "../../src/kinds/checks/http/driver.js";
import { evaluateBody, evaluateResponse } from "../../src/kinds/checks/http/response.js";
import type { HttpProbe } from "../../src/kinds/checks/http/spec.js";
import { createProber } from "../../src/kinds/checks/prober.js";
import { answerGreeting } from "../../src/kinds/checks/tcp/mysql-greeting.js";
import { anyBytes, anyText, damagedJson, nested, run } from "./damage.js";
import { reader } from "./reader.js";

type Expected = NonNullable<HttpProbe["expectBody"]>;

function probeOf(url: string, expectBody: Expected | null): HttpProbe {
  const tls = { verify: true, caFile: null, serverName: null };
  return { kind: "http", url, method: "GET", headers: [], expectStatus: [[200, 299]], expectBody, tls };
}

const health = { status: "ok", checks: [{ name: "db", up: true, lag: 0.5 }], version: null };
const healthText = damagedJson(fc.constant(health));
const expected: fc.Arbitrary<Expected> = fc.oneof(
  fc.record({
    kind: fc.constant("json"),
    path: anyText(fc.constantFrom("$.status", "$.checks[0].up", "checks", "$"), [
      ".",
      "[",
      "]",
      "[0]",
      "__proto__",
    ]),
    equals: fc.constantFrom("ok", true, 0.5, null),
  }),
  fc.record({ kind: fc.constant("contains"), text: fc.constantFrom("ok", "status", "é", "") }),
  fc.record({
    kind: fc.constant("matches"),
    pattern: fc.constantFrom("ok", "^\\{", "up\\W+true", "(", "\\bdb\\b"),
  }),
);

/** One line for a person, and a verdict that the core knows. */
function isVerdict(result: ProbeResult): void {
  assert.ok(["ok", "definite", "ambiguous", "failed"].includes(result.kind));
  assert.ok(
    result.text.length > 0 && result.text.length < 1000,
    `a text of ${result.text.length} characters`,
  );
  assert.doesNotMatch(result.text, /[\n\r]/);
}

/** An answer in which the value that is asked for is this text. */
function withStatus(expectBody: Expected, body: (size: number) => string) {
  return (size: number) => ({ expectBody, body: body(size) });
}
const json: Expected = { kind: "json", path: "$.status", equals: "ok" };
const matches = (pattern: string): Expected => ({ kind: "matches", pattern });

const names = new CachedLookup(TARGET_NAMES);
const prober = createProber();

/** HTTP/2 frames: SETTINGS, HEADERS with status 200, DATA with SERVING, and HEADERS with `grpc-status: 0`. */
const GRPC_SERVING = Buffer.from(
  `000000040000000000 00000101040000000188 00000700000000000100000000020801
   00000f010500000001000b677270632d7374617475730130`.replace(/\s/g, ""),
  "hex",
);

/** A server on this machine that gives each connection the same bytes, and ends it. */
let answers: Promise<{ readonly url: string; bytes: Buffer }> | null = null;

function answering(bytes: Buffer): Promise<{ readonly url: string }> {
  answers ??= new Promise((resolve) => {
    const said = { url: "", bytes };
    const server: Server = createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.end(said.bytes));
    });
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as { port: number };
      resolve(Object.assign(said, { url: `http://127.0.0.1:${port}/` }));
    });
  });
  return answers.then((said) => Object.assign(said, { bytes }));
}

const httpAnswer = fc
  .record({
    status: fc.constantFrom("200 OK", "204 No Content", "302 Found", "503 Busy", "99 ?", "1000"),
    headers: fc.array(
      fc.constantFrom(
        "content-length: 5",
        "content-length: -1",
        "transfer-encoding: chunked",
        "content-encoding: gzip",
        "location: /",
        "x: é",
      ),
      { maxLength: 3 },
    ),
    body: fc.oneof(healthText, fc.constant("5\r\nhello\r\n0\r\n\r\n")),
  })
  .map(({ status, headers, body }) => Buffer.from([`HTTP/1.1 ${status}`, ...headers, "", body].join("\r\n")));

/** Servers' ways to compress, each with a coding that names it or another one. */
const compressed = fc.record({
  coding: fc.constantFrom("gzip", "deflate", "br", "zstd"),
  bytes: fc
    .constantFrom(gzipSync, deflateSync, deflateRawSync, brotliCompressSync)
    .chain((compress) => anyBytes(healthText.map((text) => compress(text)))),
});

/** Compressed bytes of that size. */
function coded(coding: string, bytes: (size: number) => Buffer) {
  return (size: number) => ({ coding, bytes: bytes(size) });
}

/** What a listener throws ends the fuzzer. */
const UNGUARDED: Pick<Attempt, "on"> = {
  on: (emitter, event, listener) => void emitter.on(event, listener as (...args: unknown[]) => void),
};

export const readers = [
  reader({
    name: "bodies of health answers",
    inputs: fc.record({ expectBody: expected, body: healthText }),
    call: ({ expectBody, body }) =>
      evaluateBody(probeOf("http://h/", expectBody), {
        status: 200,
        body,
        cut: false,
        rttMs: 1,
        where: "h:80",
      }),
    holds: isVerdict,
    worst: {
      "lists in each other": withStatus(json, (size) => `{"status":${nested(size - 11)}}`),
      "objects in each other": withStatus(
        json,
        (size) => `{"status":${nested(size - 12, '{"a":', "}").replace(":}", ":0}")}}`,
      ),
      "a long list": withStatus(json, (size) => `{"status":[${run("0,", size - 13)}0]}`),
      "a long text": withStatus(json, (size) => `{"status":"${run("a", size - 13)}"}`),
      "one line, .*ready.*": withStatus(matches(".*ready.*"), (size) => run("x", size)),
      "blanks, \\s+ready": withStatus(matches("\\s+ready"), (size) => run(" ", size)),
      "words, (\\w+\\s?)+ready": withStatus(matches("(\\w+\\s?)+ready"), (size) => run("x", size)),
      "nearly the text": withStatus({ kind: "contains", text: `${"a".repeat(300)}b` }, (size) =>
        run("a", size),
      ),
    },
  }),
  reader({
    name: "compressed health answers",
    inputs: compressed,
    call: (answer) =>
      evaluateResponse(probeOf("http://h/", json), {
        ...answer,
        status: 200,
        cut: false,
        rttMs: 1,
        where: "h:80",
      }),
    holds: isVerdict,
    worst: {
      "unpacks to a thousand times as much": coded("gzip", (size) =>
        gzipSync(Buffer.alloc(1000 * size)).subarray(0, size),
      ),
      "thousands of empty files": coded("gzip", (size) =>
        Buffer.alloc(size - (size % gzipSync("").length), gzipSync("")),
      ),
      "empty blocks": coded("deflate", (size) => Buffer.alloc(size - (size % 5), "000000ffff", "hex")),
    },
    weight: 10,
  }),
  reader({
    name: "answers to health probes",
    inputs: anyBytes(httpAnswer),
    call: async (bytes) => {
      const { url } = await answering(bytes);
      return new HttpProber(names.lookup).run(probeOf(url, json), 300, new AbortController().signal);
    },
    holds: isVerdict,
    weight: 100,
  }),
  reader({
    name: "answers to tcp and grpc probes",
    inputs: fc.tuple(anyBytes(fc.constantFrom(GRPC_SERVING, Buffer.from("+PONG\r\n"))), fc.boolean()),
    call: async ([bytes, isGrpc]) => {
      const to = hostPortOf(new URL((await answering(bytes)).url));
      const talk = { kind: "tcp", send: "PING\r\n", expect: "PONG" } as const;
      return prober.run(
        { ...to, ...(isGrpc ? ({ kind: "grpc", service: "", tls: null } as const) : talk) },
        300,
      );
    },
    holds: isVerdict,
    weight: 100,
  }),
  reader({
    name: "greetings of MySQL",
    inputs: anyBytes(fc.constant(Buffer.from("\x18\0\0\0\n8.4\0id\0x_password\0\0\0\0\0\0", "latin1"))),
    call: async (bytes) => {
      const socket = connect(hostPortOf(new URL((await answering(bytes)).url)));
      socket.write("\r\n\r\n");
      return new Promise<boolean>((resolve) =>
        answerGreeting(UNGUARDED, socket, Buffer.alloc(0), 50, resolve),
      );
    },
    weight: 100,
  }),
  reader({
    name: "answers of Prometheus",
    inputs: damagedJson(
      fc.constant({ status: "success", data: { resultType: "vector", result: [{ value: [1, "0.5"] }] } }),
    ),
    call: (body) => queried(body),
    holds: (found) => assert.ok(!("values" in found) || found.values.every((value) => !Number.isNaN(value))),
  }),
  reader({
    name: "answers of webhooks",
    inputs: anyBytes(httpAnswer),
    call: async (bytes) => {
      const { url } = await answering(bytes);
      return postWebhook({
        url,
        body: {},
        idempotencyKey: "k",
        timeoutMs: 300,
        signal: new AbortController().signal,
      });
    },
    holds: ({ message, detail }) => {
      assert.ok(detail.length <= 1024);
      assert.doesNotMatch(message + detail, /\p{Cc}/u);
    },
    weight: 100,
  }),
];
