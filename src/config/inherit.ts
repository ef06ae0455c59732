/**
 * What a configuration's text takes from the cluster that it is read for. Pure.
 *
 * `mode: observe` only says how a group begins, so `enable` does not outdate the file that the group came from. And a
 * text that a cluster already runs on keeps its meaning, so an upgrade neither switches TLS on nor refuses the text.
 */
import { type ClusterConfig, findGroup, type GroupConfig } from "../core/model/config.js";
import type { AcceptedConfig } from "./config.js";
import { hashConfig } from "./hash.js";

/** Groups that the text lets observe get their mode in force. `modeOf`: a better answer, from whoever has the state. */
export function withModesInForce(
  read: AcceptedConfig,
  inForce: ClusterConfig,
  modeOf: (group: string) => GroupConfig["mode"] | undefined = () => undefined,
): AcceptedConfig {
  const groups = read.config.groups.map((group) => {
    const mode = modeOf(group.id) ?? findGroup(inForce, group.id)?.mode ?? "observe";
    return group.mode === "observe" && mode !== "observe" ? { ...group, mode } : group;
  });
  const isSame = groups.every((group, at) => group === read.config.groups[at]);
  return isSame ? read : withConfig(read, { ...read.config, groups });
}

/** For a text that the cluster already runs on: what it leaves unsaid has the meaning in force. */
export function withDefaultsInForce(read: AcceptedConfig, inForce: ClusterConfig): AcceptedConfig {
  const isOf050 = JSON.stringify(asRead050(inForce).groups) === JSON.stringify(inForce.groups);
  return withTlsInForce(isOf050 ? withFormerDefaults(read) : read, inForce);
}

/** For a cluster whose log cannot hold what `asRead050` leaves out. */
export function withFormerDefaults(read: AcceptedConfig): AcceptedConfig {
  return withConfig(read, asRead050(read.config));
}

/** Without what 0.5.0 did not derive from the same text. */
export function asRead050(config: ClusterConfig): ClusterConfig {
  const without = <T extends object>(value: T, key: keyof T): T => {
    const { [key]: _, ...rest } = value;
    return rest as T;
  };
  const groups = config.groups.map((group) => ({
    ...group,
    sites: group.sites.map((at) => ({ ...at, targets: at.targets.map((one) => without(one, "lateMs")) })),
    ...(group.data && { data: without(group.data, "confirmsCrash") }),
    ...(group.client && { client: without(group.client, "lateMs") }),
  }));
  return { ...config, groups };
}

/** For an edit of the text in force: without `tls`, it keeps the cluster's setting. */
export function withTlsInForce(read: AcceptedConfig, { tls }: ClusterConfig): AcceptedConfig {
  if (read.statesTls || read.config.tls === undefined) return read;
  const { tls: _, ...plain } = read.config;
  return withConfig(read, tls === undefined ? plain : { ...read.config, tls });
}

/** The groups that a text leaves without `fence`, which only a start or an edit accepts. */
export function groupsLackingFence({ warnings }: AcceptedConfig): string[] {
  return warnings.flatMap(({ code, path: [, group, key] }) =>
    code === "missing" && key === "fence" ? String(group) : [],
  );
}

function withConfig(read: AcceptedConfig, config: ClusterConfig): AcceptedConfig {
  return { ...read, config, hash: hashConfig(config) };
}
