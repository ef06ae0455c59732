/** The leader's part in `synced`: it writes to the log what the ticket's holder asks for. */
import type { DataWatch } from "../../health/health.js";
import { REACHED_VERSION } from "../../model/data.js";
import { newestOf } from "../../model/data-history.js";
import { lookup } from "../../model/group.js";
import { logVersionOf } from "../../model/log-version.js";
import { syncRefusal } from "../../state-machine/apply-data.js";
import type { WitnessContext } from "../witness-context.js";

export function proposeSynced(
  context: Pick<WitnessContext, "state" | "propose" | "isProposed">,
  data: Pick<DataWatch, "groups" | "claimAt">,
): void {
  for (const group of data.groups) {
    const current = lookup(context.state.groups, group.id);
    const key = `synced ${group.id}`;
    if (current?.ticket.site == null || context.isProposed(key)) continue;
    const { request, facts } = data.claimAt(group, current.ticket.site) ?? {};
    if (request === undefined || request.token === request.after || syncRefusal(current, request) !== null)
      continue;
    const isFirstRecord =
      current.source?.site !== current.ticket.site && logVersionOf(context.state) >= REACHED_VERSION;
    const record = isFirstRecord && facts?.history && { branches: newestOf(facts.history) };
    context.propose(key, { kind: "synced", group: group.id, ...request, ...record });
  }
}
