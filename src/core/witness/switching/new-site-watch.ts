/** What the leader itself knows about the site that a plan moves to (plan/new-site.ts). */
import type { Epoch } from "../../base/ids.js";
import type { Detector } from "../../health/health.js";
import { agentsAt, agentTarget, needsOneAgent } from "../../model/agents/lease.js";
import { majority, type TargetKey, targetKey } from "../../model/config.js";
import type { Plan } from "../../model/state.js";
import type { NewSiteCheck } from "../../plan/plan.js";
import { hasOtherCandidate, type PolicyInput, whyFenceWaits, whyUnfit } from "../../policy/policy.js";
import type { LeaseGrantor } from "../leases/lease-grantor.js";
import type { WitnessContext } from "../witness-context.js";

/** How long a complete set of answers counts as fresh. Unit: ms. */
const FRESH_MS = 1000;
/**
 * Maximum wait for the answers, on top of the longest probe timeout or report interval. A check may fail at this
 * witness alone, so the majority gets time to settle it. Unit: ms.
 */
const TIMEOUT_MS = { agents: 5000, checks: 30_000 };

interface Question {
  readonly epoch: Epoch;
  readonly askedAtMonoMs: number;
  /** The same on the clock of the agents' reports. */
  readonly askedAtAwakeMs: number;
  /** When it was last found to be still open, or was answered. */
  checkedAtMonoMs: number;
  isAnswered: boolean;
}

type Context = Pick<WitnessContext, "state" | "monoMs" | "awakeMs">;

export class NewSiteWatch {
  readonly #context: Context;
  readonly #detector: Pick<Detector, "confirmUp">;
  readonly #grantor: Pick<LeaseGrantor, "contactOf" | "terms">;
  /** The latest one of each group. */
  readonly #questions = new Map<string, Question>();

  constructor(
    context: Context,
    detector: Pick<Detector, "confirmUp">,
    grantor: Pick<LeaseGrantor, "contactOf" | "terms">,
  ) {
    this.#context = context;
    this.#detector = detector;
    this.#grantor = grantor;
  }

  evaluate(input: PolicyInput, plan: Plan): NewSiteCheck {
    return {
      ask: () => this.#ask(input, plan),
      isSilent: (target) => this.#isSilent(input, target),
      hasOtherCandidate: () => hasOtherCandidate(input, plan.to),
      isOldSiteFit: () =>
        [input, ...(input.partners ?? [])].every(
          (one) => plan.from !== null && whyUnfit(one, plan.from) === null,
        ),
      whyFenceWaits: () => {
        const movers = [input, ...(input.partners ?? [])].filter(
          ({ state }) => state.ticket.site !== plan.to,
        );
        return whyFenceWaits({ ...input, merged: movers });
      },
    };
  }

  #ask({ group }: PolicyInput, plan: Plan): ReturnType<NewSiteCheck["ask"]> {
    const { monoMs } = this.#context;
    const question = this.#questionFor(plan);
    if (question.isAnswered) return { missing: [], isOverdue: false };
    const { askedAtMonoMs } = question;
    const checks =
      group.sites.find(({ site }) => site === plan.to)?.targets.filter((one) => one.required) ?? [];
    const unconfirmed = checks.filter(
      ({ id }) => !this.#detector.confirmUp(targetKey(group.id, plan.to, id), askedAtMonoMs, monoMs),
    );
    const agents = agentsAt(group, plan.to);
    const silent = agents.filter((agent) => !this.#hasReported(agent, plan, question));
    const isEnough = needsOneAgent(group, plan.to) && silent.length < agents.length;
    const missing = [...unconfirmed.map(({ id }) => id), ...(isEnough ? [] : silent.map(agentTarget))];
    question.isAnswered = missing.length === 0;
    question.checkedAtMonoMs = monoMs;
    const slowestMs = Math.max(this.#grantor.terms.renewEveryMs, ...checks.map(({ timeoutMs }) => timeoutMs));
    const waitMs = TIMEOUT_MS[missing.length > unconfirmed.length ? "agents" : "checks"];
    return { missing, isOverdue: monoMs - askedAtMonoMs > waitMs + slowestMs };
  }

  /** Asks again after a long drain, a pause, or a loss of leadership. */
  #questionFor({ group, epoch }: Plan): Question {
    const { monoMs, awakeMs } = this.#context;
    const last = this.#questions.get(group);
    if (last?.epoch === epoch && monoMs - last.checkedAtMonoMs <= FRESH_MS) return last;
    const times = { askedAtMonoMs: monoMs, askedAtAwakeMs: awakeMs, checkedAtMonoMs: monoMs };
    const question = { epoch, ...times, isAnswered: false };
    this.#questions.set(group, question);
    return question;
  }

  /** Only a report sent after the decision can name its epoch. */
  #hasReported(agent: string, { group, epoch }: Plan, { askedAtAwakeMs }: Question): boolean {
    const contact = this.#grantor.contactOf(agent);
    const claim = contact?.report.groups.find((one) => one.group === group);
    if (contact === undefined || claim === undefined) return false;
    const isRecent = contact.arrivedAtMonoMs >= askedAtAwakeMs - this.#grantor.terms.renewEveryMs;
    return isRecent && claim.seen >= epoch && claim.trouble === null;
  }

  #isSilent({ config }: PolicyInput, target: TargetKey): boolean {
    const silent = Object.values(this.#context.state.witnesses).filter(
      ({ stale, abstaining, observations }) => {
        const seen = observations[target];
        return !stale && !abstaining && seen?.opinion === "down" && seen.evidence.kind === "ambiguous";
      },
    );
    return silent.length >= majority(config);
  }
}
