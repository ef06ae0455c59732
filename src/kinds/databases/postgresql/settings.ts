/** The settings that the agent owns. They are in postgresql.auto.conf, which overrides every other file. */
import type { SiteId } from "../../../core/base/ids.js";
import type { Installation } from "./installation.js";

export type Settings = Readonly<Record<string, string>>;

export const SETTINGS_FILE = "postgresql.auto.conf";
/** Turns a line of the user's into a comment. */
export const REPLACED = "# replaced by Pointsman: ";
/** The same for a line with an error, in any of the server's files (config-errors.ts). */
export const DISABLED = "# disabled by Pointsman: ";
/** No standby has this name, so every commit waits. */
export const HOLD = "pointsman_holds_commits";
/** The same, for as long as `data.strict` lacks a standby. */
export const NO_STANDBY = "pointsman_awaits_standby";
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

/** The words of the stored synchronous_standby_names. */
async function storedStandbyNames(files: Installation): Promise<string[]> {
  const lines = (await files.text(SETTINGS_FILE))?.match(/(?<=^synchronous_standby_names\b).*/gm);
  return lines?.at(-1)?.match(/\w+/g) ?? [];
}

/** Whether the stored setting makes commits wait for each of `sites`. */
export async function isSetToWaitFor(files: Installation, sites: readonly SiteId[]): Promise<boolean> {
  const names = await storedStandbyNames(files);
  return sites.every((site) => names.includes(slotOf(site)));
}

/** Quotes a value for a configuration file or a connection string. */
export function quoted(value: string): string {
  return `'${value.replaceAll(/['\\]/g, "\\$&")}'`;
}

/** Null removes a setting. A line that the user wrote stays as a comment. */
export async function storeSettings(
  files: Installation,
  settings: Readonly<Record<string, string | null>>,
  quote: (value: string) => string = quoted,
): Promise<void> {
  const added = new Set(
    Object.entries(settings).flatMap(([name, value]) => (value === null ? [] : `${name} = ${quote(value)}`)),
  );
  const before = ((await files.text(SETTINGS_FILE)) ?? "").split("\n");
  const lines = before.flatMap((line) => {
    if (line === "") return [];
    if (added.delete(line) || !Object.hasOwn(settings, /^\s*([\w.]*)/.exec(line)?.[1]?.toLowerCase() ?? ""))
      return [line];
    const comment = REPLACED + line;
    return /pointsman_|= ''$/.test(line) || before.includes(comment) ? [] : [comment];
  });
  await files.write(SETTINGS_FILE, `${[...lines, ...added].join("\n")}\n`);
}
