/** `pointsman agent units`: ties the units of an agent's file to their leases, without stopping any that runs. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { HostConfig } from "../../../config/host-config.js";
import { HostError } from "../host-error.js";
import { AGENT_UNIT, databaseDropIn, FENCE_UNIT, sandboxLines } from "./database-units.js";
import { NEEDRESTART_FOLDER, needrestartFile } from "./needrestart.js";
import { type Binding, dropInOf, unfitFaults } from "./service-bindings.js";
import { bypassDropIn, EPOCH_FILE_NAME, LEASE_TEMPLATE, leaseDropIn } from "./service-deadline.js";
import { servicesOf } from "./services.js";
import { isStopped, mustSucceed, namesIn, showUnits } from "./systemctl.js";

const UNITS = "/etc/systemd/system";
const HEADER =
  "# Written by `pointsman agent units`. To change it, edit the agent's file and run that again.\n";
const RELOAD_MS = 90_000;
/** The agent's own time to stop, as in its unit. Unit: ms. */
const AGENT_STOP_MS = 15_000;

/**
 * `beforeStart`: by group, that command of its database. Calls `tell` with each change, and resolves with whether the
 * agent's own unit has changed. Rejects with a `HostError`, or with the file system's error.
 */
export async function installUnits(
  config: HostConfig & { readonly dataDir: string },
  databasePaths: readonly string[],
  beforeStart: ReadonlyMap<string, readonly string[]>,
  tell: (change: string) => void,
): Promise<boolean> {
  const groups = await Promise.all(
    [...servicesOf(config)].map(async ([group, services]) => ({
      group,
      services,
      bindings: await services.bindings(),
    })),
  );
  const fileOf = (unit: string): string => join(UNITS, `${unit}.d`, dropInName(config));
  for (const { bindings } of groups) {
    const unfit =
      unfitFaults(bindings, (unit) => existsSync(fileOf(unit)))[0]?.message ?? missingMount(bindings);
    if (unfit !== null) throw new HostError("hands_unit_unfit", `${unfit}. Nothing was changed`);
  }
  const dropIns = new Map<string, string>();
  const add = (unit: string, text: string): void =>
    void dropIns.set(fileOf(unit), (dropIns.get(fileOf(unit)) ?? "") + text);

  if (groups.length > 0 && write(join(UNITS, LEASE_TEMPLATE.name), LEASE_TEMPLATE.text, tell))
    await mustSucceed(["daemon-reload"], RELOAD_MS);
  for (const { group, services, bindings } of groups) {
    const { deadline } = services;
    for (const binding of bindings) add(binding.unit.Id, dropInOf(binding, deadline.unit));
    const stopOrder = bindings.map(({ unit }) => unit.Id).reverse();
    const atBoot = bypassDropIn(group, config.dataDir);
    add(deadline.unit, atBoot + leaseDropIn(stopOrder, services.stopMs));
    if (bindings.every(({ unit }) => isStopped(unit))) continue;
    // systemd stops a unit at once if it is bound to one that is inactive.
    const hasTime = (): boolean => (deadline.read() ?? 0) > performance.now();
    const isNew = !bindings.some(({ unit }) => namesIn(unit.BindsTo).includes(deadline.unit));
    if (isNew && !hasTime()) deadline.write(Number.POSITIVE_INFINITY);
    if (hasTime()) await mustSucceed(["start", deadline.unit], RELOAD_MS);
  }
  for (const { group, database } of config.groups) {
    const command = beforeStart.get(group);
    if (command === undefined || !database?.unit) continue;
    for (const { Id } of await showUnits([database.unit]))
      add(Id, databaseDropIn(command, config.dataDir, group));
  }
  const agentLines = sandboxLines(databasePaths);
  // Such an agent stops the services before it disarms the watchdog, and killing it meanwhile would reset the host.
  if (config.watchdog !== null && groups.length > 0) {
    const stopMs = AGENT_STOP_MS + Math.max(...groups.map(({ services }) => services.stopMs));
    agentLines.push(`TimeoutStopSec=${stopMs}ms`);
  }
  if (agentLines.length > 0) add(AGENT_UNIT, `[Service]\n${agentLines.join("\n")}\n`);
  const managed = groups.flatMap(({ bindings }) => bindings.map(({ unit }) => unit.Id));
  // Even without needrestart, which may be installed later.
  if (config.groups.length > 0)
    dropIns.set(needrestartPath(config), await needrestartFile(config.groups, managed));
  const changed: string[] = [];
  for (const [file, text] of dropIns) if (write(file, text, tell)) changed.push(file);
  for (const file of installedDropIns(config).filter((one) => !dropIns.has(one))) {
    rmSync(file);
    changed.push(file);
    tell(`removed ${file}`);
  }
  await mustSucceed(["daemon-reload"], RELOAD_MS);
  if (await lacksBootFence(config)) {
    await mustSucceed(["enable", FENCE_UNIT], RELOAD_MS);
    tell(`enabled ${FENCE_UNIT}`);
  }
  for (const { services } of groups)
    for (const { message } of await services.faults()) throw new HostError("hands_unit_unfit", message);
  return changed.includes(fileOf(AGENT_UNIT));
}

/**
 * The fence is only enabled, because starting it would shut out the clients of a host that serves. A host whose agent
 * has yet to run gets it with the agent's first start: if its setup stops here, nothing would open the fence.
 */
async function lacksBootFence({
  groups,
  dataDir,
}: HostConfig & { readonly dataDir: string }): Promise<boolean> {
  const [agent, fence] = await showUnits([AGENT_UNIT, FENCE_UNIT]);
  if (groups.length === 0 || agent === undefined || fence?.UnitFileState !== "disabled") return false;
  return (
    agent.UnitFileState === "enabled" ||
    !isStopped(agent) ||
    existsSync(join(dataDir, EPOCH_FILE_NAME)) ||
    groups.some(({ database, ports }) => database && ports)
  );
}

/** The files that `installUnits` has added to units and to needrestart for this agent. */
export function installedDropIns(config: HostConfig): string[] {
  const entries = existsSync(UNITS) ? readdirSync(UNITS) : [];
  const files = entries.map((entry) => join(UNITS, entry, dropInName(config)));
  return [...files, needrestartPath(config)].filter((file) => existsSync(file));
}

export function needrestartPath(config: HostConfig): string {
  return join(NEEDRESTART_FOLDER, dropInName(config));
}

/** Drop-ins apply in the order of their names, and this one must come after override.conf. */
function dropInName({ cluster, agent }: HostConfig): string {
  return `zz-pointsman-${cluster}.${agent}.conf`;
}

/** Binding a running unit to a mount that is not there would stop it. */
function missingMount(bindings: readonly Binding[]): string | null {
  const missing = bindings.filter(({ unit }) => unit.Id.endsWith(".mount") && isStopped(unit));
  const running = bindings.find(
    (one) => !isStopped(one.unit) && missing.some(({ unit }) => unit.Id === one.after),
  );
  return running === undefined
    ? null
    : `unit ${running.unit.Id} runs without ${running.after}, which is listed before it: start the mount, or stop the unit`;
}

/** Returns whether the file has changed. */
function write(file: string, text: string, tell: (change: string) => void): boolean {
  if (existsSync(file) && readFileSync(file, "utf8") === HEADER + text) return false;
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  writeFileSync(file, HEADER + text, { mode: 0o644, flush: true });
  tell(`wrote ${file}`);
  return true;
}
