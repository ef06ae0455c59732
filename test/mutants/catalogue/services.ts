/**
 * Family X: services under the lease (docs/internals/protocol.md, V1 to V5). Each names the scenario that catches it.
 */
import { agent, type Edit, type Mutant, model, witness } from "../mutant.js";

const FENCED = "S1 FencedIsStopped";
const ONE = "S1 OneSiteRuns";
const NEEDLESS = "S11 NoNeedlessStop";
const RUN = "S11 ServicesRun";
const GRACE = "Math.max(0, (stopMs ?? 0) - this.#needMs)";
const QUIET = "isQuietFor(agent, leaseMs + stoppingMs)";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  return { id, what, from: "own", breaks, needs: "stopMs", scenario: { file: "sim/services", name }, edits };
}

export const SERVICES: readonly Mutant[] = [
  bug(
    "X1",
    "the agent releases before its services have stopped",
    FENCED,
    "a planned move waits",
    agent("agent", "isStopped({ services, database }) ? gate.released : NONE", "gate.released"),
  ),
  bug(
    "X2",
    "the fence waits no longer for services",
    FENCED,
    "a frozen agent",
    witness("leases/lease-grantor", "waitMs + stopWaitMs(stopMs, this.terms)", "waitMs"),
  ),
  bug(
    "X3",
    "a new leader waits no longer for services",
    FENCED,
    "a new leader",
    witness("leases/lease-grantor", "sinceMonoMs + waitMs", "sinceMonoMs + lease.waitMs"),
  ),
  bug(
    "X4",
    "the ticket forgets the longest `stop`",
    FENCED,
    "keeps the longest",
    model("agents/lease", "Math.max(a.stopMs ?? 0, b.stopMs ?? 0)", "b.stopMs ?? 0"),
  ),
  bug(
    "X5",
    "the wait for services ignores clock drift",
    FENCED,
    "slowest clock",
    model("agents/lease", "(stopMs * (1 + maxClockDrift)) / (1 - maxClockDrift)", "stopMs"),
  ),
  bug("X6", "there is no grace period", NEEDLESS, "a short lapse", agent("services", GRACE, "0")),
  bug(
    "X7",
    "the grace period ignores the time to stop",
    FENCED,
    "a frozen agent",
    agent("services", GRACE, "(stopMs ?? 0)"),
  ),
  bug(
    "X8",
    "an agent's restart stops the services",
    NEEDLESS,
    "restarts of the agent",
    agent("agent", "lookup(restored.deadlines ?? {}, id) ?? this.#monoMs", "this.#monoMs"),
  ),
  bug(
    "X9",
    "promises do not extend the deadline",
    NEEDLESS,
    "promises extend",
    agent(
      "gate",
      "onPromised(monoMs) {",
      "onPromised(monoMs) { if (this.#asking) this.#asking.isPromised = true;",
    ),
    agent(
      "gate",
      "lease.ask > 0 &&",
      "lease.ask > 0 && !(lease.isPromised && lease.ask !== this.renewed) &&",
    ),
    agent("gate", "this.#serve = reply.serve;", "this.#serve = reply.serve; this.renewed = reply.renewed;"),
  ),
  bug(
    "X10",
    "word that the epoch is over does not stop the services",
    "a planned move is quick",
    "a planned move waits",
    agent("services", "(isOver || ", "("),
  ),
  bug(
    "X11",
    "the fence ignores a failed stop",
    FENCED,
    "holds a failover",
    witness("leases/lease-grantor", "stuck !== undefined", "false"),
    witness("leases/lease-grantor", "unstopped.length > 0", "false"),
  ),
  bug(
    "X12",
    "a failed stop counts as stopped",
    FENCED,
    "rolls a planned move back",
    agent("services", 'text !== null ? "unknown"', 'text !== null && verb === "start" ? "unknown"'),
  ),
  bug(
    "X13",
    "only a promotion starts the services",
    RUN,
    "a reboot starts",
    agent("services", "(mayServe || ", "("),
  ),
  bug(
    "X14",
    "a deadline that was written too late goes unnoticed",
    RUN,
    "written too late",
    agent("services", "monoMs >= this.#replacedMonoMs", "false"),
  ),
  bug(
    "X15",
    "F6: a failsafe membership ends without waiting for `stop`",
    FENCED,
    "F6: a failsafe membership",
    witness(
      "leases/former-members",
      QUIET,
      "isQuietFor(agent, leaseMs + (membership.members === null ? stoppingMs : 0))",
    ),
  ),
  bug(
    "X16",
    "F9: an unknown failsafe membership ends without waiting for `stop`",
    FENCED,
    "F9: a failsafe membership",
    witness(
      "leases/former-members",
      QUIET,
      "isQuietFor(agent, leaseMs + (membership.members === null ? 0 : stoppingMs))",
    ),
  ),
  bug(
    "X17",
    "F9: the grace period after an earlier cluster's lease is ignored",
    ONE,
    "right one is cut off",
    witness("leases/former-members", "!isEarly && ", ""),
  ),
  bug(
    "X18",
    "F9: a failed stop at another site than the ticket's is ignored",
    ONE,
    "right one is stuck",
    witness("leases/former-members", ".some(saysRunning)", ".some(() => false)"),
  ),
  bug(
    "X19",
    "F6: a holder ends its failsafe membership while its services run",
    ONE,
    "a renamed group",
    witness("leases/former-members", "hasLeftovers(agent) === false", "true"),
  ),
  bug(
    "X20",
    "a resumed failover fails on the report of an earlier stop",
    "a failover ends",
    "holds a failover",
    witness("leases/lease-grantor", "plan.epoch > epoch + 1", "false"),
  ),
  bug(
    "X21",
    "services that were left alone outlast the gate's bypass",
    "S1 BypassEnds",
    "a restored disk has started",
    agent("services", "hasBypassEnded && this.isOpenEnded", "false"),
  ),
];
