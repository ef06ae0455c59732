/**
 * Mode `observe`: the group has no ticket, and nothing is done for it. The leader records which site serves, and policy
 * says what it would do if that site held the ticket.
 */
import type { SiteId } from "../base/ids.js";
import { leaseAt, leaseTerms } from "../model/agents/lease.js";
import { DATA_TARGET } from "../model/database/data.js";
import type { Decision, Wanted } from "./approval.js";
import type { PolicyInput } from "./candidates.js";
import type { PolicyCode } from "./codes.js";
import { stay } from "./decisions.js";
import { placementOf, type ServingSite, servingSites } from "./placement.js";

/** The site that has begun to serve instead of the recorded one; null: none has, or that is not clear yet. */
export function newServingSite(input: PolicyInput): ServingSite | null {
  const { observed } = input.state;
  if (observed === undefined) return null;
  const [only, ...others] = servingSites(input);
  return only === undefined || others.length > 0 || only.site === observed.site ? null : only;
}

/** The group and its partners as if they were automatic, and the sites that serve held their tickets. */
export function asIfEnabled(input: PolicyInput, site = presumedSite(input)): PolicyInput {
  const { config, group, partners } = input;
  const { failsafe: _, ...state } = input.state;
  const lease = leaseAt(leaseTerms(config.timings), group, site);
  return {
    ...input,
    group: { ...group, mode: "automatic" },
    state: {
      ...state,
      mode: "automatic",
      ticket: { ...state.ticket, status: "held", site, ...(lease && { lease }) },
    },
    // A standby's data is evaluated against a source, and there is none before the first ticket.
    verdicts: input.verdicts.map((one) => ({
      ...one,
      targets: one.targets.filter(({ target }) => !target.endsWith(`/${DATA_TARGET}`)),
    })),
    ...(partners && { partners: partners.map((one) => asIfEnabled(one, one.state.observed?.site ?? site)) }),
  };
}

/** `wanted`: what policy wants for `asIfEnabled(input)`. */
export function observing(input: PolicyInput, wanted: Wanted): Decision {
  const from = presumedSite(input);
  const unclear = whyServingUnclear(input);
  const say = (code: PolicyCode, message: string): Wanted =>
    stay(input, code, unclear === null ? message : `${message}; ${unclear}`);
  if (wanted.kind === "stay") {
    const { code, message, noteworthy } = wanted.standing;
    // Every start, and every witness that joins, leaves the verdict open for a moment.
    if (noteworthy && code !== "primary_unknown")
      return say(code as PolicyCode, `only observing; ${message}`);
    const isUp = code === "primary_up" || code === "failback_waits";
    return stay(input, "observing", `only observing; ${unclear ?? (isUp ? `site ${from} serves` : message)}`);
  }
  const { plan, to, reason } = wanted;
  if (plan !== "failover") return say("observing", `only observing; would have moved to ${to}: ${reason}`);
  const ifFit = input.group.data === undefined ? "" : " if its data is fit";
  const message = `would have failed over from ${from} to ${to}${ifFit}, but only observes: ${reason}`;
  return { ...say("would_fail_over", message), withheld: { from, to } };
}

/** Why the site that `asIfEnabled` takes for the primary may be the wrong one; null if the signs agree. */
export function whyServingUnclear(input: PolicyInput): string | null {
  const placement = input.heard === undefined ? null : placementOf(input);
  const assumed = `site ${presumedSite(input)} is assumed to serve`;
  if (placement?.kind === "unclear") return `${assumed}, but ${placement.message}`;
  return input.state.observed?.site == null ? `${assumed}, as nothing has shown which site does` : null;
}

/** Without any sign, it is the site that would become the first primary. */
function presumedSite(input: PolicyInput): SiteId {
  const [known] = [input, ...(input.partners ?? [])].flatMap(({ state }) => state.observed?.site ?? []);
  return known ?? (input.group.sites[0]?.site as SiteId);
}
