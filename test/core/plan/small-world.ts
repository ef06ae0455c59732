/**
 * A small world for the tests of plans: it drives `decide` and `nextAction` through the real `apply`, as a leader does.
 *
 * Leaders change, outcomes are lost, verdicts waver, deposed leaders' commands arrive late, persons approve, reject
 * and stop. What a leader proposes from the current state must be accepted, and at no moment is a site promoted while
 * another one that was promoted has not been fenced.
 */
import assert from "node:assert/strict";
import { epoch, type SiteId, type WitnessId } from "../../../src/core/base/ids.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import type { Command } from "../../../src/core/model/log/command.js";
import type { SiteVerdict } from "../../../src/core/model/observation.js";
import type { StepKey, StepOutcome } from "../../../src/core/model/state.js";
import { needsTicket, STEP_ORDER } from "../../../src/core/model/step.js";
import { evaluateOutcome, nextAction, rollbackSteps, stepsOf } from "../../../src/core/plan/plan.js";
import {
  decide,
  policyStatus,
  validateJointApproval,
  validateSwitchover,
} from "../../../src/core/policy/policy.js";
import { abortRefusal } from "../../../src/core/state-machine/abort.js";
import { A, B, C, config, DONE, FAILED, group, type Log, NO_AGENTS, W } from "../model/fixture.js";

const TAKEOVER_MS = 2_000;

/** What befalls a running step: an outcome, the loss of its outcome, or the loss of its leader. */
export type Fate = StepOutcome | "silence" | "crash" | "crash-after-begin";

export class SmallWorld {
  readonly log: Log;
  readonly group: GroupConfig;
  leader: WitnessId = W[0];
  leaderSinceMs: number;
  opinions: Record<string, SiteVerdict["verdict"]> = { a: "up", b: "up", c: "up" };
  readonly #mine = new Set<string>();
  /** What deposed leaders wished and did not get into the log in time. */
  readonly late: Command[] = [];
  /** Every hand-over to an actuator, in order. */
  readonly runs: StepKey[] = [];
  decisions = 0;
  /** Sites that were told to serve and not yet kept from it, where the group has a fence. */
  readonly #serving = new Set<SiteId>([A]);

  constructor(log: Log) {
    this.log = log;
    this.group = log.state.config?.groups[0] ?? group();
    this.leaderSinceMs = log.nowMs;
    const { plan } = log.group;
    for (const { step, status, attempt } of plan?.steps ?? []) {
      if (step === "fence" && status === "done" && plan?.from != null) this.#serving.delete(plan.from);
      if (step === "promote" && attempt > 0 && plan !== null) this.#serving.add(plan.to);
    }
  }

  verdicts(): SiteVerdict[] {
    return [A, B, C].map((site) => {
      const verdict = this.opinions[site] ?? "unknown";
      return { site, verdict, sinceMs: verdict === "unknown" ? null : -1e9, targets: [] };
    });
  }

  #policyInput() {
    const document = this.log.state.config ?? config();
    return {
      config: document,
      group: this.group,
      state: this.log.group,
      verdicts: this.verdicts(),
      nowMs: this.log.nowMs,
    };
  }

  newLeader(): void {
    this.leader = W[(W.indexOf(this.leader as (typeof W)[number]) + 1) % W.length] ?? W[0];
    this.log.leader = this.leader as typeof this.log.leader;
    this.leaderSinceMs = this.log.nowMs;
    this.#mine.clear();
  }

  #propose(command: Command): void {
    const applied = this.log.push(command);
    assert.ok(applied.accepted, `the leader's own ${command.kind} was refused: ${applied.reason}`);
  }

  get standing() {
    return policyStatus(this.#policyInput());
  }

  /** One duty of the leader. False: there is nothing to do. */
  step(fate: (key: StepKey) => Fate): boolean {
    const plan = this.log.group.plan;
    if (plan?.status !== "running") return this.#decideNext();
    const action = nextAction({
      ...this.#policyInput(),
      isComplete: true,
      me: this.leader,
      mine: (key) => this.#mine.has(JSON.stringify(key)),
      takeoverMs: TAKEOVER_MS,
      leaderSinceMs: this.leaderSinceMs,
      agents: NO_AGENTS,
    });
    switch (action.kind) {
      case "begin":
        this.#propose({ kind: "begin", key: action.key, leader: this.leader });
        this.#mine.add(JSON.stringify(action.key));
        return true;
      case "run":
        this.#run(action.key, fate(action.key), action.deadlineMs);
        return true;
      case "grant":
        this.#propose({ kind: "grant", group: "shop", epoch: action.epoch, site: action.site });
        return true;
      case "finish":
        this.#propose({ kind: "finish", key: action.key, outcome: action.outcome, next: action.next });
        return true;
      case "close":
        this.#propose({
          kind: "close",
          group: "shop",
          epoch: plan.epoch,
          status: action.status,
          reason: action.reason,
          hold: action.hold,
        });
        return true;
      case "stop": {
        // It had not been handed over when the plan was stopped, or its end is the fate of any other.
        const ended = fate(action.key);
        const outcome = typeof ended === "string" ? { ...FAILED, kind: "unknown" as const } : ended;
        const { next } = evaluateOutcome(this.group, 3, plan, action.key, outcome);
        this.#propose({ kind: "finish", key: action.key, outcome, next });
        return true;
      }
      case "wait":
        assert.ok(action.untilMs !== null && action.untilMs > this.log.nowMs, action.why);
        this.log.nowMs = action.untilMs;
        return true;
    }
  }

  #decideNext(): boolean {
    const decision = decide(this.#policyInput());
    if (decision.kind === "stay") return false;
    if (decision.kind === "withdraw") {
      const { proposal, reason } = decision;
      this.#propose({ kind: "withdraw", group: "shop", proposal: proposal.index, reason });
      return true;
    }
    const { plan, from, to, reason, evidence } = decision;
    if (decision.kind === "propose") {
      const after = this.log.group.lastEpoch;
      this.#propose({ kind: "propose", group: "shop", after, plan, from, to, reason, evidence });
    } else this.#decide({ plan, from, to, reason, evidence, by: "policy" });
    return true;
  }

  #decide(decision: Omit<Extract<Command, { kind: "decide" }>, "kind" | "group" | "epoch" | "steps">): void {
    this.decisions++;
    const { plan, from } = decision;
    const at = epoch(this.log.group.lastEpoch + 1);
    const steps =
      plan === "rollback"
        ? rollbackSteps(this.group, this.log.group, from)
        : stepsOf(this.group, plan, from, this.log.group.ticket);
    this.#propose({ kind: "decide", group: "shop", epoch: at, steps, ...decision });
  }

  /** A person approves what is proposed, if anything is and it still fits. */
  approve(): void {
    const judged = validateJointApproval(this.#policyInput(), null);
    if (judged.kind === "refused") return;
    const { plan, from, to, reason, evidence, proposal } = judged;
    this.#decide({ plan, from, to, reason, evidence, by: "ann", approves: proposal.index });
  }

  /** The answer that a person's approval would get now: `ok`, or the refusal. */
  judge(to: SiteId | null = null): string {
    const judged = validateJointApproval(this.#policyInput(), to);
    return judged.kind === "ok" ? "ok" : `${judged.code}: ${judged.message}`;
  }

  reject(): void {
    const { proposal } = this.log.group;
    if (proposal === null) return;
    this.#propose({ kind: "reject", group: "shop", proposal: proposal.index, by: "bob", reason: "not now" });
  }

  /** True when the plan could be stopped. */
  abort(): boolean {
    if (abortRefusal(this.log.group) !== null) return false;
    const { epoch: at } = this.log.plan;
    this.#propose({ kind: "abort", group: "shop", epoch: at, by: "bob", reason: "wrong site" });
    return true;
  }

  switchover(to: SiteId): void {
    const judged = validateSwitchover(this.#policyInput(), to);
    assert.ok(judged.kind === "ok", "switchover refused");
    const { from, evidence } = judged;
    this.#decide({ plan: "switchover", from, to, reason: "asked", evidence, by: "ann" });
  }

  #run(key: StepKey, fate: Fate, deadlineMs: number): void {
    const { plan, ticket } = this.log.group;
    assert.ok(plan !== null && plan.epoch === key.epoch, "a step runs under its plan's epoch only");
    for (const record of plan.steps.slice(0, plan.cursor))
      assert.ok(["done", "skipped"].includes(record.status));
    if (needsTicket(key.step))
      assert.deepEqual([ticket.status, ticket.epoch, ticket.site], ["held", plan.epoch, plan.to]);
    else assert.notEqual(ticket.status, "held", "nobody holds the ticket before the grant");
    this.runs.push(key);
    if (this.group.fence.kind !== "none") {
      if (key.step === "fence" && plan.from !== null && fate === DONE) this.#serving.delete(plan.from);
      if (key.step === "promote") {
        this.#serving.add(plan.to);
        assert.deepEqual([...this.#serving], [plan.to], "nobody else serves when a site is promoted");
      }
    }
    const finish = (outcome: StepOutcome): Command => ({
      kind: "finish",
      key,
      outcome,
      next: evaluateOutcome(this.group, 3, plan, key, outcome).next,
    });
    if (fate === "silence") {
      this.log.nowMs += deadlineMs + TAKEOVER_MS;
    } else if (fate === "crash" || fate === "crash-after-begin") {
      if (fate === "crash") this.late.push(finish(DONE), finish(FAILED));
      this.late.push({ kind: "begin", key: { ...key, attempt: key.attempt + 1 }, leader: this.leader });
      this.newLeader();
    } else {
      this.#propose(finish(fate));
    }
  }

  /** Drives until nothing is to do, and says how the group then stands. */
  end(fate: (key: StepKey) => Fate): "done" | "hold" | "nobody" {
    for (let i = 0; i < 1_000; i++) {
      if (this.step(fate)) continue;
      const { group: at } = this.log;
      assert.notEqual(at.plan?.status, "running");
      if (at.mode === "hold") {
        assert.notEqual(at.holdReason, null);
        return "hold";
      }
      if (at.ticket.status === "held" && at.plan?.status === "done") {
        assert.equal(at.ticket.site, at.plan.to);
        return "done";
      }
      assert.ok(this.standing.noteworthy, `ended in silence: ${this.standing.message}`);
      return "nobody";
    }
    return assert.fail("the plan does not end");
  }

  /** Within one epoch steps ran in order, and epochs in order. */
  checkRuns(): void {
    for (const [i, key] of this.runs.entries()) {
      const before = this.runs[i - 1];
      if (before === undefined || key.epoch > before.epoch) continue;
      assert.equal(key.epoch, before.epoch);
      const [now, then] = [key, before].map(({ step }) => STEP_ORDER.indexOf(step));
      assert.ok(
        (now ?? 0) > (then ?? 0) || (now === then && key.attempt >= before.attempt),
        `${before.step} then ${key.step}`,
      );
    }
  }
}
