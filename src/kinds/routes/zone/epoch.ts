/**
 * The epoch record: the fencing token, written where the names are.
 *
 * Each name that a group moves has a record `_pointsman.<name> TXT "epoch=41 site=a group=shop"`. Every change of the
 * name asserts the old epoch record and writes the new one in the same update, so the server itself refuses what a
 * deposed leader sends late. It also tells a person with `dig` who pointed the name where.
 */
import type { StepOutcome } from "../../../core/model/state.js";
import { txtBytes, txtRdata } from "../../../io/dns/rdata.js";
import { oneLine } from "../../../io/log/printable.js";
import { failed } from "../../../io/outcome.js";

/** What an epoch record says: which switch was the last one here. */
export interface EpochMark {
  readonly epoch: number;
  readonly site: string;
  readonly group: string;
}

/** The owner of the epoch record of `name`. */
export function epochRecordName(name: string): string {
  // PowerDNS accepts no name with a star in the middle.
  if (name.startsWith("*.")) return `_pointsman-wildcard.${name.slice(2)}`;
  return name === "." ? "_pointsman" : `_pointsman.${name}`;
}

/** The name at which preflight checks try to write. */
export function testRecordName(zone: string): string {
  return `_pointsman-check.${zone}`;
}

/** The text of an epoch record. */
export function formatEpochMark(mark: EpochMark): string {
  return `epoch=${mark.epoch} site=${mark.site} group=${mark.group}`;
}

/** The data of an epoch record. */
export function encodeEpochMark(mark: EpochMark): Buffer {
  return txtRdata(formatEpochMark(mark));
}

/** Reads an epoch record; null when it is not one of ours. */
export function parseEpochMark(rdata: Buffer): EpochMark | null {
  return readEpochMark(txtBytes(rdata).toString("utf8"));
}

/** Reads the text of an epoch record, wherever it was kept; null when it is not one of ours. */
export function readEpochMark(text: string): EpochMark | null {
  const match = /^epoch=(\d{1,16}) site=(\S{1,255}) group=(\S{1,255})$/.exec(text);
  if (match === null) return null;
  const [, digits = "", site = "", group = ""] = match;
  const epoch = Number(digits);
  return Number.isSafeInteger(epoch) ? { epoch, site, group } : null;
}

/** The outcome of a switch that comes too late: `what` was switched in a newer epoch already. */
export function staleSwitch(what: string, found: EpochMark, ordered: EpochMark): StepOutcome {
  const message =
    `${what} was already switched to site ${oneLine(found.site)} by a later switch (number ${found.epoch}) than this one ` +
    `(${ordered.epoch}): nothing was changed, and nothing needs to be done`;
  return failed("stale_epoch", message, false);
}
