/**
 * Answers of healthy services as servers, proxies and scripts really send them, byte by byte, and how their connections
 * end; beside each the answer of a sick one that looks alike.
 */
import assert from "node:assert/strict";
import * as net from "node:net";
import { after, describe, test } from "node:test";
import * as tls from "node:tls";
import * as zlib from "node:zlib";
import type { ProbeResult } from "../../../../src/core/model/observation.js";
import type { HttpProbe } from "../../../../src/kinds/checks/http/spec.js";
import { createProber } from "../../../../src/kinds/checks/prober.js";
import { selfSigned } from "../../../support/https-server.js";
import { stoppedClock } from "../../../support/loop-clock.js";
import { scaled } from "../../../support/scale.js";

const secureContext = tls.createSecureContext(await selfSigned(["shop.example"]));

const clock = stoppedClock();

/** What the server does after its last byte; `cut`: TLS without its own end. */
type Ending = "close" | "reset" | "stay open" | "cut";

const prober = createProber();
const servers: net.Server[] = [];
const sockets: net.Socket[] = [];
after(() => {
  prober.close();
  for (const socket of sockets) socket.destroy();
  for (const server of servers) server.close();
});

/** A server that sends these bytes to whoever asks, and the head of the last request that it was sent. */
async function serve(
  answer: Buffer,
  ending: Ending,
  isTls = false,
): Promise<{ url: string; asked: () => string }> {
  let asked = "";
  const onSocket = (socket: net.Socket, under: net.Socket): void => {
    sockets.push(under);
    for (const one of [socket, under]) one.on("error", () => {});
    socket.once("data", (head) => {
      asked = String(head);
      socket.write(answer, () => {
        if (ending === "close") socket.end();
        else if (ending === "cut") under.end();
        else if (ending === "reset") under.resetAndDestroy();
      });
    });
  };
  const server = net.createServer((socket) => {
    if (isTls) onSocket(new tls.TLSSocket(socket, { isServer: true, secureContext }), socket);
    else onSocket(socket, socket);
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as net.AddressInfo;
  return { url: `${isTls ? "https" : "http"}://127.0.0.1:${port}/`, asked: () => asked };
}

const OK = { kind: "contains", text: "ok" } as const;

function ask(url: string, options: Partial<HttpProbe> = {}, timeoutMs = 10_000): Promise<ProbeResult> {
  const spec: HttpProbe = {
    ...{ kind: "http", url, method: "GET", headers: [], expectStatus: [[200, 299]], expectBody: OK },
    ...{ tls: { verify: false, caFile: null, serverName: null } },
    ...options,
  };
  return prober.run(spec, timeoutMs);
}

function answer(head: string, body: string | Buffer = ""): Buffer {
  return Buffer.concat([Buffer.from(`${head.replaceAll("\n", "\r\n")}\r\n\r\n`), Buffer.from(body)]);
}

const PLAIN = "HTTP/1.1 200 OK\nConnection: close";
const CHUNKED = `${PLAIN}\nTransfer-Encoding: chunked`;

describe("a compressed page", () => {
  const PAGE = JSON.stringify({ status: "ok", filler: "all is well ".repeat(50) });
  const CODED: readonly (readonly [string, Buffer])[] = [
    ["gzip", zlib.gzipSync(PAGE)],
    ["GZip", zlib.gzipSync(PAGE)],
    ["x-gzip", zlib.gzipSync(PAGE)],
    ["deflate", zlib.deflateSync(PAGE)],
    ["deflate", zlib.deflateRawSync(PAGE)],
    ["br", zlib.brotliCompressSync(PAGE)],
    ["identity", Buffer.from(PAGE)],
    // Named, but not done.
    ["gzip", Buffer.from(PAGE)],
    ["utf-8", Buffer.from(PAGE)],
  ];

  test("none is asked for, unless the operator does", async () => {
    const { url, asked } = await serve(answer(PLAIN, PAGE), "close");
    await ask(url);
    assert.match(asked(), /^accept-encoding: identity\r$/im);
    await ask(url, { headers: [["Accept-Encoding", "gzip"]] });
    assert.match(asked(), /^accept-encoding: gzip\r$/im);
  });

  test("is read all the same, in every coding, with a length, in chunks and without either", async () => {
    const good = { kind: "json", path: "status", equals: "ok" } as const;
    for (const [coding, body] of CODED) {
      const chunks = Buffer.concat([
        ...[body.subarray(0, 9), body.subarray(9)].flatMap((part) => [
          Buffer.from(`${part.length.toString(16)}\r\n`),
          part,
          Buffer.from("\r\n"),
        ]),
        Buffer.from("0\r\n\r\n"),
      ]);
      const named = `Content-Encoding: ${coding}`;
      for (const bytes of [
        answer(`${PLAIN}\n${named}\nContent-Length: ${body.length}`, body),
        answer(`${CHUNKED}\n${named}`, chunks),
        answer(`HTTP/1.0 200 OK\n${named}`, body),
      ]) {
        const { url } = await serve(bytes, "close");
        const result = await ask(url, { expectBody: good });
        assert.equal(result.kind, "ok", `${coding}: ${result.text}`);
      }
    }
  });

  test("that says something else is down, and one that ends early is evaluated as far as it goes", async () => {
    for (const [coding, body] of CODED.slice(0, 6)) {
      for (const part of [body, body.subarray(0, -6)]) {
        const { url } = await serve(answer(`${PLAIN}\nContent-Encoding: ${coding}`, part), "close");
        const result = await ask(url, { expectBody: { kind: "contains", text: "ready" } });
        assert.equal(result.kind, "definite", `${coding}: ${result.text}`);
        assert.match(result.text, /the body lacks "ready"/);
      }
    }
  });

  test("in an unknown coding, or in none that it names, says nothing, and the coding is named", async () => {
    const zstd = Buffer.from("28b52ffd2403190000", "hex");
    for (const [coding, body] of [
      ["zstd", zstd],
      ["gzip", zstd],
      ["br, gzip", zstd],
      ["constructor", zstd],
    ] as const) {
      const { url } = await serve(answer(`${PLAIN}\nContent-Encoding: ${coding}`, body), "close");
      const result = await ask(url);
      assert.equal(result.kind, "failed", result.text);
      assert.ok(result.text.includes(`cannot be read as "${coding}"`), result.text);
      const status = await ask(url, { expectBody: null });
      assert.equal(status.kind, "ok", "the body is not looked at");
    }
  });

  test("that unpacks to far more than is read of a plain one is unpacked so far and no further", async () => {
    const huge = Buffer.alloc(scaled(50) << 20, "all is well ");
    for (const [coding, body] of [
      ["gzip", zlib.gzipSync(huge, { level: 9 })],
      ["br", zlib.brotliCompressSync(huge, { params: { [zlib.constants.BROTLI_PARAM_QUALITY]: 2 } })],
    ] as const) {
      const { url } = await serve(answer(`${PLAIN}\nContent-Encoding: ${coding}`, body), "close");
      const found = await ask(url, { expectBody: { kind: "contains", text: "well" } });
      assert.equal(found.kind, "ok", found.text);
      const result = await ask(url, { expectBody: { kind: "contains", text: "ready" } });
      assert.match(result.text, /lacks "ready" in its first 64 KiB/);
      const json = await ask(url, { expectBody: { kind: "json", path: "status", equals: "ok" } });
      assert.match(json.text, /is not JSON: .* in its first 64 KiB/);
    }
  });
});

describe("a whole answer counts, however its connection ends", () => {
  const WHOLE: Readonly<Record<string, readonly [Buffer, Partial<HttpProbe>?]>> = {
    "with a length": [answer(`${PLAIN}\nContent-Length: 2`, "ok")],
    "with more than its length": [answer(`${PLAIN}\nContent-Length: 2`, "ok\r\n")],
    "in chunks": [answer(CHUNKED, "2\r\nok\r\n0\r\n\r\n")],
    "to HEAD": [answer(`${PLAIN}\nContent-Length: 2`), { method: "HEAD", expectBody: null }],
    "to HEAD, with a body": [
      answer(`${PLAIN}\nContent-Length: 2`, "ok"),
      { method: "HEAD", expectBody: null },
    ],
    "without content": [answer("HTTP/1.1 204 No Content"), { expectBody: null }],
    "without content, with a body": [answer("HTTP/1.1 204 No Content", "ok"), { expectBody: null }],
    "without a length, asked for its status": [answer("HTTP/1.0 200 OK", "ok"), { expectBody: null }],
  };
  for (const [name, [bytes, options]] of Object.entries(WHOLE)) {
    test(name, async () => {
      for (const ending of ["close", "reset", "stay open", "cut"] as const)
        for (const isTls of [false, true]) {
          const { url } = await serve(bytes, ending, isTls);
          const result = await ask(url, options);
          assert.equal(result.kind, "ok", `${ending}, ${url}: ${result.text}`);
        }
    });
  }

  test("without a length, with what was looked for: only its connection's end tells that it is whole", async () => {
    for (const isTls of [false, true]) {
      for (const ending of ["close", "reset", "cut"] as const) {
        const { url } = await serve(answer("HTTP/1.0 200 OK", "ok"), ending, isTls);
        const result = await ask(url);
        assert.equal(result.kind, "ok", `${ending}, ${url}: ${result.text}`);
        assert.equal((await ask(url, { expectBody: { kind: "contains", text: "ready" } })).kind, "definite");
      }
      const { url } = await serve(answer("HTTP/1.0 200 OK", "ok"), "stay open", isTls);
      assert.equal((await clock.run(ask(url, {}, 300))).kind, "ambiguous");
    }
  });

  test("one that was cut off is none", async () => {
    const cut = [answer(`${PLAIN}\nContent-Length: 20`, "ok"), answer(CHUNKED, "2\r\nok\r\n")];
    for (const bytes of cut)
      for (const expectBody of [OK, null])
        for (const isTls of [false, true]) {
          for (const ending of ["close", "reset", "cut"] as const) {
            const { url } = await serve(bytes, ending, isTls);
            const result = await ask(url, { expectBody });
            assert.equal(result.kind, "definite", `${ending}, ${url}: ${result.text}`);
          }
          const { url } = await serve(bytes, "stay open", isTls);
          assert.equal((await clock.run(ask(url, { expectBody }, 300))).kind, "ambiguous");
        }
  });
});

test("answers that other clients take, though no standard does, are taken", async () => {
  const json = { kind: "json", path: "status", equals: "ok" } as const;
  const cases: readonly (readonly [string, HttpProbe["expectBody"]])[] = [
    ["HTTP/1.0 200 OK\n\nok", OK],
    ["HTTP/1.1 200\r\n\r\nok", OK],
    ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", OK],
    // A byte order mark, as .NET writes it.
    ['HTTP/1.0 200 OK\r\n\r\n\uFEFF{"status":"ok"}', json],
  ];
  for (const [text, expectBody] of cases) {
    const { url } = await serve(Buffer.from(text), "close");
    const result = await ask(url, { expectBody });
    assert.equal(result.kind, "ok", `${JSON.stringify(text)}: ${result.text}`);
  }
});
