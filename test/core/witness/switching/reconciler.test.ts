/**
 * The leader's hand: what it proposes from views, verdicts and plans, and what it leaves alone.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, nodeId, siteId, term, witnessId } from "../../../../src/core/base/ids.js";
import type { Command } from "../../../../src/core/model/log/command.js";
import { LOG_VERSION } from "../../../../src/core/model/log/log-version.js";
import { EMPTY_STATE, type State, type StepKey } from "../../../../src/core/model/state.js";
import { apply } from "../../../../src/core/state-machine/apply.js";
import type { Effect } from "../../../../src/core/witness/contract.js";
import { Reconciler } from "../../../../src/core/witness/switching/reconciler.js";
import { Views } from "../../../../src/core/witness/views/views.js";
import { twoSites } from "../../../sim/two-sites.js";
import { group, NO_AGENTS } from "../../model/fixture.js";

const [ME, OTHER] = [witnessId("w-a"), witnessId("w-b")];
const TERM = term(3);
const PROMOTE: StepKey = { group: "shop", epoch: epoch(1), step: "promote", attempt: 1 };

/**
 * A reconciler over a log that takes everything at once; the plan's promote was begun by `by` at cluster time 0.
 * `underWay`: the key of a proposal that is in the log and not applied.
 */
function stage(by = ME, underWay = "", key: StepKey = PROMOTE) {
  let state: State = EMPTY_STATE;
  const said: string[] = [];
  const commands: Command[] = [];
  const orders: StepKey[] = [];
  const effects: Effect[] = [];
  const write = (command: Command, atMs = 0): void => {
    const at = { index: logIndex(state.appliedIndex + 1), term: TERM };
    const applied = apply(state, at, { atMs, wallMs: 0, leader: OTHER, request: null, command });
    assert.ok(applied.accepted, applied.reason);
    state = applied.state;
  };
  const config = twoSites();
  write({ kind: "configure", config, hash: "h" });
  const to = siteId("a");
  const decision = { from: null, to, reason: "", evidence: [], by: "policy", steps: [key.step] } as const;
  write({ kind: "decide", group: "shop", epoch: epoch(1), plan: "initial", ...decision });
  write({ kind: "grant", group: "shop", epoch: epoch(1), site: to });
  write({ kind: "begin", key, leader: by });
  const context = {
    self: ME,
    options: { self: ME, config, configHash: "h", seed: 1, incarnation: 1 },
    moment: { monoMs: 0, nowMs: 0 },
    get state() {
      return state;
    },
    propose(_key: string, command: Command) {
      commands.push(command);
      if (command.kind !== "stale") said.push(command.kind);
      return true;
    },
    isProposed: (key: string) => key === underWay,
    emit(effect: Effect) {
      said.push(effect.kind);
      effects.push(effect);
      if (effect.kind === "actuate") orders.push(effect.key);
    },
    warn: () => undefined,
  };
  const reconciler = new Reconciler(context, {
    data: { evaluateGrant: () => null, awaited: () => [] },
    views: new Views(400),
    restarts: { isRestarting: () => false },
    waits: { of: () => ({}) },
    gaps: { ofSwitch: () => undefined },
    outages: { measure: () => undefined },
    grantor: {
      evaluate: () => NO_AGENTS,
      asking: () => [],
      reportOf: () => null,
      shutdownOf: () => undefined,
    },
    failsafeMembers: {
      running: () => [],
      hasStray: () => false,
      isSilent: () => false,
      isOverdue: () => false,
      mayLeave: () => true,
    },
    newSite: {
      evaluate: () => ({
        ask: () => ({ missing: [], isOverdue: false }),
        hasOtherCandidate: () => false,
        isOldSiteFit: () => true,
        whyFenceWaits: () => null,
        isSilent: () => false,
        isOverdue: () => false,
      }),
    },
    bootstrap: { founders: [] },
    upgrade: { waitsFor: () => null },
    leadershipTransfer: { yieldAfterFailure: () => false },
  });
  const begin = (monoMs: number, nowMs: number): void => {
    context.moment = { monoMs, nowMs };
    reconciler.begin();
  };
  const reconcile = (monoMs: number, nowMs: number): string[] => {
    said.length = 0;
    context.moment = { monoMs, nowMs };
    reconciler.reconcile();
    return [...said];
  };
  return { reconciler, begin, reconcile, write, commands, effects, orders };
}

const OK = { kind: "done", code: "ok", message: "", retriable: false, detail: "" } as const;

test("a step that another began is waited for by this leader's own clock, though cluster time leaps", () => {
  const { begin, reconcile } = stage(OTHER);
  begin(100, 0);
  assert.deepEqual(reconcile(150, 60_000), []);
  assert.deepEqual(reconcile(699, 61_000), []);
  assert.deepEqual(reconcile(700, 61_000), ["begin"]);
});

test("nothing is decided by the old document while a newer one is on its way into the log", () => {
  const { begin, reconcile } = stage(OTHER, "configure");
  begin(100, 0);
  assert.deepEqual(reconcile(700, 61_000), []);
});

test("only a begin that this leadership wrote lets it run the step, and only once", () => {
  for (const [leader, entryTerm, runs] of [
    [ME, TERM, true],
    [OTHER, TERM, false],
    [ME, term(2), false],
  ] as const) {
    const { reconciler, begin, reconcile } = stage(leader);
    begin(0, 0);
    reconciler.onBegun(PROMOTE, leader, entryTerm, TERM);
    assert.deepEqual(reconcile(10, 10), runs ? ["actuate"] : []);
    assert.deepEqual(reconcile(20, 20), []);
  }
});

test("an outcome counts for the attempt that runs, in the leadership that began it", () => {
  const { reconciler, begin, reconcile } = stage();
  begin(0, 0);
  reconciler.onBegun(PROMOTE, ME, TERM, TERM);
  assert.deepEqual(reconcile(10, 10), ["actuate"]);
  reconciler.onActuated({ ...PROMOTE, attempt: 2 }, OK);
  assert.deepEqual(reconcile(20, 20), [], "another attempt's");
  reconciler.onActuated(PROMOTE, OK);
  assert.deepEqual(reconcile(30, 30), ["finish", "close"]);
});

test("a leadership that ends cancels what it runs, and takes no outcome of it any more", () => {
  const { reconciler, begin, reconcile } = stage();
  begin(0, 0);
  reconciler.onBegun(PROMOTE, ME, TERM, TERM);
  reconcile(10, 10);
  reconciler.end();
  assert.deepEqual(reconcile(20, 20), []);
  begin(30, 30);
  reconciler.onActuated(PROMOTE, OK);
  assert.deepEqual(reconcile(40, 40), []);
});

test("the outcome of a step that was given up does not end the attempt after it", () => {
  const { reconciler, begin, reconcile, write } = stage();
  begin(0, 0);
  reconciler.onBegun(PROMOTE, ME, TERM, TERM);
  reconcile(10, 10);
  assert.deepEqual(reconcile(9_000, 9_000), ["cancel", "finish"]);
  const outcome = { ...OK, kind: "unknown", code: "deadline", retriable: true } as const;
  write({ kind: "finish", key: PROMOTE, outcome, next: false }, 9_000);
  reconciler.onActuated(PROMOTE, OK);
  assert.deepEqual(reconcile(20_000, 20_000), ["begin"]);
  const again = { ...PROMOTE, attempt: 2 };
  write({ kind: "begin", key: again, leader: ME }, 20_000);
  reconciler.onBegun(again, ME, TERM, TERM);
  assert.deepEqual(reconcile(20_010, 20_010), ["actuate"]);
});

test("what nobody knows the outcome of is written down as that, and never as done", () => {
  const { reconciler, begin, reconcile, commands } = stage();
  begin(0, 0);
  reconciler.onBegun(PROMOTE, ME, TERM, TERM);
  reconcile(10, 10);
  reconciler.onActuated(PROMOTE, { ...OK, kind: "unknown", code: "timeout" });
  reconcile(20, 20);
  const finish = commands.find(({ kind }) => kind === "finish");
  assert.ok(finish?.kind === "finish");
  assert.deepEqual([finish.outcome.kind, finish.next], ["unknown", false]);
});

test("a rollback is ordered under its own epoch, later than that of the switch that it undoes", () => {
  const { reconciler, begin, reconcile, write, orders } = stage();
  const [a, b] = [siteId("a"), siteId("b")];
  const words = { reason: "", evidence: [], by: "ann", steps: ["promote"] } as const;
  const close = { kind: "close", group: "shop", reason: "", hold: null } as const;
  write({ kind: "finish", key: PROMOTE, outcome: OK, next: true });
  write({ ...close, epoch: epoch(1), status: "done" });
  write({ kind: "decide", group: "shop", epoch: epoch(2), plan: "switchover", from: a, to: b, ...words });
  write({ ...close, epoch: epoch(2), status: "rolled_back" });
  write({ kind: "decide", group: "shop", epoch: epoch(3), plan: "rollback", from: null, to: a, ...words });
  write({ kind: "grant", group: "shop", epoch: epoch(3), site: a });
  const back: StepKey = { ...PROMOTE, epoch: epoch(3) };
  write({ kind: "begin", key: back, leader: ME });
  begin(0, 0);
  reconciler.onBegun(back, ME, TERM, TERM);
  reconcile(10, 10);
  assert.deepEqual(orders, [back]);
});

test("a step is given the records of earlier configurations, which it may replace", () => {
  const { reconciler, begin, reconcile, write, effects } = stage();
  write({ kind: "upgrade", version: LOG_VERSION, nodes: [1, 2, 3].map(nodeId) });
  const withAddress = (version: number, address: string): Command => {
    const records = [{ name: "shop.example", type: "A", values: [address] }] as const;
    const groups = twoSites().groups.map((one) => {
      return { ...one, route: group().route, sites: one.sites.map((at) => ({ ...at, records })) };
    });
    return { kind: "configure", config: { ...twoSites(), version, groups }, hash: address };
  };
  write(withAddress(2, "192.0.2.1"));
  write(withAddress(3, "192.0.2.2"));
  begin(0, 0);
  reconciler.onBegun(PROMOTE, ME, TERM, TERM);
  reconcile(10, 10);
  const former = effects.flatMap((effect) => (effect.kind === "actuate" ? (effect.formerRecords ?? []) : []));
  assert.ok(former.some(({ records }) => records[0]?.values[0] === "192.0.2.1"));
});

test("a slow commit of its begin uses up the attempt of a hook, but of no other step", () => {
  for (const [key, expected] of [
    [PROMOTE, "finish"],
    [{ ...PROMOTE, step: "verify" }, "actuate"],
  ] as const) {
    const { reconciler, begin, reconcile } = stage(ME, "", key);
    begin(600_000, 600_000);
    reconciler.onBegun(key, ME, TERM, TERM);
    assert.deepEqual(reconcile(600_000, 600_000), [expected]);
  }
});
