/** Chooses the first primary of a group, among the sites that placement.ts allows. */
import type { SiteId } from "../base/ids.js";
import type { Wanted } from "./approval.js";
import {
  isAllDown,
  type PolicyInput,
  verdictOn,
  whyExcluded,
  whyNotCandidate,
  whyNotUp,
  whyUnable,
} from "./candidates.js";
import { allDown, stay, switchTo } from "./decisions.js";
import { type Placement, placementOf } from "./placement.js";

export function firstGrant(input: PolicyInput): Wanted {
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
export function unplaced(
  input: PolicyInput,
  placement: Exclude<Placement, { readonly kind: "order" }>,
): Wanted {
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
