/** `maintenance`: a site is closed to automatic switches, or opened again. */
import { type Refusal, refuse } from "../model/admin.js";
import { runningPlan } from "../model/group.js";
import { isUnderMaintenance, type Maintenance, type MaintenanceCommand } from "../model/maintenance.js";
import type { State } from "../model/state.js";
import { auditEvent, type Change, refused, type Stamp } from "./change.js";

/** Why the command is refused; null: it is not. The maintenance of a site that was removed can still be ended. */
export function maintenanceRefusal(state: State, { site, active }: MaintenanceCommand): Refusal | null {
  const sites = state.config?.sites.map(({ id }) => id) ?? [];
  return sites.includes(site) || (!active && isUnderMaintenance(state, site))
    ? null
    : refuse("unknown_site", `there is no site ${site}; there are: ${sites.join(", ")}`);
}

export function changeMaintenance(state: State, stamp: Stamp, command: MaintenanceCommand): Change {
  const refusal = maintenanceRefusal(state, command);
  if (refusal !== null) return refused(refusal.message);
  const { site, active, by, reason } = command;
  const { maintenance = [], ...rest } = state;
  const before = maintenance.find((one) => one.site === site);
  const groups = Object.values(state.groups)
    .filter(
      (one) => one.ticket.site === site || runningPlan(one)?.to === site || before?.groups.includes(one.id),
    )
    .map(({ id }) => id);
  const own: Maintenance = { site, by, reason, sinceWallMs: Math.round(stamp.wallMs), ...before, groups };
  const after = [...maintenance.filter((one) => one !== before), ...(active ? [own] : [])];
  const why = reason === "" ? by : `${by}: ${reason}`;
  const message = active
    ? `site ${site} is under maintenance (${why}): no group is moved to it automatically`
    : `site ${site} is no longer under maintenance (${why})`;
  return {
    kind: "changed",
    state: after.length === 0 ? rest : { ...rest, maintenance: after },
    events: [auditEvent("maintenance", null, message)],
  };
}
