/**
 * Which site becomes the first primary. A site that already serves keeps serving: the one that the group's names point
 * to, whose agent found the group's address on its host, or that passes a primary-only check (`passesAt`). If two sites
 * appear to serve, an operator chooses. If none does, the highest-priority site that is up wins.
 * In a group with `data`, only the databases decide.
 */
import type { SiteId } from "../base/ids.js";
import { agentTarget } from "../model/agents/lease.js";
import { targetKey } from "../model/config.js";
import { DATA_TARGET } from "../model/database/data.js";
import type { Discovery, Opinion, ServingSign } from "../model/observation.js";
import { type HeardView, type PolicyInput, verdictOn } from "./candidates.js";
import { siteBecause, targetsBecause } from "./evidence-text.js";

export type Placement =
  /** The sites that may be the first primary, in order of preference, and the reasons for leaving out others. */
  | {
      readonly kind: "order";
      readonly sites: readonly SiteId[];
      readonly because: readonly string[];
      /** The only listed site already serves. */
      readonly isServing?: true;
    }
  /** The names have not been looked up yet. */
  | { readonly kind: "waits"; readonly message: string }
  /** A check that identifies the primary has no result yet, or cannot run. */
  | { readonly kind: "unknown"; readonly message: string }
  | { readonly kind: "unclear"; readonly message: string };

/** The placement of a group that has never had a primary. */
export function placementOf(input: PolicyInput): Placement {
  const { group, heard } = input;
  const all = group.sites.map(({ site }) => site);
  if (group.data !== undefined) return placementOfData(input, all);
  if (heard === undefined) return { kind: "order", sites: all, because: [] };
  const recent = recentViews(input);
  const looks = recentDiscoveries(input);
  const found = looks.filter(({ problem }) => problem === "");
  if (found.length === 0) {
    const [first] = looks;
    const haveAllDiscovered = recent.every((view) => view.looks.some((look) => look.group === group.id));
    // One witness may lack the key, while another found a record that matches no site.
    const problems = [...new Set(looks.map(({ problem }) => problem))].join("; ");
    const who = heard.some(({ isMissing }) => isMissing) ? "this witness cannot" : "no witness can";
    if (first !== undefined && haveAllDiscovered)
      return { kind: "unclear", message: `${who} find out which site serves: ${problems}` };
    const soFar = first === undefined ? "" : `; one of them cannot: ${first.problem}`;
    return { kind: "waits", message: `the witnesses are looking up where its names point${soFar}` };
  }
  const signs = all.flatMap((site) => signsAt(input, site).map((text) => ({ site, text })));
  const last = input.state.observed?.site ?? null;
  if (signs.length === 0 && last !== null) signs.push({ site: last, text: "it was the last one seen to" });
  const serving = all.filter((site) => signs.some((one) => one.site === site));
  const because = signs.map(({ site, text }) => `site ${site} serves already: ${text}`);
  const [only, ...others] = serving;
  if (others.length > 0) return { kind: "unclear", message: `${because.join("; ")}` };
  // An undecided check may pass a moment later, at a site where nobody expects the primary.
  const open = all.flatMap((site) =>
    isGone(input, site)
      ? []
      : checksOfPrimary(input, site, "unknown").map(
          ({ id, seen }) => `check ${id} does not yet show whether site ${site} serves (${seen})`,
        ),
  );
  if (open.length > 0) return { kind: "unknown", message: [...because, ...open].join("; ") };
  if (only === undefined) return { kind: "order", sites: all, because };
  if (!isGone(input, only)) return { kind: "order", sites: serving, because, isServing: true };
  const gone = `site ${only}, where it served, is down (${siteBecause(verdictOn(input, only))})`;
  // It may only be cut off, and the agents of an observed group do not stop it.
  if (input.state.observed !== undefined && group.fence.kind !== "none")
    return { kind: "unknown", message: `${gone}, and cannot be fenced before it has been primary` };
  return { kind: "order", sites: all.filter((site) => site !== only), because: [gone] };
}

export interface ServingSite {
  readonly site: SiteId;
  readonly signs: string;
}

/** The sites that show signs of serving. Signs outlast a site, so one that is gone counts only if no other has any. */
export function servingSites(input: PolicyInput): readonly ServingSite[] {
  const all = input.group.sites.map(({ site }) => site);
  if (input.group.data !== undefined) {
    const placement = placementOfData(input, all);
    if (placement.kind !== "order") return [];
    return placement.sites.map((site) => ({ site, signs: placement.because.join() }));
  }
  const shown = all
    .map((site) => ({ site, signs: signsAt(input, site).join(", ") }))
    .filter(({ signs }) => signs !== "");
  return shown.length > 1 ? shown.filter(({ site }) => !isGone(input, site)) : shown;
}

function signsAt(input: PolicyInput, site: SiteId): readonly string[] {
  const areOnlyServices = (signs: readonly ServingSign[]): boolean =>
    signs.every(({ services }) => services === "only");
  const own = allSignsAt(input, site);
  // Services may run at a standby too. Where the clients are sent then counts for more, if the services run there.
  const isOutweighed =
    areOnlyServices(own) &&
    input.group.sites.some((other) => {
      const signs = allSignsAt(input, other.site);
      return signs.some(({ services }) => services !== undefined) && !areOnlyServices(signs);
    });
  return isOutweighed ? [] : [...new Set(own.map(({ text }) => text))];
}

function allSignsAt(input: PolicyInput, site: SiteId): readonly ServingSign[] {
  return [
    ...recentDiscoveries(input).flatMap(({ signs }) => signs.filter((sign) => sign.site === site)),
    ...checksOfPrimary(input, site, "up").map(({ id }) => ({ site, text: `check ${id} passes there` })),
  ];
}

/** The names may have changed since a lost witness last read them, or just before the group was enabled. */
function recentViews({ heard = [], config, group, state }: PolicyInput): readonly HeardView[] {
  const oldest = state.observed === undefined || group.mode === "observe" ? 0 : config.version;
  return heard
    .filter(({ ageMs }) => ageMs < config.timings.viewTimeoutMs)
    .map((view) => ((view.configVersion ?? oldest) < oldest ? { ...view, looks: [] } : view));
}

function recentDiscoveries(input: PolicyInput): readonly Discovery[] {
  return recentViews(input).flatMap(({ looks }) => looks.filter(({ group }) => group === input.group.id));
}

function placementOfData(input: PolicyInput, all: readonly SiteId[]): Placement {
  const verdicts = all.map((site) =>
    verdictOn(input, site).targets.find(({ target }) =>
      target.includes(targetKey(input.group.id, site, DATA_TARGET)),
    ),
  );
  const sites = all.filter((_, at) => verdicts[at]?.verdict === "up");
  if (sites.length === 1)
    return {
      kind: "order",
      sites,
      because: [`only the database at ${sites[0]} is writable`],
      isServing: true,
    };
  if (verdicts.every((one) => one?.verdict === "down"))
    return { kind: "unclear", message: `exactly one database must be writable, but ${verdicts[0]?.answer}` };
  // A site whose database is still empty fails its checks, but its agent will report that.
  const down = all.find((site) =>
    verdictOn(input, site).targets.some(
      ({ target, verdict }) => verdict === "down" && target.includes(`/${agentTarget("")}`),
    ),
  );
  const message = "not every site's agent has reported its database";
  return down === undefined
    ? { kind: "waits", message }
    : {
        kind: "unknown",
        message: `${message}, and site ${down} is down (${siteBecause(verdictOn(input, down))})`,
      };
}

/** A site where everything is down serves nobody, whatever the names say. */
function isGone(input: PolicyInput, site: SiteId): boolean {
  return verdictOn(input, site).targets.every(({ required, verdict }) => !required || verdict === "down");
}

/** The site's primary-only checks that have the verdict `opinion`. `seen`: each witness's opinion. */
function checksOfPrimary(
  input: PolicyInput,
  site: SiteId,
  opinion: Opinion,
): readonly { readonly id: string; readonly seen: string }[] {
  const at = input.group.sites.find((one) => one.site === site);
  const { targets } = verdictOn(input, site);
  return (at?.targets ?? []).flatMap(({ id, passesAt }) => {
    const key = targetKey(input.group.id, site, id);
    const found = targets.find(({ target }) => target === key);
    return passesAt === "primary" && found?.verdict === opinion
      ? [{ id, seen: targetsBecause([found]) }]
      : [];
  });
}
