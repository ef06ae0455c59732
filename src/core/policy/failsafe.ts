/** What the failsafe (model/failsafe.ts) keeps from happening, and what an operator can do about it. */
import type { SiteId } from "../base/ids.js";
import { failsafeOf, hasUnknownPanels, PRIMARY_SILENT, unaidedHolders } from "../model/failsafe.js";
import type { PolicyInput } from "./candidates.js";
import { names } from "./evidence-text.js";

function primaryOffCommand({ group }: PolicyInput, to: SiteId): string {
  return `\`pointsman switchover ${group.id} --to ${to} --primary-off\``;
}

/** Why the ticket cannot leave for `to`: only its silent holders could end `failsafe: always`. Null if it can. */
export function whyPrimaryMayServe(input: PolicyInput, to: SiteId): string | null {
  const { state, isSilent = () => state.notedCode === PRIMARY_SILENT } = input;
  const silent = state.ticket.site === to ? [] : unaidedHolders(state).filter(isSilent);
  if (silent.length === 0) return null;
  return `site ${state.ticket.site} may still be serving (\`failsafe: always\`), and nothing is heard from ${names(silent)}: if its hosts are really lost, make sure that they are powered off, then run ${primaryOffCommand(input, to)}`;
}

/** The former panels that a fence or a first ticket is waiting for, with the remedy; null: none. */
export function whyPanelsRun(input: PolicyInput, to: SiteId): string | null {
  const { state } = input;
  const remedy = `make sure that the silent hosts are powered off, then run ${primaryOffCommand(input, to)}`;
  if (hasUnknownPanels(state))
    return `agents must first confirm that they do not serve on the failsafe of an earlier cluster or a removed group. If this lasts, see \`pointsman agents\`: start those that are missing, and stop and start those left from an earlier cluster; or ${remedy}`;
  const { former } = failsafeOf(state);
  if (former.length === 0) return null;
  const members = [...new Set(former.flatMap((one) => one.members ?? []))];
  const how = former.some((one) => one.members?.length === 0)
    ? "(`failsafe: always`)"
    : `on the promise of ${names(members)}`;
  return `site ${state.ticket.site} may still be serving ${how}. If this lasts, ${remedy}`;
}
