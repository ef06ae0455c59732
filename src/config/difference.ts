/**
 * What differs between two configurations, in the file's own terms: "shop: one more check at a: api (tcp …)".
 *
 * The comparison follows the data and hard-codes few keys, so a new key is never left out. The version is ignored.
 */

import { memoize } from "../core/base/memoize.js";
import { SILENCE_WAIT_MS } from "../core/model/agents/service-change.js";
import {
  type ClusterConfig,
  type DnsRecordSet,
  type GroupConfig,
  type GroupSite,
  probeText,
  type TargetConfig,
} from "../core/model/config.js";
import { formatBytes } from "../core/model/database/text.js";
import { isObject } from "../core/model/log/shape.js";

export interface Difference {
  /** Null: it concerns no single group. */
  readonly group: string | null;
  readonly text: string;
}

/** Empty when they mean the same. */
export function differencesOf(before: ClusterConfig, after: ClusterConfig): Difference[] {
  const outside = ({ groups: _, version: __, ...rest }: ClusterConfig): object => rest;
  const differences: Difference[] = ofValues("", outside(before), outside(after)).map((text) => ({
    group: null,
    text,
  }));
  for (const [group, old, next] of paired(before.groups, after.groups, ({ id }) => id))
    for (const text of ofGroup(old, next)) differences.push({ group, text });
  return differences;
}

/** One line for each text, with the first groups that have it: a changed default is one change, not a thousand. */
export function summarize(differences: readonly Difference[], linesMax: number): string[] {
  const groupsByText = new Map<string, string[]>();
  for (const { group, text } of differences) {
    const groups = groupsByText.get(text) ?? [];
    groupsByText.set(text, groups);
    if (group !== null) groups.push(group);
  }
  const lines = [...groupsByText].map(([text, groups]) => {
    const more = groups.length > 3 ? ` and ${groups.length - 3} more groups` : "";
    return groups.length === 0 ? text : `${groups.slice(0, 3).join(", ")}${more}: ${text}`;
  });
  return lines.length <= linesMax
    ? lines
    : [...lines.slice(0, linesMax - 1), `and ${lines.length - linesMax + 1} more differences`];
}

function ofGroup(before: GroupConfig | undefined, after: GroupConfig | undefined): string[] {
  if (after === undefined) return ["removed"];
  const sites = ({ sites }: GroupConfig): string[] => sites.map(({ site }) => site);
  if (before === undefined) return [`new group, at ${sites(after).join(", ")}`];
  if (isSameGroup(before, after)) return [];
  const common = (one: GroupConfig, other: GroupConfig): string =>
    sites(one)
      .filter((site) => sites(other).includes(site))
      .join(", ");
  const [was, is] = [common(before, after), common(after, before)];
  const mayMove = after.failback.kind === "automatic" ? "; the automatic failback may move the group" : "";
  const names = ({ sites }: GroupConfig): Set<string> =>
    new Set(sites.flatMap(({ records }) => records.map(({ name }) => name)));
  const kept = names(after);
  const [probed, probes] = [before, after].map(({ client }) =>
    client === undefined ? "none" : probeText(client),
  );
  const clientOf = withOneLimit(before.client, after.client);
  const rest = (group: GroupConfig): object => ({
    ...group,
    sites: null,
    client:
      probed === probes
        ? group.client && clientOf(group.client)
        : before.client && after.client && group.client && { ...clientOf(group.client), probe: null },
    failsafe: group.failsafe ?? "standbys",
    ...(group.data && {
      data: {
        loss: group.data.lossBytes === null ? "none" : formatBytes(group.data.lossBytes),
        applyMs: group.data.applyMs,
        strict: group.data.isStrict === true,
        confirmCrash: group.data.confirmsCrash === true,
        waitMs: group.data.waitMs ?? SILENCE_WAIT_MS,
      },
    }),
  });
  return [
    ...(was === is ? [] : [`order of the sites ${was} → ${is}${mayMove}`]),
    ...paired(before.sites, after.sites, ({ site }) => site).flatMap(([site, old, next]) =>
      ofSite(site, old, next),
    ),
    ...[...names(before)]
      .filter((name) => !kept.has(name))
      .map((name) => `${name} is no longer a name of the group`),
    ...(probed === probes ? [] : [`client check ${probed} → ${probes}`]),
    ...ofValues("", rest(before), rest(after)),
  ];
}

function ofSite(site: string, before: GroupSite | undefined, after: GroupSite | undefined): string[] {
  if (before === undefined) return [`one more site: ${site}`];
  if (after === undefined) return [`site ${site} is removed`];
  const checks = paired(before.targets, after.targets, ({ id }) => id).flatMap(([id, old, next]) => {
    if (next === undefined) return [`one check fewer at ${site}: ${id}`];
    if (old === undefined) return [`one more check at ${site}: ${id} (${probeText(next)})`];
    const isProbeChanged = probeText(old) !== probeText(next);
    const rest = (target: TargetConfig): object => ({
      ...withOneLimit(old, next)(target),
      ...(isProbeChanged && { probe: null }),
    });
    const probeChange = isProbeChanged ? [`${probeText(old)} → ${probeText(next)}`] : [];
    return [...probeChange, ...ofValues("", rest(old), rest(next))].map(
      (text) => `check ${id} at ${site}: ${text}`,
    );
  });
  const others = ({ targets: _, records: __, ...rest }: GroupSite): object => rest;
  return [
    ...checks,
    ...ofRecords(before.records, after.records).map((text) => `at ${site}, ${text}`),
    ...ofValues("", others(before), others(after)).map((text) => `at ${site}, ${text}`),
  ];
}

type Limits = Pick<TargetConfig, "timeoutMs" | "lateMs">;

/** Where `timeout` was added or removed, both of a check's limits change, but people know them as one key. */
function withOneLimit(before: Limits | undefined, after: Limits | undefined): (check: Limits) => object {
  if ((before?.lateMs === undefined) === (after?.lateMs === undefined)) return (check) => check;
  return ({ lateMs, ...rest }) =>
    lateMs === undefined ? rest : { ...rest, timeoutMs: `${lateMs / 1000} s by default` };
}

function ofRecords(before: readonly DnsRecordSet[], after: readonly DnsRecordSet[]): string[] {
  const values = (set: DnsRecordSet | undefined): string => set?.values.join(", ") || "none";
  return paired(before, after, ({ name, type }) => `${name} ${type}`).flatMap(([name, old, next]) =>
    isSame(old, next) ? [] : [`${name} ${values(old)} → ${values(next)}`],
  );
}

/** Any two values under that label. */
function ofValues(label: string, before: unknown, after: unknown, key = ""): string[] {
  if (isSame(before, after)) return [];
  const within = (name: string): string => `${label} ${name}`.trim();
  if (isObject(before) && isObject(after) && before["kind"] === after["kind"])
    return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((inner) =>
      ofValues(within(labelOf(inner)), before[inner], after[inner], inner),
    );
  const [old = [], next = []] = [before, after].map((value) => value ?? []);
  if (isListOfObjects(old) && isListOfObjects(next)) {
    const lines = paired(old, next, nameOf).flatMap(([name, one, other]) => {
      if (one === undefined) return [`${within(name)} is added`];
      return other === undefined ? [`${within(name)} is removed`] : ofValues(`${within(name)}:`, one, other);
    });
    return lines.length > 0 ? lines : [`${label} in another order`];
  }
  const [was, is] = [valueText(before, key), valueText(after, key)];
  return [was === is ? `${label} is changed` : `${label} ${was} → ${is}`];
}

/** Keys that are implicit in the configuration file, or have another name there. */
const LABELS: Readonly<Record<string, string>> = {
  hook: "",
  probe: "",
  channel: "",
  command: "exec",
  peers: "peer",
  atPrimary: "required at the primary",
};

function labelOf(key: string): string {
  return LABELS[key] ?? key.replace(/(Ms|Seconds)$/, "");
}

function nameOf({ id, site, name, type, kind, zone, backend }: Record<string, unknown>): string {
  return (id === undefined ? [site, name, type, kind, zone, backend] : [id]).filter(Boolean).join(" ");
}

/** Longer values are cut. Unit: characters. */
const VALUE_MAX = 120;

function valueText(value: unknown, key: string): string {
  const text = wholeText(value, key);
  return text.length <= VALUE_MAX ? text : `${text.slice(0, VALUE_MAX)}…`;
}

function wholeText(value: unknown, key: string): string {
  if (value === undefined || value === null) return "none";
  if (typeof value === "number" && key.endsWith("Seconds")) return `${value} s`;
  if (typeof value === "number" && key.endsWith("Ms"))
    return value % 1000 === 0 ? `${value / 1000} s` : `${value} ms`;
  // The path of a webhook is often its secret, and differences go into the history.
  if (typeof value === "string" && key === "url" && URL.canParse(value)) return new URL(value).origin;
  if (Array.isArray(value)) return `[${value.map((item) => wholeText(item, "")).join(", ")}]`;
  if (!isObject(value)) return String(value);
  const fields = Object.entries(value).map(([inner, one]) =>
    `${inner === "kind" ? "" : labelOf(inner)} ${wholeText(one, inner)}`.trim(),
  );
  return fields.length === 1 ? fields.join() : `(${fields.join(", ")})`;
}

/** The items of both lists by name, those of `after` first. Items that share a name are numbered. */
function paired<T>(
  before: readonly T[],
  after: readonly T[],
  name: (item: T) => string,
): (readonly [string, T | undefined, T | undefined])[] {
  const byName = (items: readonly T[]): Map<string, T> => {
    const named = new Map<string, T>();
    for (const item of items) {
      let key = name(item);
      for (let count = 2; named.has(key); count++) key = `${name(item)} ${count}`;
      named.set(key, item);
    }
    return named;
  };
  const [old, next] = [byName(before), byName(after)];
  return [...new Set([...next.keys(), ...old.keys()])].map((key) => [key, old.get(key), next.get(key)]);
}

function isListOfObjects(value: unknown): value is readonly Record<string, unknown>[] {
  return Array.isArray(value) && value.every(isObject);
}

/** Whether two parts of a configuration are equal, with their keys in the same order. */
export function isSame(one: unknown, other: unknown): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

/** `isSame` for groups, of which one change compares a thousand several times. */
export function isSameGroup(one: GroupConfig, other: GroupConfig): boolean {
  return written(one).text === written(other).text;
}

const written = memoize((group: GroupConfig) => ({ text: JSON.stringify(group) }));
