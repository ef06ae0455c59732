/** The settings that the agent owns. They are in postgresql.auto.conf, which overrides every other file. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Installation } from "./installation.js";

export type Settings = Readonly<Record<string, string>>;

const SETTINGS_FILE = "postgresql.auto.conf";
/** No standby has this name, so every commit waits. */
export const HOLD = "pointsman_holds_commits";
export const DETACHED: Settings = { primary_conninfo: "", primary_slot_name: "" };
/** SQL: a commit that waits for a standby is on both disks when it returns. */
export const IS_DURABLE =
  "(current_setting('synchronous_commit') IN ('on', 'remote_apply') AND current_setting('fsync')::bool)";

/** The name of a site's slot, and of its connection. */
export function slotOf(site: string): string {
  return `pointsman_${site.replaceAll("-", "_")}`.slice(0, 63);
}

/** The value of synchronous_standby_names that waits for all of `sites`. */
export function standbyNames(sites: readonly SiteId[]): string {
  return sites.length === 0 ? "" : `FIRST ${sites.length} (${sites.map(slotOf).sort().join(", ")})`;
}

/** Quotes a value for a configuration file or a connection string. */
export function quoted(value: string): string {
  return `'${value.replaceAll(/['\\]/g, "\\$&")}'`;
}

/** A line that the user wrote stays as a comment. */
export async function storeSettings(files: Installation, settings: Settings): Promise<void> {
  const added = new Set(Object.entries(settings).map(([name, value]) => `${name} = ${quoted(value)}`));
  const lines = ((await files.text(SETTINGS_FILE)) ?? "").split("\n").flatMap((line) => {
    if (line === "") return [];
    if (added.delete(line) || !Object.hasOwn(settings, /^\s*([\w.]*)/.exec(line)?.[1]?.toLowerCase() ?? ""))
      return [line];
    return /pointsman_|= ''$/.test(line) ? [] : [`# replaced by Pointsman: ${line}`];
  });
  await files.write(SETTINGS_FILE, `${[...lines, ...added].join("\n")}\n`);
}
