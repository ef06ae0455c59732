/**
 * What `pointsman unsafe-recover` prints before it changes anything: where the survivor's log ends, what is known about
 * each group, and what may be lost.
 */
import type { GroupState } from "../../core/model/state.js";
import { plural } from "../../text/format.js";
import type { RecoverOptions, Survivor } from "../recovery/unsafe-recover.js";

/** The lines of the report. */
export function renderSurvivor(
  { state, summary, recovering }: Survivor,
  { cluster, witness, committedOnly, leaveOutEpochs }: RecoverOptions,
): string[] {
  const { lastIndex, lastTerm, term, commit, uncommitted } = summary;
  const fate = committedOnly ? "dropped (--committed-only)" : "kept";
  return [
    `The log of ${witness} in cluster ${cluster} ends at index ${lastIndex}, term ${lastTerm}. It knows that everything up to index ${commit} was decided; the highest term that it saw is ${term}.`,
    ...(uncommitted === 0
      ? []
      : [
          `${plural(uncommitted, "entry", "entries")} after that may or may not have been decided, and will be ${fate}.`,
        ]),
    ...(recovering === null
      ? []
      : [
          `This disk has itself lost entries that it had acknowledged, up to index ${recovering.ackedIndex}: ${recovering.reason}`,
        ]),
    ...Object.values(state.groups).map((group) => groupLine(group, leaveOutEpochs)),
    "Whatever the other witnesses decided after the end of this log is lost, even if it was acknowledged and carried out.",
  ];
}

function groupLine(
  { id, ticket, lastEpoch, plan, mode, holdReason }: GroupState,
  leaveOutEpochs: number,
): string {
  const parts = [
    ticket.site === null
      ? "no primary yet"
      : `ticket ${ticket.status} by site ${ticket.site} (epoch ${ticket.epoch})`,
    plan === null
      ? "no switch yet"
      : `last switch: ${plan.kind} to ${plan.to} (epoch ${plan.epoch}), ${plan.status}`,
    `its epochs will continue after ${lastEpoch + leaveOutEpochs}`,
    ...(mode === "hold" ? [`on hold: ${holdReason ?? "no reason was kept"}`] : []),
  ];
  return `Group ${id}: ${parts.join("; ")}`;
}
