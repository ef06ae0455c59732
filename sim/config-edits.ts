/** The configuration changes that simulated operators make. Each change has a number that makes it unique. */
import type { ConfigWrite } from "../src/core/model/admin.js";
import { stopField } from "../src/core/model/agents/lease.js";
import type { ClusterConfig, GroupConfig, GroupSite } from "../src/core/model/config.js";
import { CONFIG_TEXTS_MAX, configSourceOf } from "../src/core/model/config-change.js";
import type { DataConfig } from "../src/core/model/database/data.js";
import type { State } from "../src/core/model/state.js";
import { WRONG_PORT } from "./document.js";
import { SERVICES_STOP_MS } from "./hosts/service-manager.js";

/** Edits are drawn from this list, so repeated entries are more likely. */
export const CONFIG_EDITS = [
  "ttl",
  "ttl",
  "records",
  "records",
  "records",
  "records",
  "mistyped check",
  "mistyped check",
  "one check less",
  "lease",
  "long text",
  "back to files",
] as const;

export type ConfigEdit = (typeof CONFIG_EDITS)[number] | "stop" | "no stop" | "loss";

/** Values of `stop`, from one that leaves no grace period. */
export const STOPS_MS = [SERVICES_STOP_MS, 4000, 1200, 2500] as const;

/** Values of `data.loss`: none, one second of writes, and more than a run writes. */
export const LOSSES = [null, 2000, null, 2000, 1_000_000] as const;

/** The check that people add. */
const ADDED = "extra";
const LONG_TEXT = "x".repeat(CONFIG_TEXTS_MAX / 20);

/**
 * The request of an operator who has read `state`. If the configuration comes from files, most operators adopt it
 * first, and some try without.
 */
export function configWriteOf(
  state: State & { readonly config: ClusterConfig },
  asked: { readonly edit: ConfigEdit; readonly group: string; readonly site: string },
  by: string,
  number: number,
): ConfigWrite {
  const { edit } = asked;
  const { version } = state.config;
  const isInFiles = configSourceOf(state) === "files";
  if (isInFiles ? edit !== "lease" : edit === "back to files")
    return {
      kind: "config_adopt",
      source: isInFiles ? "cluster" : "files",
      version,
      text: "",
      by,
      reason: "",
    };
  const groups = state.config.groups.map((group) =>
    group.id === asked.group ? editedGroup(group, edit, asked.site, number) : group,
  );
  const { timings } = state.config;
  const leaseMs = [700, 1000, 1600, 2500][number % 4] ?? 1000;
  const config = {
    ...state.config,
    version: version + 1,
    groups,
    timings: edit === "lease" ? { ...timings, leaseMs } : timings,
  };
  const text = edit === "long text" ? LONG_TEXT : by;
  return { kind: "config_apply", config, hash: by, change: { by, reason: "", text, summary: [edit] } };
}

/** 0 removes `stop`. */
export function withStop(group: GroupConfig, stopMs: number): GroupConfig {
  if (group.fence.kind !== "agent") return group;
  const { stopMs: _, ...fence } = group.fence;
  return { ...group, fence: { ...fence, ...stopField(stopMs) } };
}

function editedGroup(group: GroupConfig, edit: ConfigEdit, site: string, number: number): GroupConfig {
  if (edit === "stop") return withStop(group, STOPS_MS[number % STOPS_MS.length] ?? 0);
  if (edit === "no stop") return withStop(group, 0);
  if (edit === "loss" && group.data !== undefined) return { ...group, data: editedData(group.data, number) };
  if (edit === "ttl")
    return { ...group, route: group.route.map((route) => ({ ...route, ttlSeconds: 100 + number })) };
  return { ...group, sites: group.sites.map((at) => (at.site === site ? editedSite(at, edit, number) : at)) };
}

function editedData({ applyMs, confirmsCrash, waitMs }: DataConfig, number: number): DataConfig {
  const lossBytes = LOSSES[number % LOSSES.length] ?? null;
  if (lossBytes !== null) return { lossBytes, applyMs, ...(waitMs !== undefined && { waitMs }) };
  return {
    lossBytes,
    applyMs,
    ...(number % 2 === 1 && { isStrict: true }),
    ...(confirmsCrash && { confirmsCrash }),
  };
}

function editedSite(at: GroupSite, edit: ConfigEdit, number: number): GroupSite {
  const others = at.targets.filter(({ id }) => id !== ADDED);
  switch (edit) {
    case "records":
      return {
        ...at,
        records: at.records.map((set) => ({ ...set, values: [`198.51.100.${number % 256}`] })),
      };
    case "mistyped check":
      return {
        ...at,
        targets: [
          ...others,
          ...others.slice(0, 1).map((first) => ({ ...first, id: ADDED, probe: WRONG_PORT })),
        ],
      };
    case "one check less":
      return { ...at, targets: others };
    default:
      return at;
  }
}
