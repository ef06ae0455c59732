/** The leader's part in `compared`: it writes to the log what rejoins have found, once for each finding. */
import type { DataWatch } from "../../health/health.js";
import { lookup } from "../../model/group.js";
import { logVersionOf } from "../../model/log-version.js";
import { isUntold, replacedIn, SET_ASIDE_VERSION } from "../../model/set-aside.js";
import type { WitnessContext } from "../witness-context.js";

export function proposeCompared(
  context: Pick<WitnessContext, "state" | "propose" | "isProposed">,
  data: Pick<DataWatch, "groups" | "currentFactsAt">,
): void {
  if (logVersionOf(context.state) < SET_ASIDE_VERSION) return;
  for (const group of data.groups) {
    const current = lookup(context.state.groups, group.id);
    const key = `compared ${group.id}`;
    if (current?.source === undefined || context.isProposed(key)) continue;
    const { source } = current;
    for (const { site } of group.sites) {
      // Any of a site's servers may have a finding, not only the one that speaks for it.
      const servers = data.currentFactsAt(group, site);
      const diverged = servers
        .flatMap((one) => one.diverged ?? [])
        .find((one) => isUntold(current, site, one));
      const hasRejoined =
        replacedIn(current, site) !== undefined && servers.some(({ following }) => following === source.site);
      if (diverged !== undefined || hasRejoined)
        context.propose(key, { kind: "compared", group: group.id, site, ...(diverged && { diverged }) });
    }
  }
}
