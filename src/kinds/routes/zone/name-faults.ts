/** What the records of a group mean for its next switch, whichever server or provider they were read from. */

import type { GroupSite } from "../../../core/model/config.js";
import type { ExternalZoneRoute } from "../../../core/model/route.js";
import type { Fault } from "../../../core/model/status/readiness.js";
import { TYPE } from "../../../io/dns/rdata.js";
import { type PreflightContext, standbysOf } from "../preflight-context.js";
import { routeSpecOf } from "../specs.js";
import { epochRecordName } from "./epoch.js";
import { findBypass, findCnameConflict } from "./other-records.js";
import { knownRecords, recordsOf } from "./records.js";
import {
  evaluateState,
  FORESEEN,
  findDifference,
  type NameState,
  planSwitch,
  type Switch,
  showFound,
  showSets,
} from "./switch.js";

/** The order of the next switch, if it goes to `target`. Throws `DnsFormatError`. */
export function nextSwitch(
  route: ExternalZoneRoute,
  context: PreflightContext,
  target: (Pick<GroupSite, "site"> & Partial<Pick<GroupSite, "records">>) | undefined = standbysOf(
    context,
  )[0],
): Switch {
  const { group, epoch } = context;
  return planSwitch({
    zone: route.zone,
    ttlSeconds: route.ttlSeconds,
    mark: { epoch: epoch + 1, site: target?.site ?? "", group: group.id },
    records: recordsOf(target ?? {}, route, group.route),
    known: knownRecords(route, context),
    adopts: group.adoptRecords,
  });
}

/** What the names' records would do to the next switch. */
export function findNameFaults(
  route: ExternalZoneRoute,
  context: PreflightContext,
  states: readonly NameState[],
): Fault[] {
  const owned = findOwnedFaults(route, context, states);
  const others = states.flatMap((state) => (state.sets.has(TYPE.A) ? (state.others ?? []) : []));
  if (others.length === 0) return owned;
  const conflicts = standbysOf(context).flatMap((target): Fault[] => {
    const message = routeSpecOf(route).allowsRecordsBesideCname
      ? null
      : findCnameConflict(nextSwitch(route, context, target), others);
    return message === null
      ? []
      : [{ step: "route", site: target.site, stops: "any_witness", code: "foreign_change", message }];
  });
  const bypasses = others.flatMap((record) => findBypass(record, route.zone, context));
  return [...owned, ...conflicts, ...new Map(bypasses.map((one) => [one.message, one])).values()];
}

/** What the route step would refuse to overwrite; or a warning if the names are not as they were written last. */
function findOwnedFaults(
  route: ExternalZoneRoute,
  context: PreflightContext,
  states: readonly NameState[],
): Fault[] {
  const { group, routed, epoch, formerRecords = [] } = context;
  const stop = (code: string, message: string, isMisdirected?: true): Fault[] => [
    {
      step: "route",
      site: null,
      stops: "any_witness",
      code,
      message,
      ...(isMisdirected && { isMisdirected }),
    },
  ];
  const verdict = evaluateState(nextSwitch(route, context), states, FORESEEN);
  if (verdict.kind === "foreign") return stop("foreign_change", verdict.message, verdict.isMisdirected);
  if (verdict.kind === "stale") {
    const record = `${epochRecordName(verdict.name)} TXT`;
    return stop(
      "stale_epoch",
      `${record} is from a later switch (number ${verdict.found.epoch}) than the group's last (${epoch}), so a switch would be refused ` +
        "as outdated: if no other cluster moves this name, delete that record",
    );
  }
  const configured = group.sites.find(({ site }) => site === routed?.site);
  // With former records the names are being brought up to a new configuration.
  if (routed === null || configured === undefined || formerRecords.length > 0) return [];
  const written = nextSwitch(route, context, { ...configured, ...routed });
  const state = findDifference(written, states);
  if (state === null) return [];
  const message =
    `${state.name} has ${showFound(state.sets)}, but the primary ${routed.site} has ` +
    `${showSets(written.wanted.get(state.name))}: the next switch corrects it`;
  return [{ step: "route", site: null, stops: "nobody", code: "names_differ", message }];
}
