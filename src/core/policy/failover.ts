/** Policy for a group that moves alone: follow the primary's verdict, and recover from a failed switch. */

import type { SiteId } from "../base/ids.js";
import { targetKey } from "../model/config.js";
import { DATA_TARGET, isSourceInDoubt, isSourceUnwatched } from "../model/database/data.js";
import { forceCommand } from "../model/database/text.js";
import { isLastPlanFailed } from "../model/group.js";
import { planName } from "../model/plan-text.js";
import { failoverHoldDownLeftMs, lastMoveAtMs, mayBeRecovering } from "./after-planned-move.js";
import type { Wanted } from "./approval.js";
import {
  firstCandidate,
  isAllDown,
  isHeardSince,
  type PolicyInput,
  shutdownOfSite,
  verdictOn,
  whyExcluded,
  whyNotCandidate,
  whyNotUp,
  whyUnable,
  whyUnfit,
  whyUnrepaired,
  withoutStability,
} from "./candidates.js";
import { allDown, stay, switchTo } from "./decisions.js";
import { duration, siteBecause, siteFailure } from "./evidence-text.js";
import { budgetLeftMs, describeBudget, whyUngated } from "./limits.js";
import { type Placement, placementOf } from "./placement.js";
import { primaryUp } from "./planned-moves.js";
import { otherSites } from "./site-order.js";

/** What policy wants for a group without partners. */
export function decideAlone(input: PolicyInput): Wanted {
  const wanted = decideByVerdict(input);
  if (wanted.kind === "stay") return wanted;
  const why = wanted.from === null ? null : whyUngated(input);
  if (why !== null) return stay(input, "agents_missing", why);
  const { site } = input.state.ticket;
  if (
    wanted.plan !== "failover" ||
    site === null ||
    site === wanted.to ||
    isHeardSince(input, wanted.to, site)
  )
    return wanted;
  const doubt = `site ${site} is down, and site ${wanted.to} has not answered a majority since that began; one cause may have hit both`;
  return stay(input, "failover_waits", doubt);
}

function decideByVerdict(input: PolicyInput): Wanted {
  const { ticket } = input.state;
  if (isLastPlanFailed(input.state) || ticket.status === "revoked") return settle(input);
  if (ticket.site === null) return firstGrant(input);
  const verdict = verdictOn(input, ticket.site);
  if (verdict.verdict === "up") return primaryUp(input, ticket.site);
  if (verdict.verdict === "down") return primaryDown(input, ticket.site);
  // Neither a new check nor a new agent counts, and all are new in a group that has come back.
  const ungated = whyUngated(input);
  return stay(
    input,
    "primary_unknown",
    `site ${ticket.site} is primary, and no majority agrees on whether it is up or down (${siteBecause(verdict)}); nothing moves until one does${ungated === null ? "" : `; ${ungated}`}`,
  );
}

/** A database cannot catch up with a primary that is down, so waiting may never help. */
function howToForce(input: PolicyInput, primary: SiteId): string {
  const isOnlyUnfit = (site: SiteId): boolean =>
    verdictOn(input, site).verdict === "up" && whyUnfit(input, site) !== null;
  const site = input.group.data === undefined ? undefined : otherSites(input, primary).find(isOnlyUnfit);
  const choice = isSourceUnwatched(input.state)
    ? `if ${site} has the newer data or you accept the loss, run`
    : "accept the loss of data with";
  return site === undefined
    ? ""
    : `; bring ${primary} back, or ${choice} \`pointsman switchover ${input.group.id} --to ${site} --primary-down --despite-checks\``;
}

/** A site that is not stable yet is named too: the page is sent only once, and `--wait` waits for that. */
function howToMoveNow(input: PolicyInput, primary: SiteId): string {
  const { site } = firstCandidate(withoutStability(input), otherSites(input, primary));
  return site === null
    ? ""
    : `; to move sooner, run \`pointsman switchover ${input.group.id} --to ${site} --primary-down --wait\``;
}

function primaryDown(input: PolicyInput, primary: SiteId): Wanted {
  if (isAllDown(input)) return allDown(input);
  const down = `site ${primary} is down`;
  const leftMs = failoverHoldDownLeftMs(input);
  if (leftMs > 0) {
    return stay(
      input,
      "hold_down",
      `${down}, but the last switch was ${duration(input.nowMs - lastMoveAtMs(input))} ago, and the hold-down ends in ${duration(leftMs)}${howToMoveNow(input, primary)}`,
    );
  }
  if (budgetLeftMs(input) > 0) return stay(input, "budget_spent", `${down}, but ${describeBudget(input)}`);
  const { site, passed } = firstCandidate(input, otherSites(input, primary));
  if (site === null)
    return stay(
      input,
      "no_candidate",
      `${down}, and no site can take over: ${passed.join("; ") || "there is no other"}${howToForce(input, primary)}`,
    );
  if (mayBeRecovering(input, primary))
    return stay(
      input,
      "failover_waits",
      `${down}, but it has just been promoted, and its checks may be about to pass`,
    );
  const cause = `site ${primary} ${siteFailure(verdictOn(input, primary))}`;
  return switchTo(input, "failover", site, [cause, ...passed].join("; "));
}

/** The ticket's site is normally tried again, but not if its database became unfit before it could take over. */
function backToSource(input: PolicyInput, failed: string): Wanted | null {
  const { group, state } = input;
  const [holder, { source, plan }] = [state.ticket.site, state];
  if (holder === null || source === undefined || source.site === holder) return null;
  if (plan?.acceptsLoss === true || isSourceInDoubt(state) || state.failedSites.includes(holder)) return null;
  const key = targetKey(group.id, holder, DATA_TARGET);
  const data = verdictOn(input, holder).targets.find(({ target }) => target.includes(key));
  if (data?.verdict === "unknown") return stayWithData(input, failed, source.site);
  if (data?.verdict !== "down") return null;
  const unfit = `${failed}, and site ${holder} is not fit to take over (${data.answer ?? DATA_TARGET})`;
  const others = otherSites(input, holder).filter((site) => site !== source.site);
  const { site, passed } = firstCandidate(input, [source.site, ...others]);
  if (site !== null) return switchTo(input, "failover", site, `${unfit}; site ${site} is up and stable`);
  // An asynchronous standby also counts as unfit once it has been promoted, and may still be the best choice.
  if (!source.synced.includes(holder)) return null;
  const remedy = `bring ${source.site} back, or accept the loss of data with ${forceCommand(group.id, holder)}`;
  return stay(input, "no_candidate", [unfit, ...passed, remedy].join("; "));
}

/**
 * A set continues where its other members serve, but the data there may be of unknown fitness until the source is
 * writable again. A member that holds its ticket at the source therefore continues there, as it would alone.
 */
function stayWithData(input: PolicyInput, failed: string, source: SiteId): Wanted | null {
  const { group, merged, state } = input;
  const own = merged?.find((one) => one.group.id === group.id)?.state.ticket;
  if (own?.status !== "held" || own.site !== source) return null;
  if (whyNotCandidate(input, source, group.stabilityMs) !== null) return null;
  const doubt = `the data of ${group.id} at site ${state.ticket.site} is not known to be fit`;
  return switchTo(input, "failover", source, `${failed}, and ${doubt}; site ${source} is up and stable`);
}

/** The last plan failed permanently and left the ticket where it was: continue with the best candidate. */
function settle(input: PolicyInput): Wanted {
  const { plan, ticket } = input.state;
  if (isAllDown(input)) return allDown(input);
  const failed = `the ${plan === null ? "last switch" : `${planName(plan.kind)} to ${plan.to}`} failed`;
  const back = backToSource(input, failed);
  if (back !== null) return back;
  const isBroken = ticket.site !== null && whyUnrepaired(input, ticket.site) !== null;
  const holder = ticket.status === "held" && !isBroken ? ticket.site : null;
  if (holder !== null && !input.state.failedSites.includes(holder)) {
    const verdict = verdictOn(input, holder);
    const held = `${failed}, and site ${holder} is still primary`;
    if (verdict.verdict === "up" && shutdownOfSite(input, holder) !== undefined)
      return stay(input, "failover_waits", `${held}; it is shutting down, and is replaced once it is down`);
    if (verdict.verdict === "up") return switchTo(input, "failover", holder, `${held} and is up`);
    if (verdict.verdict === "unknown") {
      const why = `${held}; no majority agrees on whether it is up or down (${siteBecause(verdict)}), and nothing moves until one does`;
      return stay(input, "primary_unknown", why);
    }
  }
  const placement = ticket.site === null ? placementOf(input) : null;
  if (placement !== null && placement.kind !== "order") return unplaced(input, placement);
  // The last holder comes first, even if its ticket was revoked: it still serves, or has the newest data.
  const order = placement?.sites ?? [
    ...(ticket.site === null ? [] : [ticket.site]),
    ...otherSites(input, ticket.site),
  ];
  const { site, passed } = firstCandidate(input, order);
  if (site === null) {
    const source = input.state.source?.site;
    const isLost = source !== undefined && verdictOn(input, source).verdict === "down";
    const remedy = isLost ? howToForce(input, source) : "";
    return stay(input, "no_candidate", `${failed}, and no site can take over: ${passed.join("; ")}${remedy}`);
  }
  const kind = ticket.site === null ? "initial" : "failover";
  return switchTo(input, kind, site, [failed, ...passed, `site ${site} is up and stable`].join("; "));
}

/** Chooses the first primary of a group, among the sites that placement.ts allows. */
function firstGrant(input: PolicyInput): Wanted {
  if (isAllDown(input)) return allDown(input);
  const placement = placementOf(input);
  if (placement.kind !== "order") return unplaced(input, placement);
  const passed: string[] = [...placement.because];
  for (const [at, site] of placement.sites.entries()) {
    const why = whyNotCandidate(input, site, input.group.stabilityMs);
    const unable = whyUnable(input, site);
    const isAble = (other: SiteId): boolean =>
      (whyNotCandidate(input, other, 0) ?? whyUnable(input, other)) === null;
    if (why === null && unable !== null && placement.sites.slice(at + 1).some(isAble)) {
      passed.push(`site ${site} ${unable}`);
      continue;
    }
    if (why === null) {
      const reason = ["there was no primary yet", ...passed, `site ${site} is up and stable`].join("; ");
      return switchTo(input, "initial", site, reason);
    }
    const { verdict } = verdictOn(input, site);
    if (verdict !== "down" && whyExcluded(input, site) === null) {
      const waits = `there is no primary yet; waiting for site ${site}, which ${why}`;
      if (whyNotUp(input, site, input.group.stabilityMs) === null) {
        const remedy = `\`pointsman switchover ${input.group.id} --to ${site} --despite-checks\` makes it primary anyway`;
        return stay(input, "initial_unfit", `${waits}; ${remedy}`);
      }
      return stay(input, verdict === "up" ? "initial_waits" : "initial_unknown", waits);
    }
    passed.push(`site ${site} ${why}`);
  }
  return stay(
    input,
    "no_candidate",
    `there is no primary yet, and no site can take over: ${passed.join("; ")}`,
  );
}

/** No site holds the ticket, and it is unclear which one serves. */
function unplaced(input: PolicyInput, placement: Exclude<Placement, { readonly kind: "order" }>): Wanted {
  if (placement.kind === "waits")
    return stay(input, "initial_waits", `there is no primary yet; ${placement.message}`);
  if (input.group.data !== undefined) {
    const choice = `\`pointsman switchover ${input.group.id} --to SITE --despite-checks\``;
    return stay(
      input,
      "data_unclear",
      `there is no primary yet; ${placement.message}. Correct that, or name the site that has your data: ${choice}`,
    );
  }
  const remedy = `${placement.kind === "unknown" ? "if that persists, " : ""}check which site serves, and name it: \`pointsman switchover ${input.group.id} --to SITE\``;
  const code = placement.kind === "unknown" ? "initial_unknown" : "initial_unclear";
  return stay(input, code, `there is no primary yet; ${placement.message}; ${remedy}`);
}
