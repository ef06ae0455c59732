/** Several checks as one, against real ports and programs. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import type { SingleProbe } from "../../../src/core/model/config.js";
import { createProber } from "../../../src/drivers/probe/probe.js";

test("the result is what the checks that are sure allow", async (t) => {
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
    down: { kind: "exec", command: ["/bin/sh", "-c", "exit 2"], expectExit: 0 },
    unsure: { kind: "exec", command: ["/bin/sh", "-c", "echo UNKNOWN; exit 3"], expectExit: 0 },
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
  assert.match(results[4]?.text ?? "", /^1 of 2 checks pass, 2 needed; .* exit 2, expected 0$/);
  assert.match(results[9]?.text ?? "", /^2 of 5 by weight, 3 needed; /);
});
