/** Several checks as one, against real ports. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import type { SingleProbe } from "../../../src/core/model/config.js";
import { CombinedProber } from "../../../src/kinds/checks/combined.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { runningClock } from "../../support/loop-clock.js";
import { freePort } from "../../support/ports.js";

test("the result is what the checks that are sure allow", async (t) => {
  runningClock(t);
  const server = createServer((socket) => socket.on("error", () => undefined).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const prober = createProber();
  t.after(() => {
    prober.close();
    server.close();
  });
  const listening = { kind: "tcp", host: "127.0.0.1", port: (server.address() as AddressInfo).port } as const;
  const checks: Readonly<Record<string, SingleProbe>> = {
    up: listening,
    hung: { ...listening, expect: "PONG" },
    down: { ...listening, port: await freePort() },
    unsure: { ...listening, tls: { verify: true, caFile: "/no/such.crt", serverName: null } },
  };
  const run = (atLeast: number, written: string) => {
    const parts = written.split(" ").map((word) => {
      const [name = "", weight = "1"] = word.split("*");
      return { probe: checks[name] ?? listening, weight: Number(weight) };
    });
    return prober.run({ kind: "combined", listedAs: "of", atLeast, parts }, 2000);
  };
  const cases = [
    [1, "down hung up", "ok"],
    [1, "down down", "definite"],
    [1, "down hung", "ambiguous"],
    [1, "down unsure", "failed"],
    [2, "up down", "definite"],
    [2, "unsure down", "definite"],
    [2, "unsure hung", "ambiguous"],
    [2, "up unsure", "failed"],
    [3, "up*3 down down", "ok"],
    [3, "down*3 up up", "definite"],
  ] as const;
  const results = await Promise.all(cases.map(([atLeast, written]) => run(atLeast, written)));
  assert.deepEqual(
    results.map(({ kind }, at) => [cases[at]?.[0], cases[at]?.[1], kind]),
    cases,
  );
  assert.match(results[4]?.text ?? "", /^1 of 2 checks pass, 2 needed; .*connection refused/);
  assert.match(results[9]?.text ?? "", /^passing checks weigh 2 of 5, 3 needed; /);
});

test("silence lasts only while the same check stays silent", async () => {
  const parts = [0, 1, 2].map((port) => ({ probe: { kind: "tcp", host: "h", port } as const, weight: 1 }));
  const spec = { kind: "combined", listedAs: "all", atLeast: 3, parts } as const;
  const prober = new CombinedProber();
  const kinds: string[] = [];
  for (const silent of [[0], [1], [1, 2], [1], [1, 0], [0], [0]]) {
    const result = await prober.run(spec, async (probe) =>
      "port" in probe && silent.includes(probe.port)
        ? { kind: "ambiguous", text: "" }
        : { kind: "ok", rttMs: 1, text: "" },
    );
    kinds.push(result.kind);
  }
  assert.deepEqual(kinds, ["ambiguous", "ok", "ambiguous", "ambiguous", "ambiguous", "ok", "ambiguous"]);
});
