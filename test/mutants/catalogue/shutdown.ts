/** Family SH: a host's orderly shutdown. Each names the scenario that catches it. */
import { agent, type Edit, type Mutant, plan, policy, stateMachine, witness } from "../mutant.js";

const FIRST = "S6 ShutdownMovesFirst";
const ENDS = "S6 ShutdownEnds";

const BUGS: readonly (readonly [what: string, breaks: string, scenario: string, edit: Edit])[] = [
  [
    "a shutdown does not wait for a slow move",
    FIRST,
    "beyond its limit",
    agent("shutdown", "groups.some(({ isMoving }) => isMoving)", "false"),
  ],
  [
    "a shutdown waits for a move without a limit",
    ENDS,
    "beyond its limit",
    agent("shutdown", "monoMs + SHUTDOWN_WAIT_MS", "Number.POSITIVE_INFINITY"),
  ],
  [
    "a shutdown move waits for stability",
    FIRST,
    "reboot in turn",
    policy("candidates", "stabilityMs: 0", "stabilityMs: input.group.stabilityMs"),
  ],
  [
    "a shutdown move starts a hold-down",
    FIRST,
    "reboot in turn",
    stateMachine("apply-plan", "plan.from !== null && !plan.isForShutdown", "plan.from !== null"),
  ],
  [
    "a shutdown move ignores the budget",
    FIRST,
    "a spent budget",
    policy("before-shutdown", "budgetLeftMs(member) === 0", "true"),
  ],
  [
    "a shutdown under a hold pages somebody",
    FIRST,
    "a hold prevents",
    policy("before-shutdown", 'member.state.mode === "automatic"', "true"),
  ],
  [
    "a site that is shutting down is chosen",
    FIRST,
    "is not chosen",
    policy("candidates", 'return "is shutting down";', ";"),
  ],
  [
    "a failed shutdown move is rolled back",
    FIRST,
    "followed by a failover",
    plan("plan", "isForShutdown && isRollback", "false"),
  ],
  [
    "a synchronous primary waits for a standby that shuts down",
    FIRST,
    "stops waiting for its standby",
    agent("database/synced-sites", "isStrict && !hasOther ? [] : shuttingDown", "[]"),
  ],
  [
    "`strict` drops its last standby for a shutdown",
    FIRST,
    "the last standby stays synced",
    agent("database/synced-sites", "isStrict && !hasOther ? [] : shuttingDown", "shuttingDown"),
  ],
  [
    "services start again after a shutdown has stopped them",
    "S1 StoppedForGood",
    "does not wait out the grace period",
    agent("agent", "isProceeding ? null : gate.leaseEnd(monoMs)", "gate.leaseEnd(monoMs)"),
  ],
  [
    "a late report of a shutdown ends the grace period of a later process",
    "S1 FencedIsStopped",
    "those of a later process",
    witness("leases/lease-grantor", "heardIndex >= (this.#ownIndex ?? Number.POSITIVE_INFINITY)", "true"),
  ],
  [
    "a late report of a shutdown counts although a later process has been heard",
    "S1 FencedIsStopped",
    "has heard a later process",
    witness("leases/lease-grantor", "[...(record?.seqs.keys() ?? [])].at(-1) === incarnation", "true"),
  ],
  [
    "after a cancelled shutdown, the successor starts services on promises",
    "S1 FencedIsStopped",
    "a cancelled shutdown",
    agent("agent", "{ isConfirmed: false }", "{}"),
  ],
];

export const SHUTDOWN: readonly Mutant[] = BUGS.map(([what, breaks, name, edit], at) => ({
  id: `SH${at + 1}`,
  what,
  from: "own",
  breaks,
  needs: "shutdown",
  edits: [edit],
  scenario: { file: "sim/shutdown", name },
}));
