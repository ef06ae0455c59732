/** Unties a group's `services` from the lease: the primary's then start at boot, and a standby's never. */
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { AgentConfig } from "../../config/agent-file.js";
import type { GroupResources } from "../../config/host-config.js";
import { type Binding, readBindings } from "../host/systemd/service-bindings.js";
import { ServiceDeadline } from "../host/systemd/service-deadline.js";
import {
  hasSystemd,
  isActive,
  isRestarting,
  mustSucceed,
  showUnits,
  systemctl,
} from "../host/systemd/systemctl.js";
import {
  addLink,
  commit,
  enable,
  otherStarters,
  property,
  SYSTEMD_MS,
  shutDown,
  UNITS,
  withTriggers,
} from "./boot-links.js";
import type { LeavePlan, Leaving } from "./contract.js";

export async function describeServices(
  { config, group, role }: Leaving,
  { services }: GroupResources,
): Promise<Partial<LeavePlan>> {
  if (services === undefined || !hasSystemd()) return {};
  const bindings = await readBindings(services, new ServiceDeadline(config.cluster, group).unit);
  const listed = namesOf(bindings.filter(({ isListed }) => isListed));
  if (role === "observed") return { steps: [`untie ${listed.join(", ")} from the lease`] };
  if (role === "standby") {
    const units = await withTriggers(namesOf(bindings));
    return { steps: [`stop and disable ${units.join(", ")}`], obstacles: await otherStarters(units) };
  }
  return {
    steps: [`keep ${listed.join(", ")} running, and enable ${listed.length === 1 ? "it" : "them"} at boot`],
    obstacles: bindings
      .filter(({ unit }) => unit.LoadState !== "loaded")
      .map(({ unit }) => `unit ${unit.Id} is ${unit.LoadState}: install it, or remove it from \`services\``),
    warnings:
      listed.length === 1
        ? []
        : [`at boot, ${listed.join(", ")} will start in the order that their own \`After=\` lines give`],
  };
}

/** A primary's deadline must be open already. */
export async function releaseServices(
  { config, group, role }: Leaving,
  { services }: GroupResources,
): Promise<void> {
  if (services === undefined || !hasSystemd()) return;
  const lease = new ServiceDeadline(config.cluster, group);
  const bindings = await readBindings(services, lease.unit);
  const listed = bindings.filter(({ isListed }) => isListed);
  if (role === "standby") await shutDown(await withTriggers(namesOf(bindings)));
  if (role === "primary") {
    for (const { unit } of listed) await enable(unit.Id);
    // Without its mount a service would write to the wrong disk.
    for (const { unit, mount } of bindings)
      if (mount !== undefined) await addLink(`${unit.Id}.requires`, mount);
    // Only after a reboot or a lapse has any stopped. The drop-ins still give the order.
    const stopped = namesOf(listed.filter(({ unit }) => !isActive(unit) && !isRestarting(unit)));
    if (stopped.length > 0) await start(stopped);
  }
  removeDropIns(config, (file, text) => file.includes(`/${lease.unit}.d/`) || text.includes(lease.unit));
  await commit();
  const [bound] = await property(lease.unit, "BoundBy,RequiredBy");
  if (bound !== undefined)
    throw new Error(
      `unit ${bound} still depends on ${lease.unit}: remove that, see \`systemctl cat ${bound}\``,
    );
  await systemctl(["stop", "--", lease.unit], SYSTEMD_MS);
  await systemctl(["reset-failed", "--", lease.unit]);
  rmSync(lease.file, { force: true });
}

/** Removes those of `agent units` that match, and the folders that they leave empty. */
export function removeDropIns(
  { cluster, agent }: AgentConfig,
  matches: (file: string, text: string) => boolean,
): void {
  for (const entry of readdirSync(UNITS)) {
    const file = join(UNITS, entry, `zz-pointsman-${cluster}.${agent}.conf`);
    if (!existsSync(file) || !matches(file, readFileSync(file, "utf8"))) continue;
    rmSync(file);
    if (readdirSync(dirname(file)).length === 0) rmdirSync(dirname(file));
  }
}

async function start(units: readonly string[]): Promise<void> {
  await systemctl(["reset-failed", "--", ...units]);
  await mustSucceed(["start", "--", ...units], SYSTEMD_MS).catch(async (error: Error) => {
    const failed = (await showUnits(units)).find((unit) => !isActive(unit))?.Id;
    throw failed === undefined
      ? error
      : new Error(`unit ${failed} did not start: see \`journalctl -u '${failed}'\``);
  });
}

function namesOf(bindings: readonly Binding[]): string[] {
  return bindings.map(({ unit }) => unit.Id);
}
