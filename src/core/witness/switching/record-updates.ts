/**
 * The leader writes records that a new configuration has changed (model/records.ts).
 *
 * It proposes the epoch, writes when that is applied, and tries again until it succeeds or a switch takes over. A new
 * leader continues under the same epoch: every attempt under it writes the same records.
 */
import { type Epoch, epoch, type SiteId } from "../../base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import { siteToUpdate } from "../../model/records.js";
import { isZoneRoute, serverLimitsOf } from "../../model/route.js";
import type { GroupState, Plan, StepKey, StepOutcome } from "../../model/state.js";
import { routeDeadlineMs } from "../../plan/plan.js";
import type { LeadershipTransfer } from "../members/leadership-transfer.js";
import type { WitnessContext } from "../witness-context.js";

type Context = Pick<WitnessContext, "state" | "monoMs" | "emit" | "propose" | "isProposed">;

/** Maximum concurrent updates. They do not wait for switches, so they must leave them name server capacity. */
const CONCURRENT_UPDATES_MAX = 8;
/** The pause after the first failure, which doubles up to the maximum. Unit: ms. */
const PAUSE_MS = 500;
const PAUSE_MAX_MS = 15_000;

/** This leader's last attempt for a group. */
interface Attempt {
  readonly key: StepKey;
  /** Null while it is running. */
  ended: { readonly outcome: StepOutcome; readonly retryAtMonoMs: number } | null;
}

export class RecordUpdates {
  readonly #context: Context;
  readonly #leadershipTransfer: Pick<LeadershipTransfer, "yieldForRecords">;
  readonly #attempts = new Map<string, Attempt>();
  /** The groups that this configuration left with outdated records, and that still have them. */
  #due: { readonly config: ClusterConfig; readonly groups: Set<GroupConfig> } | null = null;
  /**
   * Numbers the attempts of this process, so that the outcome of a cancelled one is never mistaken for a later one's.
   */
  #count = 0;
  readonly #failures = new Map<string, number>();

  constructor(context: Context, leadershipTransfer: Pick<LeadershipTransfer, "yieldForRecords">) {
    this.#context = context;
    this.#leadershipTransfer = leadershipTransfer;
  }

  /** Called on losing leadership. */
  end(): void {
    for (const group of [...this.#attempts.keys()]) this.#drop(group);
    this.#due = null;
  }

  /** A step has ended. It is not necessarily a record update. */
  onActuated(key: StepKey, outcome: StepOutcome): void {
    const attempt = this.#attempts.get(key.group);
    if (attempt?.key.epoch !== key.epoch || attempt.key.attempt !== key.attempt) return;
    const failures = this.#failures.get(key.group) ?? 0;
    this.#failures.set(key.group, failures + 1);
    const pauseMs = Math.min(PAUSE_MAX_MS, PAUSE_MS * 2 ** failures);
    attempt.ended = { outcome, retryAtMonoMs: this.#context.monoMs + pauseMs };
  }

  /** Does what is due, on a leader; after the reconciler, so that a switch goes first. */
  update(): void {
    const { config, groups } = this.#context.state;
    if (config === null) return;
    let running = 0;
    for (const [id, { key, ended }] of this.#attempts) {
      const current = lookup(groups, id);
      const isCurrent = current?.outdated?.epoch === key.epoch && siteToUpdate(current) !== null;
      if (!isCurrent) this.#drop(id);
      else if (ended === null) running++;
    }
    if (this.#due?.config !== config) this.#due = { config, groups: new Set(config.groups) };
    for (const group of this.#due.groups) {
      const current = lookup(groups, group.id);
      if (current?.outdated === undefined) this.#due.groups.delete(group);
      else if (this.#advance(group, current, running)) running++;
    }
  }

  /** Does what the group needs next; true when that begins an attempt. */
  #advance(group: GroupConfig, current: GroupState, running: number): boolean {
    const site = siteToUpdate(current);
    const { outdated, plan, lastEpoch } = current;
    const duty = `group ${group.id}`;
    if (site === null || outdated === undefined || plan === null || this.#context.isProposed(duty))
      return false;
    if (outdated.epoch !== lastEpoch) {
      this.#context.propose(duty, { kind: "records_begin", group: group.id, epoch: epoch(lastEpoch + 1) });
      return false;
    }
    const ended = this.#attempts.get(group.id)?.ended;
    if (ended === null) return false;
    if (ended !== undefined) {
      const { outcome } = ended;
      // A failure is recorded once, however often it repeats.
      if (outcome.kind === "done" || outdated.problem === undefined || this.#isNews(current, outcome)) {
        this.#context.propose(duty, { kind: "records_finish", group: group.id, epoch: lastEpoch, outcome });
        return false;
      }
      if (this.#context.monoMs < ended.retryAtMonoMs) return false;
      // The attempt is made anyway, since the transfer may fail.
      this.#leadershipTransfer.yieldForRecords(current);
    }
    if (running >= CONCURRENT_UPDATES_MAX || serverLimitsOf(group).some(({ limit }) => running >= limit))
      return false;
    this.#run(group, current, planOf(plan, site, lastEpoch));
    return true;
  }

  /** Only a failure that needs an operator replaces the recorded one. */
  #isNews({ outdated }: GroupState, { code, retriable }: StepOutcome): boolean {
    return !retriable && code !== outdated?.problem?.code;
  }

  #run(whole: GroupConfig, { routed, outdated }: GroupState, plan: Plan): void {
    // Balancers are corrected between switches anyway. Commands and webhooks cannot refuse a late call.
    const group = { ...whole, route: whole.route.filter(isZoneRoute) };
    const key = { group: group.id, epoch: plan.epoch, step: "route", attempt: ++this.#count } as const;
    this.#attempts.set(group.id, { key, ended: null });
    const formerRecords = outdated?.former ?? [];
    const order = { key, plan, group, routed, formerRecords, deadlineMs: routeDeadlineMs(group) };
    this.#context.emit({ kind: "update_records", ...order });
  }

  #drop(group: string): void {
    const attempt = this.#attempts.get(group);
    if (attempt?.ended === null) this.#context.emit({ kind: "cancel", key: attempt.key });
    this.#attempts.delete(group);
    this.#failures.delete(group);
  }
}

/** The update in the form the drivers expect: a plan to the primary that has only the route step. */
function planOf(last: Plan, to: SiteId, at: Epoch): Plan {
  const steps = [
    {
      step: "route",
      status: "begun",
      attempt: 1,
      begunAtMs: null,
      finishedAtMs: null,
      by: null,
      outcome: null,
    },
  ] as const;
  const reason = "the configuration has changed the records";
  return { ...last, epoch: at, from: null, to, reason, evidence: [], status: "running", cursor: 0, steps };
}
