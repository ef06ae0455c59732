/** What a plan's route step has written, when a new configuration has changed the records while the plan runs. */
import type { DnsRecordSet, GroupSite } from "../../../core/model/config.js";
import type { StepContext } from "../../step-context.js";
import { type EpochMark, epochRecordName, formatEpochMark } from "./epoch.js";

/** The plan's target with the records that it had when the route step ended. */
export function asRouted(target: GroupSite, { routed, key }: StepContext): GroupSite {
  const isOfPlan = routed?.epoch === key.epoch && routed.site === target.site;
  return isOfPlan && routed.records !== undefined ? { ...target, records: routed.records } : target;
}

/**
 * What the servers must answer for `records`. If they changed while the route step ran, it may have written the former
 * ones: then the epoch record is checked in place of a set that differs, and a new name is left out.
 */
export function expectedOf(
  records: readonly DnsRecordSet[],
  mark: EpochMark,
  { formerRecords = [] }: StepContext,
): DnsRecordSet[] {
  const former = formerRecords.filter(({ site }) => site === mark.site).map((one) => one.records);
  const isInAll = (matches: (set: DnsRecordSet) => boolean): boolean =>
    former.every((sets) => sets.some(matches));
  return records
    .filter((set) => isInAll(({ name }) => name === set.name))
    .map((set) =>
      isInAll((old) => JSON.stringify(old) === JSON.stringify(set)) ? set : markAt(set.name, mark),
    );
}

/** The epoch record at that name. */
export function markAt(name: string, mark: EpochMark): DnsRecordSet {
  return { name: epochRecordName(name), type: "TXT", values: [formatEpochMark(mark)] };
}
