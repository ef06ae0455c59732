/** Family PA: when a group waits for its primary, and when it stops waiting. */
import { agent, type Edit, health, type Mutant, model, plan, policy, witness } from "../mutant.js";

const NEEDLESS = "S5 NoNeedlessFailover";
const OVERDUE = "S4 NoOverdueFailover";

function bug(id: string, what: string, breaks: string, name: string, ...edits: Edit[]): Mutant {
  return { id, what, from: "own", breaks, scenario: { file: "sim/patience", name }, edits };
}

const waits = (find: string, replace: string): Edit => witness("views/failover-waits", find, replace);
const changes = (find: string, replace: string): Edit => witness("views/service-changes", find, replace);

export const PATIENCE: readonly Mutant[] = [
  bug(
    "PA1",
    "policy ignores a restart",
    NEEDLESS,
    "service: deployment",
    policy("decide", "wait !== undefined", "false"),
  ),
  bug(
    "PA2",
    "no witness asks the primary's agent to look",
    NEEDLESS,
    "service: deployment",
    witness("views/observer", "this.#prompts.onProbed(target, result);", ""),
  ),
  bug(
    "PA3",
    "a restart is waited for without a limit",
    OVERDUE,
    "endless restart",
    waits("site) >= RESTART_WAIT_MS", "site) < 0"),
  ),
  bug(
    "PA4",
    "a check that passes for a moment renews the wait",
    OVERDUE,
    "lying agent",
    waits("RECOVERED_MS = 10_000", "RECOVERED_MS = 0"),
  ),
  bug(
    "PA5",
    "a stop is waited for like a restart",
    OVERDUE,
    "service: stop",
    changes('change.state === "stopped"', "false"),
  ),
  bug(
    "PA6",
    "the restart of a silent agent is still waited for",
    OVERDUE,
    "lost agent",
    changes("!this.#isCurrent(heard) || ", ""),
  ),
  bug("PA7", "a restart pages", NEEDLESS, "endless restart", waits("forMs < RESTART_WAIT_MS", "false")),
  bug(
    "PA8",
    "a crash waits for `confirm`",
    OVERDUE,
    "service: crash",
    health("agent-watch", 'claim?.service?.state === "crashed"', "false"),
  ),
  bug(
    "PA9",
    "a crash skips `confirm` although the move can lose writes",
    "S5 CrashIsConfirmed",
    "writes: crash",
    health("agent-watch", " || canLoseWrites(config, group.id)", ""),
  ),
  bug(
    "PA10",
    "a late answer counts as silence",
    NEEDLESS,
    "slow site",
    model("config", "lateMs ?? timeoutMs", "timeoutMs"),
  ),
  bug(
    "PA11",
    "a blip moves a group that can lose writes",
    NEEDLESS,
    "writes: blip",
    waits("silentMs > 0 &&", "false &&"),
  ),
  bug(
    "PA12",
    "a group that loses nothing waits for a silent primary too",
    OVERDUE,
    "service: lost site",
    model("agents/service-change", "data?.lossBytes == null ? 0 : (data.waitMs", "false ? 0 : (data?.waitMs"),
  ),
  bug(
    "PA13",
    "an old site that is back in time is left anyway",
    NEEDLESS,
    "writes: late return",
    plan("regain", "!isBack || input.isPartnerPending", "true"),
  ),
  bug(
    "PA15",
    "an old site regains the ticket again and again",
    "Stuck",
    "once in a hold-down",
    plan("regain", "!movesOf(state).some(isRecent)", "true"),
  ),
  bug(
    "PA14",
    "the fence ends before a returning site's checks can pass",
    NEEDLESS,
    "writes: late return",
    plan("regain", "return isEarly &&", "return false &&"),
  ),
  bug(
    "PA16",
    "the agent starts a database that systemd is restarting",
    NEEDLESS,
    "leaves a database to systemd",
    agent("database/downtime", "return isRestarting === true", "return false"),
  ),
  bug(
    "PA17",
    "only the leader remembers when the checks first failed",
    OVERDUE,
    "elected between two restarts",
    witness("views/observer", "this.waits.onTick();", ""),
  ),
  bug(
    "PA18",
    "a partner's restart hides a crash",
    OVERDUE,
    "partner's restart",
    waits("this.changes.hasCrashed(one, site)", "false"),
  ),
];
