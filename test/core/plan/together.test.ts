/** What the plan of one group does, given how far the plan of its partner is. `web` comes after `db`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import type { GroupState, Plan, StepName } from "../../../src/core/model/state.js";
import { togetherAction } from "../../../src/core/plan/together.js";
import { A, ALL_STEPS, B, config, group, LEADER, NO_AGENTS, withPrimary } from "../model/fixture.js";

const GROUPS = { db: group({ id: "db" }), web: group({ id: "web", after: ["db"] }) };
const DOCUMENT = config([GROUPS.db, GROUPS.web]);
const AT_A = withPrimary();

type Name = keyof typeof GROUPS;
/** The step that is next; `grant`: the ticket for b, before `promote`; `end`: all steps are done. */
type Place = StepName | "grant" | "end";
type Standing = readonly [id: Name, at: Place, status?: Plan["status"]];

function stateOf(kind: Plan["kind"], [id, at, status = "running"]: Standing): GroupState {
  const promote = ALL_STEPS.indexOf("promote");
  const cursor = at === "end" ? ALL_STEPS.length : at === "grant" ? promote : ALL_STEPS.indexOf(at);
  const steps = ALL_STEPS.map((step, place) => ({
    step,
    status: place < cursor ? ("done" as const) : ("pending" as const),
    attempt: place < cursor ? 1 : 0,
    begunAtMs: null,
    finishedAtMs: null,
    by: null,
    outcome: null,
  }));
  const plan = { ...AT_A.plan, group: id, epoch: epoch(2), kind, from: A, to: B, status, cursor, steps };
  const atB = { status: "held", site: B, epoch: epoch(2), grantedAtMs: 0 } as const;
  return { ...AT_A.group, id, plan, ticket: cursor >= promote && at !== "grant" ? atB : AT_A.group.ticket };
}

function actionOf(kind: Plan["kind"], own: Standing, other: Standing): string {
  const state = stateOf(kind, own);
  assert.ok(state.plan !== null);
  const input = {
    config: DOCUMENT,
    group: GROUPS[own[0]],
    state,
    partners: [{ group: GROUPS[other[0]], state: stateOf(kind, other), verdicts: [] }],
    verdicts: [],
    isComplete: true,
    nowMs: 0,
    me: LEADER,
    mine: () => true,
    takeoverMs: 0,
    leaderSinceMs: 0,
    agents: NO_AGENTS,
  };
  const action = togetherAction(input, state.plan);
  if (action?.kind === "close") return `${action.status} because of ${action.because}`;
  return action?.kind === "wait" ? action.why : (action?.kind ?? "goes on");
}

test("no group begins before all have passed their precheck", () => {
  assert.equal(actionOf("failover", ["db", "precheck"], ["web", "precheck"]), "goes on");
  assert.equal(
    actionOf("failover", ["db", "drain"], ["web", "precheck"]),
    "it waits until web has passed its precheck",
  );
  assert.equal(actionOf("failover", ["db", "drain"], ["web", "drain"]), "goes on");
});

test("a planned move stops the groups from the last to the first, and starts them from the first to the last", () => {
  assert.equal(actionOf("switchover", ["web", "drain"], ["db", "drain"]), "goes on");
  assert.equal(
    actionOf("switchover", ["db", "drain"], ["web", "fence"]),
    "it waits until web has stopped at a",
  );
  assert.equal(actionOf("switchover", ["db", "drain"], ["web", "grant"]), "goes on");
  assert.equal(actionOf("switchover", ["web", "grant"], ["db", "verify"]), "it waits until db serves at b");
  assert.equal(actionOf("switchover", ["web", "grant"], ["db", "announce"]), "goes on");
});

test("a planned move ends for all at once; a failover does not wait for that", () => {
  assert.equal(
    actionOf("switchover", ["db", "end"], ["web", "route"]),
    "it waits until web has finished its steps",
  );
  assert.equal(actionOf("switchover", ["db", "end"], ["web", "end"]), "goes on");
  assert.equal(actionOf("failover", ["db", "end"], ["web", "route"]), "goes on");
});

test("when one group is rolled back, so is one that has arrived", () => {
  assert.equal(
    actionOf("switchover", ["db", "end"], ["web", "promote", "rolled_back"]),
    "rolled_back because of web",
  );
});

test("when one group fails, those after it end too, and those before it finish", () => {
  assert.equal(actionOf("failover", ["web", "grant"], ["db", "promote", "failed"]), "failed because of db");
  assert.equal(actionOf("failover", ["db", "announce"], ["web", "promote", "failed"]), "goes on");
});

test("a group that has not begun stays when another one fails its precheck", () => {
  assert.equal(actionOf("failover", ["db", "drain"], ["web", "precheck", "failed"]), "failed because of web");
});
