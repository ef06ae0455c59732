/** The trial of a new configuration at one witness. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import { type TrialTools, tryHere } from "../../src/witness/config/try-here.js";
import { itemsOf } from "../../src/witness/config/validate.js";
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
  return tryGroups(groups, run, EMPTY_STATE);
}

function tryGroups(groups: readonly object[], run: () => Promise<ProbeResult>, state: State) {
  const tools = {
    witness: "w-a",
    rules: {
      refresh: async () => undefined,
      forbiddenIn: () => [],
      ofSecret: () => null,
      local: { listen: {} },
    },
    started: { config: before, self: before.witnesses[0] },
    prober: { run },
  } as unknown as TrialTools;
  return tryHere(() => ({ ...state, config: before }), { ...before, groups } as ClusterConfig, tools);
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

test("a mistyped client check is refused, but not for one witness's network, nor without a primary", async () => {
  const client = { probe: { kind: "tcp", host: "127.0.0.1", port: 1 }, intervalMs: 1000, timeoutMs: 500 };
  const groups = before.groups.map((group) => ({ ...group, client }));
  const refuse = async (): Promise<ProbeResult> => ({ kind: "definite", text: "refused", rttMs: 1 });
  assert.deepEqual(await tryGroups(groups, refuse, EMPTY_STATE), []);
  const state = { ...EMPTY_STATE, groups: { shop: { ticket: { status: "held" } } } } as unknown as State;
  const findings = await tryGroups(groups, refuse, state);
  const blocks = (failing: number): boolean[] => {
    const results = new Map(before.witnesses.map(({ id }, at) => [id, at < failing ? findings : []]));
    return itemsOf(state, before, results).map((item) => item.blocks);
  };
  assert.deepEqual([blocks(1), blocks(2)], [[false], [true]]);
});
