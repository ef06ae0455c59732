/** The trial of a new configuration at one witness. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import { EMPTY_STATE } from "../../src/core/model/state.js";
import { type TrialTools, tryHere } from "../../src/witness/config/try-here.js";
import { accept, GOOD } from "../config/fixture.js";

const { config: before } = accept(GOOD);

/** Tries `count` new checks at each site, which all ask the same. */
function tryChecks(count: number, run: () => Promise<ProbeResult>) {
  const probe = { kind: "tcp", host: "127.0.0.1", port: 1 };
  const groups = before.groups.map((group) => ({
    ...group,
    sites: group.sites.map((site) => {
      const more = Array.from({ length: count }, (_, at) => ({
        ...site.targets[0],
        id: `new-${at}`,
        probe,
        timeoutMs: 500,
      }));
      return { ...site, targets: [...site.targets, ...more] };
    }),
  }));
  const tools = {
    witness: "w-a",
    rules: { refresh: async () => undefined, forbiddenIn: () => [], local: { listen: {} } },
    started: { config: before, self: before.witnesses[0] },
    prober: { run },
  } as unknown as TrialTools;
  return tryHere(() => ({ ...EMPTY_STATE, config: before }), { ...before, groups } as ClusterConfig, tools);
}

test("a pause of the witness does not fail a check, but a refusal does at once", async () => {
  for (const [first, outcome] of [
    ["failed", "passed"],
    ["ambiguous", "passed"],
    ["definite", "failed"],
  ] as const) {
    let runs = 0;
    const findings = await tryChecks(1, async () => ({
      kind: runs++ === 0 ? first : "ok",
      text: "",
      rttMs: 1,
    }));
    assert.deepEqual([...new Set(findings.map((one) => one.outcome))], [outcome], first);
  }
});

test("a trial of many checks lets the witness do other work", async () => {
  let turns = 0;
  const count = (): void => {
    turns++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  await tryChecks(500, async () => ({ kind: "ok", text: "", rttMs: 1 })).finally(() => clearImmediate(next));
  assert.ok(turns > 20, `${turns} turns of the event loop`);
});
