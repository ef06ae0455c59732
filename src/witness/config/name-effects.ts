/** What a new configuration does at once to the names by which clients find a service. Pure. */
import { shortened } from "../../core/base/shortened.js";
import { type DnsRecordSet, findGroup, type GroupConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import { isEmbedded } from "../../kinds/routes/embedded/spec.js";
import { routeFinder } from "../../kinds/routes/zone/zone-names.js";
import type { ServiceEffect } from "../../protocol/admin/wire-config.js";
import { ZoneView } from "../name-server/zone-data.js";
import { type Configured, settled } from "./forecast.js";

type Sets = readonly DnsRecordSet[];
type Resolves = (set: DnsRecordSet) => boolean;

const NAMED_MAX = 3;
const UNANSWERED = "the witnesses no longer answer for";

/** `groups`: those that may have changed. */
export function effectsOnNames(
  before: Configured,
  after: Configured,
  groups: readonly string[],
): ServiceEffect[] {
  const isAnswered = resolverOf(new ZoneView().data(after, 0).zones.flatMap(({ records }) => records));
  const fixed = (before.config.dns?.zones ?? []).flatMap(({ records }) => records.filter(isAddress));
  const lost = fixed.filter((set) => !isAnswered(set));
  const effects = groups.flatMap((id) => ofGroup(before, id, findGroup(after.config, id), isAnswered));
  if (lost.length > 0)
    effects.push({
      group: null,
      kind: "stops",
      from: null,
      to: null,
      interrupts: true,
      text: `${UNANSWERED} ${named(lost)}`,
    });
  return effects;
}

function ofGroup(
  before: Configured,
  group: string,
  next: GroupConfig | undefined,
  isAnswered: Resolves,
): ServiceEffect[] {
  const [old, state] = [findGroup(before.config, group), lookup(before.groups, group)];
  const from = old && state && settled(before.config, old, state).routed?.site;
  if (old === undefined || from === undefined) return [];
  const [was, is] = [addressesAt(old, from), addressesAt(next, from)];
  const [oldRoutes, newRoutes] = [routeFinder(old.route), routeFinder(next?.route ?? [])];
  const isKept = resolverOf(is);
  const unanswered = was.filter((set) => oldRoutes(set.name).some(isEmbedded) && !isAnswered(set));
  const external = was.filter(({ name }) => !oldRoutes(name).every(isEmbedded));
  // Without a route to its zone, nothing is written to a name any more.
  const left = external.filter(({ name }) => newRoutes(name).every(isEmbedded));
  const deleted = external.filter((set) => !left.includes(set) && !isKept(set));
  const changed = is.filter((set) => was.some(({ name }) => name === set.name) && !sharesValue(was, set));
  const other = old.sites.find(({ records }) => changed.some((set) => sharesValue(records, set)))?.site;

  const effects: ServiceEffect[] = [];
  const stops = { group, kind: "stops", from, to: null, interrupts: true } as const;
  const stays = { group, kind: "stays", from, to: from, interrupts: false } as const;
  if (unanswered.length > 0)
    effects.push({ ...stops, text: `stops serving by name: ${UNANSWERED} ${named(unanswered)}` });
  if (deleted.length > 0)
    effects.push({ ...stops, text: `stops serving by name: the records ${named(deleted)} are deleted` });
  if (left.length > 0 && next !== undefined)
    effects.push({
      ...stays,
      text: `the records ${named(left)} stay at ${from}, and no longer follow the primary`,
    });
  if (other !== undefined) {
    const text = `the records ${named(changed)} get the addresses of ${other}, without promoting ${other} or fencing ${from}`;
    effects.push({ ...stops, kind: "moves", to: other, text });
  } else if (changed.length > 0)
    effects.push({ ...stays, text: `clients of ${named(changed)} are sent to new addresses at ${from}` });
  return effects;
}

function isAddress({ type, values }: DnsRecordSet): boolean {
  return type !== "TXT" && values.length > 0;
}

function addressesAt(group: GroupConfig | undefined, site: string): Sets {
  return group?.sites.find((at) => at.site === site)?.records.filter(isAddress) ?? [];
}

function sharesValue(sets: Sets, { name, values }: DnsRecordSet): boolean {
  return sets.some((set) => set.name === name && set.values.some((value) => values.includes(value)));
}

/** Whether the clients of a record still get an answer from `sets`. An alias and addresses can replace each other. */
function resolverOf(sets: Sets): Resolves {
  const present = new Set(sets.filter(isAddress).map(({ name, type }) => `${name} ${type}`));
  return ({ name, type }) =>
    ["CNAME", ...(type === "CNAME" ? ["A", "AAAA"] : [type])].some((one) => present.has(`${name} ${one}`));
}

function named(sets: Sets): string {
  return shortened(
    sets.map(({ name, type }) => `${name} ${type}`),
    NAMED_MAX,
  );
}
