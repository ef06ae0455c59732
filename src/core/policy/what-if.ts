/** Predicts what policy would do if the primary, or the running plan, failed now. */
import type { SiteId } from "../base/ids.js";
import { agentsAt, agentTarget } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import { workingMode } from "../model/group.js";
import type { TargetVerdict } from "../model/observation.js";
import { failoverHoldDownLeftMs } from "./after-planned-move.js";
import {
  firstCandidate,
  type PolicyInput,
  unseenWithout,
  verdictOn,
  whyNotCandidate,
  whyNotUp,
  whyUnable,
} from "./candidates.js";
import type { PolicyCode } from "./codes.js";
import { wantedOf } from "./decide.js";
import { duration } from "./evidence-text.js";
import { budgetLeftMs, describeBudget, whyUngated } from "./limits.js";
import { otherSites } from "./site-order.js";
import { jointInput } from "./together.js";

/** What prevents a switch. `passes`: it goes away with time alone. */
export interface PolicyObstacle {
  readonly code: PolicyCode;
  readonly message: string;
  readonly passes: boolean;
}

interface Successor {
  readonly to: SiteId | null;
  readonly obstacle: PolicyObstacle | null;
  /** A preferred standby that may be stable by the time a failure is detected, and would then be chosen instead. */
  readonly next?: SiteId;
}

/**
 * The result of `decide` if `primary`, which holds the ticket, were down now and the group not on hold. `to`: the site
 * that would take over, at once or after the obstacle has passed. `unseen`: a target of that site that no majority
 * would see up if the witnesses at `primary` failed too. `noticedMs`: how long it may take to detect a failure.
 */
export function ifPrimaryFailed(
  input: PolicyInput,
  primary: SiteId,
  noticedMs: number,
): Successor & { readonly unseen?: TargetVerdict } {
  const found = successorOf(input, primary, noticedMs);
  const whole = input.partners === undefined ? input : jointInput(input);
  const unseen = found.to === null ? undefined : unseenWithout(whole, found.to, primary);
  return unseen === undefined ? found : { ...found, unseen };
}

function successorOf(
  { heard: _, waits: _waits, ...input }: PolicyInput,
  primary: SiteId,
  noticedMs: number,
): Successor {
  const { group, state, verdicts, partners } = input;
  const own: PolicyInput = {
    ...input,
    ...(partners === undefined ? {} : { partners: partners.map(({ heard: _, ...partner }) => partner) }),
    state: { ...state, mode: workingMode(group), proposal: null },
    verdicts: verdicts.map((one) => (one.site === primary ? { ...one, verdict: "down", targets: [] } : one)),
  };
  const wanted = wantedOf(own);
  const now = partners === undefined ? own : jointInput(own);
  const choiceAt = (nowMs: number) => firstCandidate({ ...now, nowMs }, otherSites(now, primary));
  if (wanted.kind === "switch") {
    const next = choiceAt(now.nowMs + noticedMs).site;
    const isSame = next === null || next === wanted.to || next === choiceAt(now.nowMs).site;
    return { to: wanted.to, obstacle: null, ...(isSame ? {} : { next }) };
  }
  const { code, message } = wanted.standing;
  if (code === "partner_moves" || code === "partner_blocks" || code === "primary_silent")
    return { to: null, obstacle: { code, message, passes: code === "partner_moves" } };
  const { site: to, passed } = choiceAt(Number.POSITIVE_INFINITY);
  const hindered = (code: PolicyCode, message: string, passes: boolean) => ({
    to,
    obstacle: { code, message, passes },
  });
  if (to === null) {
    const why = passed.join("; ") || "there is no other site";
    return hindered("no_candidate", why + remedyForSilence(own, primary), false);
  }
  const ungated = whyUngated(now);
  if (ungated !== null) return hindered("agents_missing", ungated, false);
  // This can last for a day, so it is not reported as something that passes.
  if (budgetLeftMs(now) > 0) return hindered("budget_spent", describeBudget(now), false);
  const leftMs = failoverHoldDownLeftMs(now);
  if (leftMs > 0)
    return hindered("hold_down", `the hold-down after the last switch ends in ${duration(leftMs)}`, true);
  return hindered("no_candidate", `site ${to} ${whyNotUp(now, to, group.stabilityMs)}`, true);
}

/** For standbys that lack only agents. A takeover or a restore can list one again whose host is long gone. */
function remedyForSilence(input: PolicyInput, primary: SiteId): string {
  const { group } = input;
  const agents = otherSites(input, primary).flatMap((site) => {
    const down = verdictOn(input, site).targets.filter((one) => one.required && one.verdict === "down");
    const silent = agentsAt(group, site).filter((agent) =>
      down.some((one) => one.target === targetKey(group.id, site, agentTarget(agent)) && !one.answer),
    );
    return silent.length === down.length ? silent : [];
  });
  if (agents.length === 0) return "";
  const [noun, them] = agents.length === 1 ? ["agent", "it"] : ["agents", "them"];
  return `; start ${noun} ${agents.join(", ")} or take ${them} out of the configuration`;
}

/** Whether policy would at once move the group and its partners elsewhere if their running plan to `to` failed. */
export function hasOtherCandidate(input: PolicyInput, to: SiteId): boolean {
  const suits = (site: SiteId, member: PolicyInput): boolean =>
    member.state.mode === "automatic" &&
    (whyNotCandidate(member, site, member.group.stabilityMs) ?? whyUnable(member, site)) === null;
  return otherSites(input, to).some((site) =>
    [input, ...(input.partners ?? [])].every((one) => suits(site, one)),
  );
}
