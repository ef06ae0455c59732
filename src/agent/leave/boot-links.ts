/** Whether systemd starts a unit at boot. `systemctl enable` does not cover mounts, or units without [Install]. */
import { lstatSync, mkdirSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { syncDirectory } from "../../io/files.js";
import { isStopped, mustSucceed, namesIn, showUnits, systemctl } from "../host/systemd/systemctl.js";

export const UNITS = "/etc/systemd/system";
/** For anything that makes systemd reload, or waits for a unit. Unit: ms. */
export const SYSTEMD_MS = 120_000;

/** The folders of the targets that every boot reaches. */
const AT_BOOT = /\/(multi-user|timers|sockets|paths|local-fs|remote-fs)\.target\.\w+$/;

/** Takes effect with the next `commit`, as do `addLink` and `disable`. */
export async function enable(unit: string): Promise<void> {
  await systemctl(["enable", "--no-reload", "--", unit], SYSTEMD_MS);
  if (!linksTo(unit).some((link) => AT_BOOT.test(dirname(link))))
    await addLink("multi-user.target.wants", unit);
}

export async function addLink(folder: string, unit: string): Promise<void> {
  const link = join(UNITS, folder, unit);
  if (isThere(link)) return;
  const [path = ""] = await property(unit, "FragmentPath");
  mkdirSync(dirname(link), { recursive: true, mode: 0o755 });
  symlinkSync(path || join(UNITS, unit), link);
}

export async function disable(unit: string): Promise<void> {
  // Not `systemctl disable` for others: it would also delete the link through which a unit is installed.
  if ((await property(unit, "SourcePath"))[0]?.startsWith("/etc/init.d/"))
    await mustSucceed(["disable", "--no-reload", "--", unit], SYSTEMD_MS);
  for (const link of [...linksTo(unit), ...linksTo(unit, "/run/systemd/system")])
    rmSync(link, { force: true });
}

/** Makes the changes below /etc/systemd/system durable, and has systemd load them. */
export async function commit(): Promise<void> {
  for (const entry of readdirSync(UNITS, { withFileTypes: true }))
    if (entry.isDirectory()) await syncDirectory(join(UNITS, entry.name));
  await syncDirectory(UNITS);
  await mustSucceed(["daemon-reload"], SYSTEMD_MS);
}

/** These units, after the sockets, timers and paths that start them. */
export async function withTriggers(units: readonly string[]): Promise<string[]> {
  const triggers = await Promise.all(units.map((unit) => property(unit, "TriggeredBy")));
  return [...new Set([...triggers.flat(), ...units])];
}

/** What would start one of these units although all are disabled, each with the remedy. */
export async function otherStarters(units: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const unit of units) {
    const linked = [...linksTo(unit), ...linksTo(unit, "/run/systemd/system")];
    const isScript = (await property(unit, "SourcePath"))[0]?.startsWith("/etc/init.d/");
    for (const starter of await property(unit, "WantedBy,RequiredBy,BoundBy,UpheldBy")) {
      if (units.includes(starter) || linked.some((link) => link.includes(`/${starter}.`))) continue;
      if (isScript && starter.endsWith(".target")) continue;
      const remedy = starter.endsWith("-fs.target")
        ? "add noauto to its line in /etc/fstab"
        : "remove that dependency on this host";
      found.push(
        `${starter} would start ${unit} at this standby: ${remedy}, and run \`systemctl daemon-reload\``,
      );
    }
  }
  return found;
}

/** Disables the units before it stops them, so that a repetition still finds what is left to do. */
export async function shutDown(units: readonly string[]): Promise<void> {
  if (units.length === 0) return;
  for (const unit of units) await disable(unit);
  await commit();
  const [starter] = await otherStarters(units);
  if (starter !== undefined) throw new Error(starter);
  await systemctl(["stop", "--", ...units], SYSTEMD_MS);
  const running = (await showUnits(units)).find((unit) => !isStopped(unit))?.Id;
  if (running !== undefined)
    throw new Error(`unit ${running} has not stopped: see \`systemctl status ${running}\``);
}

/** The words of these properties, which are separated by commas. */
export async function property(unit: string, names: string): Promise<readonly string[]> {
  return namesIn(await mustSucceed(["show", "--value", `--property=${names}`, "--", unit], SYSTEMD_MS));
}

function linksTo(unit: string, top = UNITS): string[] {
  return readdirSync(top)
    .filter((name) => /\.(wants|requires|upholds)$/.test(name))
    .map((name) => join(top, name, unit))
    .filter(isThere);
}

function isThere(link: string): boolean {
  return lstatSync(link, { throwIfNoEntry: false }) !== undefined;
}
