/**
 * Plans: the next action in every situation that a leader can find, and how each failure ends.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, type SiteId } from "../../../src/core/base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../../src/core/model/config.js";
import type { Opinion, SiteVerdict } from "../../../src/core/model/observation.js";
import type { PlanKind, StepKey, StepName, StepOutcome } from "../../../src/core/model/state.js";
import type { StepConfig, StepFailure } from "../../../src/core/model/step.js";
import {
  evaluateOutcome,
  nextAction,
  outcomeWithAgents,
  type PlanAction,
  type PlanInput,
  stepsOf,
} from "../../../src/core/plan/plan.js";
import {
  A,
  B,
  C,
  config,
  DONE,
  decideCommand,
  FAILED,
  group,
  LEADER,
  type Log,
  NO_AGENTS,
  started,
  UNLEASED,
  W,
  withPrimary,
} from "../model/fixture.js";

const PRECHECKED: readonly StepName[] = [
  "precheck",
  "drain",
  "fence",
  "promote",
  "route",
  "verify",
  "announce",
];
const bare: Partial<GroupConfig> = {
  fence: { kind: "none" },
  drain: null,
  promote: null,
  route: [],
  announce: [],
};

test("a plan has the steps that are configured and make sense for its kind", () => {
  const steps = (kind: PlanKind, from: SiteId | null, change: Partial<GroupConfig> = {}) =>
    stepsOf(group(change), kind, from, UNLEASED).join(" ");
  assert.equal(steps("initial", null), "precheck promote route verify announce");
  assert.equal(steps("failover", A), "precheck fence promote route verify announce");
  assert.equal(steps("switchover", A), PRECHECKED.join(" "));
  assert.equal(steps("failback", B), PRECHECKED.join(" "));
  assert.equal(steps("rollback", B), "precheck fence promote route verify announce");
  assert.equal(
    steps("rollback", null),
    "precheck promote route verify announce",
    "nobody is fenced in his own favour",
  );
  assert.equal(steps("switchover", null), "precheck promote route verify announce");
  assert.equal(steps("switchover", A, bare), "precheck");
  assert.equal(
    steps("switchover", A, { ...bare, verify: { servers: [], resolvers: ["192.0.2.1:53"], timeoutMs: 1 } }),
    "precheck verify",
  );
});

function verdicts(opinion: Opinion): SiteVerdict[] {
  return [A, B, C].map((site) => ({
    site,
    verdict: opinion,
    sinceMs: opinion === "unknown" ? null : 0,
    targets: [],
  }));
}

function ask(log: Log, change: Partial<PlanInput> = {}): PlanAction {
  const document: ClusterConfig = log.state.config ?? config();
  return nextAction({
    config: document,
    group: document.groups[0] ?? group(),
    state: log.group,
    verdicts: verdicts("up"),
    isComplete: true,
    nowMs: log.nowMs,
    me: LEADER,
    mine: () => true,
    takeoverMs: 2_000,
    leaderSinceMs: 0,
    agents: NO_AGENTS,
    ...change,
  });
}

const key = (step: StepName, attempt: number, at = 2): StepKey => ({
  group: "shop",
  epoch: epoch(at),
  step,
  attempt,
});

/** A plan of that kind from a to b that stands before `until`, everything before it done. */
function planAt(
  kind: PlanKind,
  until: StepName,
  change: Partial<GroupConfig> = {},
  by = kind === "switchover" ? "ann" : "policy",
): Log {
  const document = config([group(change)]);
  const log = kind === "initial" ? started(document) : withPrimary(document);
  const at = epoch(log.group.lastEpoch + 1);
  const from = kind === "initial" ? null : A;
  if (kind === "rollback") {
    log.must(decideCommand({ epoch: at, plan: "switchover", from: A, to: B, steps: ["precheck"] }));
    log.must({ kind: "close", group: "shop", epoch: at, status: "rolled_back", reason: "r", hold: null });
    log.must(decideCommand({ epoch: epoch(at + 1), plan: kind, from: null, to: A, steps: PRECHECKED }));
  } else {
    log.must(decideCommand({ epoch: at, plan: kind, from, to: B, steps: PRECHECKED, by }));
  }
  const { epoch: running, to } = log.plan;
  for (const step of PRECHECKED.slice(0, PRECHECKED.indexOf(until))) {
    if (step === "promote") log.must({ kind: "grant", group: "shop", epoch: running, site: to });
    log.must({ kind: "begin", key: key(step, 1, running), leader: LEADER });
    log.must({ kind: "finish", key: key(step, 1, running), outcome: DONE, next: true });
  }
  if (until !== "precheck" && until !== "drain" && until !== "fence" && log.group.ticket.status !== "held") {
    log.must({ kind: "grant", group: "shop", epoch: running, site: to });
  }
  return log;
}

/** Runs attempt after attempt of the step at the cursor into `outcome`, and returns what the leader does in the end. */
function fail(log: Log, outcome: StepOutcome): PlanAction {
  for (let i = 0; i < 20; i++) {
    const action = ask(log, { nowMs: log.nowMs + 1e6 });
    if (action.kind !== "begin") return action;
    log.must({ kind: "begin", key: action.key, leader: LEADER }, 1e6);
    const { next } = evaluateOutcome(
      log.state.config?.groups[0] ?? group(),
      3,
      log.plan,
      action.key,
      outcome,
    );
    log.must({ kind: "finish", key: action.key, outcome, next });
    if (next) return ask(log);
  }
  throw new Error("no end");
}

test("a step is begun, run with its deadline, and the ticket is granted between fence and promote", () => {
  const log = planAt("switchover", "drain");
  assert.deepEqual(ask(log), { kind: "begin", key: key("drain", 1) });
  log.must({ kind: "begin", key: key("drain", 1), leader: LEADER });
  assert.deepEqual(ask(log), { kind: "run", key: key("drain", 1), deadlineMs: 6_000 });
  log.must({ kind: "finish", key: key("drain", 1), outcome: DONE, next: true });
  log.must({ kind: "begin", key: key("fence", 1), leader: LEADER });
  log.must({ kind: "finish", key: key("fence", 1), outcome: DONE, next: true });
  assert.deepEqual(ask(log), { kind: "grant", epoch: 2, site: B });
  log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: B });
  assert.deepEqual(ask(log), { kind: "begin", key: key("promote", 1) });
});

test("a plan without further steps is granted and closed as done", () => {
  const log = started(config([group(bare)]));
  assert.equal(ask(log).kind, "wait");
  log.must(decideCommand({ steps: ["precheck"] }));
  log.must({ kind: "begin", key: key("precheck", 1, 1), leader: LEADER });
  log.must({ kind: "finish", key: key("precheck", 1, 1), outcome: DONE, next: true });
  assert.equal(ask(log).kind, "grant");
  log.must({ kind: "grant", group: "shop", epoch: epoch(1), site: A });
  const action = ask(log);
  assert.equal(action.kind === "close" && action.status, "done");
});

test("precheck is evaluated by any leader at once: up passes, down stops, unknown is asked again", () => {
  const cases: [PlanKind, Opinion, string][] = [
    ["switchover", "up", "done ok next"],
    ["switchover", "down", "failed target_down final"],
    ["failover", "unknown", "failed target_unknown again"],
    ["rollback", "down", "done ok next"],
    ["rollback", "unknown", "done ok next"],
  ];
  for (const [kind, opinion, expected] of cases) {
    const log = planAt(kind, "precheck");
    const at = key("precheck", 1, log.plan.epoch);
    log.must({ kind: "begin", key: at, leader: W[1] });
    const action = ask(log, { verdicts: verdicts(opinion), mine: () => false, leaderSinceMs: log.nowMs });
    assert.ok(action.kind === "finish", action.kind);
    const { outcome, next } = action;
    assert.equal(
      `${outcome.kind} ${outcome.code} ${next ? "next" : outcome.retriable ? "again" : "final"}`,
      expected,
    );
    log.must({ kind: "finish", key: action.key, outcome, next });
  }
});

test("a leader that has not heard everybody yet does not call the new site unknown", () => {
  const log = planAt("failover", "precheck");
  log.must({ kind: "begin", key: key("precheck", 1), leader: LEADER });
  assert.equal(ask(log, { verdicts: verdicts("unknown"), isComplete: false }).kind, "wait");
  assert.equal(ask(log, { verdicts: verdicts("unknown") }).kind, "finish");
});

test("precheck asks the checks for promotion again, unless a person answers for the site or it holds the ticket", () => {
  const unfit = verdicts("up").map((verdict) => {
    const lag = {
      target: `shop/${verdict.site}/lag`,
      required: false,
      forPromotion: true,
      verdict: "down",
    } as const;
    const targets = [{ ...lag, up: [], down: [], unknown: [], sinceMs: 0, reasons: [] }];
    return { ...verdict, targets };
  });
  const codes = (["failover", "failback", "switchover", "rollback"] as const).map((kind) => {
    const log = planAt(kind, "precheck");
    log.must({ kind: "begin", key: key("precheck", 1, log.plan.epoch), leader: LEADER });
    const action = ask(log, { verdicts: unfit, hasDiscovered: true });
    return action.kind === "finish" && `${kind} ${action.outcome.code}`;
  });
  assert.deepEqual(codes, ["failover target_unfit", "failback target_unfit", "switchover ok", "rollback ok"]);
  const log = planAt("switchover", "precheck", {}, "policy");
  log.must({ kind: "begin", key: key("precheck", 1, log.plan.epoch), leader: LEADER });
  const action = ask(log, { verdicts: unfit, hasDiscovered: true });
  assert.equal(action.kind === "finish" && action.outcome.code, "target_unfit");
});

test("a planned move begins with the leader's look at what its steps need, and only its own", () => {
  const actions = (["failover", "failback", "switchover", "rollback"] as const).map((kind) => {
    const log = planAt(kind, "precheck");
    log.must({ kind: "begin", key: key("precheck", 1, log.plan.epoch), leader: LEADER });
    const mine = ask(log, { verdicts: verdicts("up") }).kind;
    return [mine, ask(log, { verdicts: verdicts("up"), mine: () => false }).kind].join(" ");
  });
  assert.deepEqual(actions, ["finish finish", "run finish", "run finish", "finish finish"]);
});

test("a leader that has not heard everybody yet does not call the new site unfit for what it does not know", () => {
  const seen = (opinion: Opinion): SiteVerdict[] =>
    verdicts("up").map((verdict) => {
      const lag = { target: `shop/${verdict.site}/lag`, required: false, forPromotion: true } as const;
      const targets = [{ ...lag, verdict: opinion, up: [], down: [], unknown: [], sinceMs: 0, reasons: [] }];
      return { ...verdict, targets };
    });
  const log = planAt("failover", "precheck");
  log.must({ kind: "begin", key: key("precheck", 1), leader: LEADER });
  assert.equal(ask(log, { verdicts: seen("unknown"), isComplete: false }).kind, "wait");
  assert.equal(ask(log, { verdicts: seen("unknown") }).kind, "finish");
  assert.equal(ask(log, { verdicts: seen("down"), isComplete: false }).kind, "finish");
});

test("what another leader began is begun again only after this one has led for long enough", () => {
  const log = planAt("failover", "route");
  log.must({ kind: "begin", key: key("route", 1), leader: W[1] });
  const input = { mine: () => false, leaderSinceMs: 50_000, takeoverMs: 2_000 };
  const early = ask(log, { ...input, nowMs: 51_999 });
  assert.deepEqual(early.kind === "wait" && early.untilMs, 52_000);
  assert.deepEqual(ask(log, { ...input, nowMs: 52_000 }), { kind: "begin", key: key("route", 2) });
});

test("a hook that may have outlived its leader is waited for until its own time is up, and no longer", () => {
  for (const step of ["drain", "fence", "promote"] as const) {
    const log = planAt("switchover", step);
    log.must({ kind: "begin", key: key(step, 1), leader: W[1] });
    const overAtMs = log.nowMs + 6_000 + 2_000;
    const input = { mine: () => false, leaderSinceMs: log.nowMs + 10, takeoverMs: 2_000 };
    const early = ask(log, { ...input, nowMs: overAtMs - 1 });
    assert.deepEqual(early.kind === "wait" && early.untilMs, overAtMs, step);
    assert.deepEqual(ask(log, { ...input, nowMs: overAtMs }), { kind: "begin", key: key(step, 2) });
    // A leader that comes long after it has only to be sure that the other knows.
    const late = { ...input, leaderSinceMs: overAtMs };
    assert.equal(ask(log, { ...late, nowMs: overAtMs + 1_999 }).kind, "wait");
    assert.equal(ask(log, { ...late, nowMs: overAtMs + 2_000 }).kind, "begin");
  }
});

test("the document says of each step how long, how often, and what follows when it failed for good", () => {
  const of = (change: Partial<StepConfig>): StepConfig => {
    return { deadlineMs: null, retry: null, onFailure: null, ...change };
  };
  const retry = { limit: 2, backoffMs: 700, backoffMaxMs: 700 };
  const cases: [PlanKind, StepName, StepFailure, string, RegExp?][] = [
    ["switchover", "drain", "skip", "begin fence"],
    ["switchover", "verify", "skip", "begin announce"],
    ["failover", "verify", "skip", "begin announce"],
    ["switchover", "promote", "wait", "failed", /It stopped half-way/],
    ["switchover", "announce", "wait", "failed", /It stopped half-way/],
    ["switchover", "promote", "next", "rolled_back"],
    ["failover", "promote", "next", "failed"],
    ["failover", "promote", "rollback", "failed", /Remove the cause/],
    ["failover", "fence", "next", "failed", /may still serve/],
    ["rollback", "promote", "next", "failed", /Make sure that a serves/],
    ["switchover", "fence", "skip", "rolled_back"],
  ];
  for (const [kind, step, onFailure, ends, hold] of cases) {
    const what = `${kind} ${step} ${onFailure}`;
    const log = planAt(kind, step, { onFailure: "wait", steps: { [step]: of({ retry, onFailure }) } });
    const action = fail(log, FAILED);
    const got =
      action.kind === "close"
        ? action.status
        : action.kind === "begin"
          ? `begin ${action.key.step}`
          : action.kind;
    assert.equal(got, ends, what);
    if (action.kind !== "close") continue;
    assert.match(action.reason, /after 2 attempts/, what);
    if (hold === undefined) assert.equal(action.hold, null, what);
    else assert.match(action.hold ?? "", hold, what);
  }
  const endless = planAt("failover", "route", {
    steps: { route: of({ onFailure: "retry", deadlineMs: 250 }) },
  });
  for (let attempt = 1; attempt < 20; attempt++) {
    endless.must({ kind: "begin", key: key("route", attempt), leader: LEADER }, 1e6);
    const run = ask(endless);
    assert.equal(run.kind === "run" && run.deadlineMs, 250);
    endless.must({ kind: "finish", key: key("route", attempt), outcome: FAILED, next: false });
  }
  assert.equal(ask(endless, { nowMs: endless.nowMs + 1e6 }).kind, "begin");
  const hopeless = { ...FAILED, retriable: false };
  assert.throws(
    () => fail(endless, hopeless),
    /no end/,
    "the document's word counts, whatever an actuator thinks",
  );
  assert.equal(fail(endless, { ...hopeless, code: "foreign_change" }).kind, "close", "somebody else decided");
});

test("a step that loses its leader every time comes to an end too", () => {
  const log = planAt("failover", "route");
  const input = { mine: () => false, leaderSinceMs: 0, nowMs: 1e9 };
  let attempts = 0;
  let action = ask(log, input);
  for (; action.kind === "begin"; action = ask(log, input)) {
    log.must({ kind: "begin", key: action.key, leader: W[attempts++ % 3] ?? LEADER });
    assert.ok(attempts < 20);
  }
  assert.equal(attempts, 3 + 3, "the limit, and one a witness");
  assert.ok(action.kind === "finish");
  assert.deepEqual(
    [action.outcome.kind, action.outcome.code, action.outcome.retriable],
    ["unknown", "leader_lost", false],
  );
});

test("an actuator that never answers ends as unknown, not as a plan that hangs", () => {
  const log = planAt("failover", "route");
  log.must({ kind: "begin", key: key("route", 1), leader: LEADER });
  const begunAt = log.nowMs;
  // Two servers of 2 s each in turn, and 1 s of overhead.
  const run = (deadlineMs: number) => ({ kind: "run", key: key("route", 1), deadlineMs });
  assert.deepEqual(ask(log, { nowMs: begunAt + 2_000 }), run(5_000));
  // Who comes to it late has less time: it is over when the next leader takes it for over.
  assert.deepEqual(ask(log, { nowMs: begunAt + 6_999 }), run(1));
  const action = ask(log, { nowMs: begunAt + 7_000 });
  assert.ok(action.kind === "finish");
  assert.deepEqual([action.outcome.kind, action.outcome.code, action.next], ["unknown", "deadline", false]);
});

test("retries back off, doubled to the maximum, counted from the end of the attempt", () => {
  const log = planAt("failover", "route", { retry: { limit: 9, backoffMs: 100, backoffMaxMs: 300 } });
  for (const [attempt, backoffMs] of [100, 200, 300, 300].entries()) {
    log.must({ kind: "begin", key: key("route", attempt + 1), leader: LEADER }, 10_000);
    log.must(
      {
        kind: "finish",
        key: key("route", attempt + 1),
        outcome: { ...FAILED, kind: attempt % 2 ? "unknown" : "failed" },
        next: false,
      },
      500,
    );
    const ended = log.nowMs;
    const waits = ask(log, { nowMs: ended + backoffMs - 1 });
    assert.equal(waits.kind === "wait" && waits.untilMs, ended + backoffMs);
    assert.deepEqual(ask(log, { nowMs: ended + backoffMs }), {
      kind: "begin",
      key: key("route", attempt + 2),
    });
  }
});

test("how a plan ends when a step fails for good", () => {
  const foreign: StepOutcome = {
    ...FAILED,
    code: "foreign_change",
    retriable: false,
    message: "epoch record says site=z",
  };
  const stale: StepOutcome = { ...foreign, code: "stale_epoch" };
  const wait: Partial<GroupConfig> = { onFailure: "wait" };
  const cases: {
    kind: PlanKind;
    step: StepName;
    outcome?: StepOutcome;
    change?: Partial<GroupConfig>;
    ends: string;
    hold?: RegExp;
  }[] = [
    { kind: "switchover", step: "drain", ends: "rolled_back" },
    { kind: "switchover", step: "verify", ends: "rolled_back" },
    { kind: "switchover", step: "route", outcome: { ...FAILED, kind: "unknown" }, ends: "rolled_back" },
    {
      kind: "switchover",
      step: "route",
      outcome: foreign,
      ends: "failed",
      hold: /failed at route.*nothing was overwritten.*correct it, then resume/,
    },
    { kind: "switchover", step: "route", outcome: stale, ends: "failed", hold: /Somebody else has changed/ },
    { kind: "switchover", step: "fence", ends: "rolled_back" },
    { kind: "failback", step: "promote", ends: "rolled_back" },
    {
      kind: "rollback",
      step: "promote",
      ends: "failed",
      hold: /rollback to a failed at .*Make sure that a serves/,
    },
    { kind: "failover", step: "promote", ends: "failed" },
    { kind: "failover", step: "verify", ends: "failed" },
    {
      kind: "failover",
      step: "promote",
      change: wait,
      ends: "failed",
      hold: /Remove the cause and resume/,
    },
    {
      kind: "failover",
      step: "fence",
      ends: "failed",
      hold: /a may still serve: make sure that it does not/,
    },
    {
      kind: "failover",
      step: "route",
      outcome: foreign,
      ends: "failed",
      hold: /nothing was overwritten/,
    },
    { kind: "initial", step: "promote", ends: "failed" },
    { kind: "initial", step: "promote", change: wait, ends: "failed", hold: /first switch to b/ },
  ];
  for (const { kind, step, outcome = FAILED, change, ends, hold } of cases) {
    const what = `${kind} at ${step}, ${outcome.code}`;
    const log = planAt(kind, step, change);
    const action = fail(log, outcome);
    assert.ok(action.kind === "close", `${what}: ${action.kind}`);
    assert.equal(action.status, ends, what);
    if (hold === undefined) assert.equal(action.hold, null, what);
    else assert.match(action.hold ?? "", hold, what);
    const attempts = outcome.retriable ? 3 : 1;
    assert.match(action.reason, new RegExp(`^${step} (failed|unknown) after ${attempts} attempt`), what);
    log.must({
      kind: "close",
      group: "shop",
      epoch: log.plan.epoch,
      status: action.status,
      reason: action.reason,
      hold: action.hold,
    });
  }
});

test("a failover waits for the name server as long as the old site is down, and nobody or nothing says otherwise", () => {
  const refused: StepOutcome = { ...FAILED, code: "dns_refused", retriable: false };
  const of = (opinions: Readonly<Record<string, Opinion>>) =>
    verdicts("up").map((one) => ({ ...one, verdict: opinions[one.site] ?? one.verdict }));
  const wait = { deadlineMs: null, retry: null, onFailure: "wait" } as const;
  const after = (
    outcome: StepOutcome,
    opinions: Readonly<Record<string, Opinion>>,
    change = {},
    onHold = false,
  ) => {
    const log = planAt("failover", "route", change);
    for (let attempt = 1; attempt <= 9; attempt++) {
      log.must({ kind: "begin", key: key("route", attempt), leader: LEADER });
      log.must({ kind: "finish", key: key("route", attempt), outcome, next: false });
    }
    if (onHold) log.must({ kind: "hold", group: "shop", by: "ann", reason: "" });
    return ask(log, { verdicts: of(opinions), nowMs: log.nowMs + 1e6 }).kind;
  };
  assert.equal(after(refused, { a: "down" }), "begin");
  assert.equal(after({ ...refused, code: "dns_timeout", retriable: true }, { a: "down" }), "begin");
  assert.equal(after(refused, { a: "up" }), "close", "the old site serves again");
  assert.equal(after(refused, { a: "down", b: "down" }), "close", "the new site is lost as well");
  assert.equal(after(FAILED, { a: "down" }), "close", "the fault may be the new site's");
  assert.equal(after(refused, { a: "down" }, { steps: { route: wait } }), "close", "the document says so");
  assert.equal(after(refused, { a: "down" }, {}, true), "close", "a person says so");
});

test("a switchover that took the ticket from nobody holds instead of rolling back", () => {
  const log = started();
  log.must(decideCommand({ plan: "switchover", by: "ann" }));
  log.must({ kind: "begin", key: key("precheck", 1, 1), leader: LEADER });
  log.must({
    kind: "finish",
    key: key("precheck", 1, 1),
    outcome: { ...FAILED, retriable: false },
    next: false,
  });
  const closing = ask(log);
  assert.ok(closing.kind === "close");
  assert.equal(closing.status, "failed");
  assert.match(closing.hold ?? "", /there is nothing to go back to/);
});

test("only announce may fail and be passed over, and only when it will not be tried again", () => {
  const { plan } = planAt("failover", "route");
  const judge = (step: StepName, attempt: number, outcome: StepOutcome) =>
    evaluateOutcome(group(), 3, plan, key(step, attempt), outcome).next;
  const final: StepOutcome = { ...FAILED, retriable: false };
  assert.equal(judge("route", 1, DONE), true);
  assert.equal(judge("verify", 3, FAILED), false);
  assert.equal(judge("verify", 1, final), false);
  assert.equal(judge("announce", 2, FAILED), false);
  assert.equal(judge("announce", 3, FAILED), true);
  assert.equal(judge("announce", 1, final), true);
  assert.equal(judge("announce", 3, { ...FAILED, kind: "unknown" }), true);
});

test("a site whose agents are lost while it is drained does not hold up the switch away from it", () => {
  const fence = { kind: "agent", drainMs: 60_000, promoteMs: null } as const;
  const log = planAt("switchover", "drain", { fence, drain: null });
  log.must({ kind: "begin", key: key("drain", 1), leader: LEADER });
  const seen = (agents: Opinion): SiteVerdict[] =>
    verdicts("down").map((one) => ({
      ...one,
      verdict: one.site === log.group.plan?.to ? "up" : "down",
      targets: [
        { target: `shop/${one.site}/agent ${one.site}`, required: true, verdict: agents, up: [], down: [] },
      ].map((target) => ({ ...target, unknown: [], reasons: [], sinceMs: null })),
    }));
  assert.equal(
    ask(log, { verdicts: seen("up") }).kind,
    "wait",
    "services may go down because they are drained",
  );
  assert.equal(ask(log, { verdicts: seen("unknown") }).kind, "wait");
  const action = ask(log, { verdicts: seen("down") });
  assert.ok(
    action.kind === "finish" && action.outcome.kind === "done" && action.next,
    JSON.stringify(action),
  );
  // The same where the leader has a hook of its own beside theirs.
  const ended = { key: key("drain", 1), outcome: DONE };
  const record = log.plan.steps[1];
  assert.ok(record !== undefined);
  const outcome = (agents: Opinion) =>
    outcomeWithAgents(
      {
        group: group({ fence }),
        state: log.group,
        verdicts: seen(agents),
        agents: NO_AGENTS,
        nowMs: log.nowMs,
      },
      record,
      ended,
    );
  assert.equal(outcome("up"), null);
  assert.equal(outcome("down")?.kind, "done");
});

test("route is not done before the new site's agents let traffic in, and not done in time is no success", () => {
  const fence = { kind: "agent", drainMs: null, promoteMs: null } as const;
  const log = planAt("failover", "route", { fence });
  log.must({ kind: "begin", key: key("route", 1), leader: LEADER });
  const record = log.plan.steps.find(({ step }) => step === "route");
  assert.ok(record !== undefined);
  const outcome = (agents: PlanInput["agents"], laterMs: number) =>
    outcomeWithAgents(
      {
        group: group({ fence }),
        state: log.group,
        verdicts: verdicts("up"),
        agents,
        nowMs: log.nowMs + laterMs,
      },
      record,
      { key: key("route", 1), outcome: DONE },
    );
  assert.equal(outcome(NO_AGENTS, 0), null);
  assert.equal(outcome({ ...NO_AGENTS, done: () => DONE }, 0)?.kind, "done");
  assert.equal(outcome(NO_AGENTS, 3_600_000)?.kind, "unknown");
});

test("a fence by command of a site that agents still hold takes both: the command, and the lease's end", () => {
  const log = planAt("failover", "fence");
  log.must({ kind: "begin", key: key("fence", 1), leader: LEADER });
  const record = log.plan.steps.find(({ step }) => step === "fence");
  assert.ok(record !== undefined);
  const lease = { agents: ["a"], leaseMs: 3000, waitMs: 3030 };
  const outcome = (agents: PlanInput["agents"], laterMs: number) =>
    outcomeWithAgents(
      {
        group: group(),
        state: { ...log.group, ticket: { ...log.group.ticket, lease } },
        verdicts: verdicts("up"),
        agents,
        nowMs: log.nowMs + laterMs,
      },
      record,
      { key: key("fence", 1), outcome: DONE },
    );
  assert.equal(group().fence.kind, "exec");
  assert.equal(outcome(NO_AGENTS, 3_600_000), null, "however long it takes");
  assert.equal(outcome({ ...NO_AGENTS, fenced: () => DONE }, 0)?.kind, "done");
});
