/**
 * Lets a server start read-only although its files have lowered one of `LIMITS`, such as max_connections.
 *
 * A standby refuses to start with less than its log was written with, and every managed server starts as a standby. So
 * the agent overrides such a setting while it starts one. A start as the primary gets the value from the files.
 */
import type { Installation } from "./installation.js";
import { LIMITS } from "./requirements.js";
import { SETTINGS_FILE, type Settings } from "./settings.js";

/** Ends each line that the agent adds. The user's own line stays, and applies again once that one is gone. */
const RAISED = " # raised by Pointsman for one start";

/** The limits that the files set lower than the log needs, or than `least`, each with the value that would do. */
export async function lowLimits(files: Installation, least: Settings = {}): Promise<Settings> {
  const [control, ...configured] = await Promise.all([
    files.shell("pg_controldata", 'exec "$1" .', [await files.program("pg_controldata")]),
    ...LIMITS.map((name) => files.configured(name)),
  ]);
  const low = LIMITS.flatMap((name, at): [string, string][] => {
    const logged = new RegExp(`^${name.replace("transaction", "xact")} setting: +(\\d+)`, "m").exec(control);
    const needed = Math.max(Number(logged?.[1] ?? 0), Number(least[name] ?? 0));
    return needed > Number(configured[at]) ? [[name, `${needed}`]] : [];
  });
  return Object.fromEntries(low);
}

/** Replaces the agent's overrides with these. */
export async function overrideLimits(files: Installation, limits: Settings): Promise<void> {
  const before = ((await files.text(SETTINGS_FILE)) ?? "").split("\n").filter((line) => line !== "");
  const kept = before.filter((line) => !line.endsWith(RAISED));
  const added = Object.entries(limits).map(([name, value]) => `${name} = ${value}${RAISED}`);
  if (kept.length < before.length || added.length > 0)
    await files.write(SETTINGS_FILE, `${[...kept, ...added].join("\n")}\n`);
}
