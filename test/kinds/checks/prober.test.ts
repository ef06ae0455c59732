/**
 * Probes against real sockets and programs: every ending is one of four, in time.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import * as http from "node:http";
import * as https from "node:https";
import * as net from "node:net";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ProbeSpec } from "../../../src/core/model/config.js";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import type { HttpProbe } from "../../../src/kinds/checks/http/spec.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { probeTcp } from "../../../src/kinds/checks/tcp/driver.js";
import { removeDirectory, scratchDirectory, temporaryDirectory } from "../../support/directories.js";
import { selfSigned } from "../../support/https-server.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { freePort } from "../../support/ports.js";
import { silentPort } from "../../support/silent-port.js";
import { until } from "../../support/until.js";

const clock = stoppedClock();

const prober = createProber();
const servers: (http.Server | net.Server)[] = [];
after(() => {
  prober.close();
  for (const server of servers) {
    server.close();
    if (server instanceof http.Server) server.closeAllConnections();
  }
});

async function listen(server: http.Server | net.Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as net.AddressInfo).port;
}

function httpSpec(url: string, options: Partial<HttpProbe> = {}): HttpProbe {
  return {
    kind: "http",
    url,
    method: "GET",
    headers: [],
    expectStatus: [[200, 299]],
    expectBody: null,
    tls: { verify: true, caFile: null, serverName: null },
    ...options,
  };
}

async function expectEnd(
  spec: ProbeSpec,
  kind: ProbeResult["kind"],
  text: RegExp,
  timeoutMs = 5000,
): Promise<ProbeResult> {
  const running = prober.run(spec, timeoutMs, "shop/a/web");
  // Only silence needs time to pass.
  const result = await (kind === "ambiguous" ? clock.run(running) : running);
  assert.equal(result.kind, kind, `${result.kind}: ${result.text}`);
  assert.match(result.text, text);
  return result;
}

describe("tcp", () => {
  test("a listening port is up, and its connection is not left behind", async () => {
    const sockets: net.Socket[] = [];
    const port = await listen(
      net.createServer((socket) => {
        socket.on("error", () => {});
        sockets.push(socket);
      }),
    );
    for (let left = 3; left > 0; left--)
      await expectEnd({ kind: "tcp", host: "127.0.0.1", port }, "ok", /connected to 127\.0\.0\.1:/);
    await until("the third connection is closed at once", () => sockets[2]?.closed);
    // The first two wait for a greeting.
    clock.jump(100);
    await until("all are closed", () => sockets.every(({ closed }) => closed));
  });

  test("once a server has greeted like MySQL, every connection ends with a login", async () => {
    const logins: string[] = [];
    const port = await listen(
      net.createServer((socket) => {
        socket.on("error", () => {}).write("\x0e\0\0\0\n8.4\0a_plugin\0");
        socket.once("data", (login) => {
          logins.push(login.toString("latin1", 36));
          socket.end();
        });
      }),
    );
    for (let count = 1; count <= 5; count++) {
      await expectEnd({ kind: "tcp", host: "127.0.0.1", port }, "ok", /connected/);
      await until("the login arrives", () => logins.length === count);
    }
    assert.deepEqual(new Set(logins), new Set(["pointsman_check\0\0a_plugin\0"]));
  });

  test("a closed port is definite, by address and by name", async () => {
    const port = await freePort();
    await expectEnd(
      { kind: "tcp", host: "127.0.0.1", port },
      "definite",
      /connection refused by 127\.0\.0\.1:/,
    );
    await expectEnd({ kind: "tcp", host: "localhost", port }, "definite", /connection refused by localhost:/);
  });

  test("a host that drops packets is silence within the budget", async () => {
    const silent = await silentPort();
    try {
      const { port } = silent;
      const open = (): number =>
        process.getActiveResourcesInfo().filter((name) => name === "TCPSocketWrap").length;
      const before = open();
      const startedAt = performance.now();
      await expectEnd(
        { kind: "tcp", host: "127.0.0.1", port },
        "ambiguous",
        /no connection to .* in 300 ms/,
        300,
      );
      assert.ok(performance.now() - startedAt < 3000);
      // The kernel would go on for two minutes, and a site that is dark is asked every second.
      await new Promise((resolve) => setImmediate(resolve));
      assert.equal(open(), before);
    } finally {
      silent.close();
    }
  });

  test("a name that does not exist says nothing of the target", async () => {
    const missing = Object.assign(new Error("no such name"), { code: "ENOTFOUND" });
    const lookup: net.LookupFunction = (_, __, done) => process.nextTick(done, missing, []);
    const options = { timeoutMs: 3000, signal: new AbortController().signal, lookup };
    const result = await probeTcp({ kind: "tcp", host: "nosuch.invalid", port: 80 }, options);
    assert.equal(result.kind, "failed", result.text);
  });
});

describe("http", () => {
  let port = 0;
  let written = 0;
  before(async () => {
    port = await listen(
      http.createServer((request, response) => {
        request.on("error", () => {});
        switch (new URL(request.url ?? "/", "http://x").pathname) {
          case "/ok":
            response.end(`hello ${request.headers["x-probe"] ?? "nobody"} at ${request.headers.host}`);
            return;
          case "/json":
            response.end(JSON.stringify({ checks: [{ db: { status: "ok" } }], "odd.name": 3, lag: null }));
            return;
          case "/deep":
            response.end(`{"status":${"[".repeat(30_000)}${"]".repeat(30_000)}}`);
            return;
          case "/error":
            response.writeHead(503).end("down for repair");
            return;
          case "/redirect":
            response.writeHead(302, { location: "/ok" }).end();
            return;
          case "/drip": {
            response.writeHead(200);
            const timer = setInterval(() => response.write("."), 20);
            response.on("close", () => clearInterval(timer));
            return;
          }
          case "/cut":
            response.writeHead(200, { "content-length": "1000" });
            response.write("only so much", () => response.destroy());
            return;
          case "/huge": {
            const chunk = Buffer.alloc(1 << 20, "x");
            const pump = (): void => {
              while (!response.destroyed && written < 100) {
                written++;
                if (!response.write(written === 1 ? `needle${chunk.toString()}` : chunk)) {
                  response.once("drain", pump);
                  return;
                }
              }
              response.end();
            };
            pump();
            return;
          }
          default:
            return; // Never answers.
        }
      }),
    );
  });
  const url = (path: string) => `http://127.0.0.1:${port}${path}`;

  test("status ranges decide, and a redirect is a status like others", async () => {
    await expectEnd(httpSpec(url("/ok")), "ok", /HTTP 200/);
    await expectEnd(httpSpec(url("/error")), "definite", /HTTP 503 from 127.0.0.1:\d+, expected 200-299/);
    await expectEnd(httpSpec(url("/redirect")), "definite", /HTTP 302/);
    await expectEnd(httpSpec(url("/redirect"), { expectStatus: [[302, 302]] }), "ok", /HTTP 302/);
  });

  test("the body is matched by text, pattern and JSON path", async () => {
    const body = (path: string, expectBody: HttpProbe["expectBody"]) => httpSpec(url(path), { expectBody });
    await expectEnd(body("/ok", { kind: "contains", text: "hello" }), "ok", /./);
    await expectEnd(body("/ok", { kind: "contains", text: "goodbye" }), "definite", /lacks "goodbye"/);
    await expectEnd(body("/ok", { kind: "matches", pattern: "^hello \\w+ at" }), "ok", /./);
    await expectEnd(body("/ok", { kind: "matches", pattern: "^at" }), "definite", /does not match/);
    await expectEnd(
      body("/ok", { kind: "matches", pattern: "(" }),
      "failed",
      /pattern in expectBody is not valid/,
    );
    const json = (path: string, equals: string | number | null) => ({ kind: "json", path, equals }) as const;
    await expectEnd(body("/json", json("$.checks[0].db.status", "ok")), "ok", /./);
    await expectEnd(
      body("/json", json("checks[0].db.status", "bad")),
      "definite",
      /says "ok" at .* expected "bad"/,
    );
    await expectEnd(body("/json", json('$["odd.name"]', 3)), "ok", /./);
    await expectEnd(body("/json", json("lag", null)), "ok", /./);
    await expectEnd(body("/json", json("$.constructor", null)), "definite", /says nothing/);
    await expectEnd(body("/json", json("$.checks[*]", 1)), "failed", /is not valid/);
    await expectEnd(body("/ok", json("$.a", 1)), "definite", /is not JSON/);
  });

  test("lists and objects where a word is expected are named, however deep they are", async () => {
    const body = (path: string, at: string) =>
      httpSpec(url(path), { expectBody: { kind: "json", path: at, equals: "ok" } });
    await expectEnd(body("/deep", "$.status"), "definite", /says a list at \$\.status, expected "ok"/);
    await expectEnd(body("/json", "$.checks[0]"), "definite", /says an object at /);
    await expectEnd(body("/json", "$.lag"), "definite", /says null at /);
  });

  test("headers are sent as given, and none can smuggle in another", async () => {
    const spec = httpSpec(url("/ok"), {
      headers: [
        ["constructor", "named like a property of every object"],
        ["X-Probe", "pointsman"],
        ["Host", "shop.example"],
      ],
      expectBody: { kind: "contains", text: "hello pointsman at shop.example" },
    });
    await expectEnd(spec, "ok", /./);
    await expectEnd(
      httpSpec(url("/ok"), { headers: [["X-Probe", "a\r\nX-Evil: 1"]] }),
      "failed",
      /[Ii]nvalid/,
    );
    await expectEnd(httpSpec(url("/ok"), { headers: [["X\r\nEvil", "a"]] }), "failed", /./);
    await expectEnd(httpSpec(url("/ok"), { method: "GET / HTTP/1.1\r\nX: y" }), "failed", /./);
  });

  test("a server that accepts and says nothing is silence, and the text says how far it came", async () => {
    await expectEnd(httpSpec(url("/never")), "ambiguous", /connected to .*, but no answer in 300 ms/, 300);
  });

  test("a body that drips for ever ends with the budget", async () => {
    const startedAt = performance.now();
    await expectEnd(httpSpec(url("/drip")), "ambiguous", /HTTP 200 .* body did not end in 400 ms/, 400);
    assert.ok(performance.now() - startedAt < 3000, "came back late");
  });

  test("a body cut off by the server is definite", async () => {
    await expectEnd(httpSpec(url("/cut")), "definite", /connection reset by/);
  });

  test("of a body of 100 MB only the first 64 KiB are read", async () => {
    written = 0;
    await expectEnd(httpSpec(url("/huge"), { expectBody: { kind: "contains", text: "needle" } }), "ok", /./);
    await expectEnd(
      httpSpec(url("/huge"), { expectBody: { kind: "contains", text: "haystack" } }),
      "definite",
      /lacks "haystack" in its first 64 KiB/,
    );
    assert.ok(written < 60, `the server could send ${written} MB`);
    const json = httpSpec(url("/huge"), { expectBody: { kind: "json", path: "$.a", equals: 1 } });
    written = 0;
    await expectEnd(json, "definite", /is not JSON: .* in its first 64 KiB/);
  });

  test("interim answers without end, and a body in single bytes, end at once", async () => {
    const flood = async (head: string, piece: string): Promise<string> => {
      const server = net.createServer((socket) => {
        socket.on("error", () => {});
        const pump = (): void => {
          while (!socket.destroyed && socket.write(piece.repeat(10_000)));
          socket.once("drain", pump);
        };
        socket.once("data", () => {
          socket.write(head);
          pump();
        });
      });
      return `http://127.0.0.1:${await listen(server)}/`;
    };
    const interim = await flood("", "HTTP/1.1 103 Early Hints\r\n\r\n");
    await expectEnd(httpSpec(interim), "definite", /keeps sending interim responses \(HTTP 1xx\)/, 60_000);
    const bytes = await flood("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n", "1\r\nx\r\n");
    const expectBody = { kind: "contains", text: "ready" } as const;
    await expectEnd(httpSpec(bytes, { expectBody }), "failed", /more than 10000 pieces/, 60_000);
  });

  test("a closed port is definite, and a server that speaks no HTTP too", async () => {
    await expectEnd(httpSpec(`http://127.0.0.1:${await freePort()}/`), "definite", /connection refused/);
    const odd = await listen(
      net.createServer((socket) => {
        socket.on("error", () => {});
        socket.end("220 mail.example ESMTP\r\n");
      }),
    );
    await expectEnd(httpSpec(`http://127.0.0.1:${odd}/`), "definite", /./);
    await expectEnd(httpSpec(`https://127.0.0.1:${odd}/`), "definite", /./);
  });

  test("a url that is none is our failure", async () => {
    await expectEnd(httpSpec("not a url"), "failed", /url is not valid/);
  });
});

describe("https", () => {
  let dir = "";
  let port = 0;
  let caFile = "";
  before(async () => {
    dir = temporaryDirectory("probe");
    caFile = join(dir, "cert.pem");
    const options = await selfSigned(["shop.example", "127.0.0.1"]);
    writeFileSync(caFile, options.cert);
    port = await listen(https.createServer(options, (_, response) => response.end("secure")));
  });
  after(() => removeDirectory(dir));
  const url = () => `https://127.0.0.1:${port}/`;
  const tls = (options: Partial<HttpProbe["tls"]>) => ({
    tls: { verify: true, caFile: null, serverName: null, ...options },
  });

  test("an unknown certificate is definite unless verification is off", async () => {
    await expectEnd(httpSpec(url()), "definite", /self.signed certificate/i);
    await expectEnd(httpSpec(url(), tls({ verify: false })), "ok", /HTTP 200/);
  });

  test("a certificate of the given CA is accepted for its own name and address only", async () => {
    await expectEnd(httpSpec(url(), tls({ caFile })), "ok", /HTTP 200/);
    await expectEnd(httpSpec(url(), tls({ caFile, serverName: "shop.example" })), "ok", /HTTP 200/);
    await expectEnd(
      httpSpec(url(), tls({ caFile, serverName: "other.example" })),
      "definite",
      /other\.example/,
    );
  });

  test("a CA file that is missing or no certificate is our failure, and is read again later", async () => {
    const late = join(dir, "late.pem");
    await expectEnd(httpSpec(url(), tls({ caFile: late })), "failed", /cannot use the CA file/);
    writeFileSync(late, readFileSync(caFile));
    await expectEnd(httpSpec(url(), tls({ caFile: late })), "ok", /HTTP 200/);
  });
});

describe("exec", () => {
  const spec = (script: string, expectExit = 0, ...alsoExpectExit: readonly number[]): ProbeSpec => ({
    kind: "exec",
    command: ["/bin/sh", "-c", script],
    expectExit,
    ...(alsoExpectExit.length === 0 ? {} : { alsoExpectExit }),
  });

  test("the exit code decides, and the last line it wrote is the evidence", async () => {
    await expectEnd(spec("echo fine"), "ok", /exit 0: fine/);
    await expectEnd(spec("echo one; echo 'lag 93 s'; exit 2"), "definite", /exit 2, expected 0: lag 93 s/);
    await expectEnd(spec("exit 3", 3), "ok", /exit 3/);
  });

  test("of a monitoring plugin WARNING is up, CRITICAL is down, and UNKNOWN says nothing", async () => {
    const plugin = (code: number) => spec(`echo "DB says ${code}"; exit ${code}`, 0, 1);
    await expectEnd(plugin(0), "ok", /exit 0: DB says 0/);
    await expectEnd(plugin(1), "ok", /exit 1: DB says 1/);
    await expectEnd(plugin(2), "definite", /exit 2, expected 0 or 1: DB says 2/);
    assert.ok("ran" in (await expectEnd(plugin(3), "failed", /exit 3, UNKNOWN: DB says 3/)));
    await expectEnd(plugin(4), "definite", /exit 4, expected 0 or 1/);
    for (const code of [126, 127])
      assert.ok(!("ran" in (await expectEnd(plugin(code), "failed", /could not run/))));
    await expectEnd(spec("kill -TERM $$", 0, 1), "failed", /was killed by SIGTERM/);
  });

  test("of any other command 3 says what it always said, and each code that is listed is up", async () => {
    await expectEnd(spec("echo 'DB WARNING - 2.3 s'; exit 1"), "failed", /exit 1, WARNING: DB WARNING/);
    await expectEnd(spec("echo 'UNKNOWN: no memory'; exit 3"), "failed", /exit 3, UNKNOWN/);
    await expectEnd(spec("echo 'no connection'; exit 1"), "definite", /exit 1, expected 0/);
    await expectEnd(spec("echo 'DB CRITICAL'; exit 2"), "definite", /exit 2, expected 0/);
    await expectEnd(spec("exit 3"), "definite", /exit 3, expected 0/);
    await expectEnd(spec("exit 3", 0, 10), "definite", /exit 3, expected 0 or 10/);
    await expectEnd(spec("exit 3", 1), "definite", /exit 3, expected 1/);
    for (const code of [3, 126, 127]) await expectEnd(spec(`exit ${code}`, 0, 1, code), "ok", /./);
  });

  test("a check that could not run says nothing of the target", async () => {
    await expectEnd({ kind: "exec", command: ["/nonexistent"], expectExit: 0 }, "failed", /ENOENT/);
    await expectEnd(spec("no-such-program-anywhere"), "failed", /exit 127/);
    await expectEnd(spec("kill -9 $$"), "failed", /SIGKILL/);
  });

  test("it can tell whether its site is the primary", async () => {
    const own = createProber({ primaryOf: (group) => (group === "shop" ? "b" : null) });
    const told = async (target: string) =>
      (await own.run(spec('echo "[$POINTSMAN_SITE,$POINTSMAN_PRIMARY]"'), 30_000, target)).text
        .split(" ")
        .at(-1);
    assert.deepEqual(
      [await told("shop/a/web"), await told("shop/client"), await told("mail/a/web")],
      ["[a,b]", "[,b]", "[a,]"],
    );
    own.close();
  });

  test("it is given its target, and control characters do not reach the evidence", async () => {
    await expectEnd(spec('echo "$POINTSMAN_TARGET"'), "ok", /: shop\/a\/web$/);
    await expectEnd(spec("printf 'red \\033[31m alert'"), "ok", /: red \[31m alert$/);
  });

  test("a check that ignores SIGTERM and leaves grandchildren ends as silence in time", async (t) => {
    const ready = join(scratchDirectory(t), "ready");
    const running = prober.run(spec(`trap '' TERM; sleep 60 & : > ${ready}; while :; do sleep 1; done`), 400);
    await until("the check is ready", () => existsSync(ready));
    clock.jump(400);
    const result = await running;
    assert.equal(result.kind, "ambiguous", result.text);
    assert.match(result.text, /did not finish in 400 ms/);
  });
});

test("a closed prober ends what runs and takes no more", async () => {
  const own = createProber();
  const port = await listen(net.createServer((socket) => socket.on("error", () => {})));
  const running = [
    own.run(httpSpec(`http://127.0.0.1:${port}/`), 60_000),
    own.run({ kind: "exec", command: ["sleep", "60"], expectExit: 0 }, 60_000),
  ];
  await clock.runFor(100);
  own.close();
  for (const result of await Promise.all(running)) assert.equal(result.kind, "failed");
  const later = await own.run({ kind: "tcp", host: "127.0.0.1", port }, 1000);
  assert.equal(later.kind, "failed");
});

test("an answer that lay in the kernel while this process was busy is not taken for silence", async () => {
  const port = await listen(net.createServer((socket) => socket.on("error", () => {})));
  // Continues in the phase of the event loop in which real timers fire.
  await sleep(1);
  const pending = prober.run({ kind: "tcp", host: "127.0.0.1", port }, 100);
  await new Promise((resolve) => process.nextTick(resolve));
  clock.jump(300);
  const result = await pending;
  assert.equal(result.kind, "ok", result.text);
});

test("a silence that was noticed late is our own stall and no evidence", async () => {
  const port = await listen(net.createServer((socket) => socket.on("error", () => {})));
  const pending = prober.run(httpSpec(`http://127.0.0.1:${port}/`), 100);
  await clock.runFor(20);
  clock.jump(900);
  const result = await pending;
  assert.equal(result.kind, "failed", result.text);
  assert.match(result.text, /itself was paused: its timeout of 100 ms came \d+ ms late/);
});

test("a probe ends with a reset, except at a database, which would log each one", async () => {
  const endings: string[] = [];
  const port = await listen(
    net.createServer((socket) => {
      socket
        .on("error", () => endings.push("reset"))
        .on("end", () => endings.push("clean"))
        .resume()
        .write("hi");
    }),
  );
  const own = createProber({ hasData: (group) => group === "db" });
  for (const [at, group] of ["web", "db"].entries()) {
    await own.run({ kind: "tcp", host: "127.0.0.1", port, expect: "hi" }, 5000, `${group}/a/port`);
    await until("the server sees the end", () => endings.length > at);
  }
  own.close();
  assert.deepEqual(endings, ["reset", "clean"]);
});
