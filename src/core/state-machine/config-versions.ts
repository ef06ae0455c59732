/**
 * `config_adopt`, who may change the configuration, and the list of its versions (model/config-change.ts).
 */
import { type Refusal, refuse } from "../model/admin.js";
import {
  CONFIG_TEXTS_MAX,
  CONFIG_VERSIONS_MAX,
  type ConfigAdopt,
  type ConfigVersion,
  configSourceOf,
} from "../model/config-change.js";
import type { State } from "../model/state.js";
import { auditEvent, type Change, refused, type Stamp } from "./change.js";

/** Why an operator's change to version `base` is refused regardless of its content; null if it is not. */
export function changeRefusal(state: State, base: number): Refusal | null {
  if (configSourceOf(state) === "cluster") return baseRefusal(state, base);
  return refuse("config_in_files", "this cluster has not stored its founding file yet; try again");
}

/** Why the source of the configuration cannot be changed as requested; null if it can. */
export function adoptRefusal(state: State, { source, version }: ConfigAdopt): Refusal | null {
  if (configSourceOf(state) !== source) return baseRefusal(state, version);
  return refuse("config_conflict", `the configuration comes from ${SOURCES[source]} already`);
}

const SOURCES = { files: "the witnesses' files", cluster: "`pointsman config apply`" } as const;

function baseRefusal({ config, configVersions }: State, base: number): Refusal | null {
  if (config === null) return refuse("not_ready", "no configuration is replicated yet; try again");
  if (config.version === base) return null;
  const last = configVersions?.at(-1);
  const author = last?.version === config.version ? `, from ${last.by}` : "";
  return refuse(
    "config_changed",
    `the change was made for version ${base}, but version ${config.version} is in force${author}; nothing was done`,
  );
}

/** Changes where the configuration comes from. The configuration itself stays as it is. */
export function configAdopt(state: State, { wallMs }: Stamp, command: ConfigAdopt): Change {
  const refusal = adoptRefusal(state, command);
  if (refusal !== null) return refused(refusal.message);
  const { source, version, text, by, reason } = command;
  const { configSource: _, ...inFiles } = state;
  const known = state.configVersions?.find((one) => one.version === version);
  const adopted = { version, wallMs, by, reason, summary: [], ...known, text };
  const message = `configuration: version ${version} is changed by ${SOURCES[source]} from now on, ${authorText(command)}`;
  return {
    kind: "changed",
    state: source === "files" ? inFiles : { ...state, configSource: source, ...withVersion(state, adopted) },
    events: [auditEvent("config", null, message)],
  };
}

/** Who made a change and why, for the history. */
export function authorText({ by, reason }: Pick<ConfigVersion, "by" | "reason">): string {
  return reason === "" ? `asked for by ${by}` : `asked for by ${by}: ${reason}`;
}

/** The versions with `newest` appended, and the oldest dropped if there is no room. */
export function withVersion(state: State, newest: ConfigVersion): Pick<State, "configVersions"> {
  const older = (state.configVersions ?? []).filter(({ version }) => version < newest.version);
  const versions = [...older, newest].slice(-CONFIG_VERSIONS_MAX);
  const size = (): number => versions.reduce((sum, { text }) => sum + (text?.length ?? 0), 0);
  while (versions.length > 1 && size() > CONFIG_TEXTS_MAX) versions.shift();
  return { configVersions: versions };
}
