/**
 * Decides which of the kernel's gates a new process keeps open (docs/internals/protocol.md, F7).
 *
 * A group's gate is adopted if it still admits traffic and the group has the resources that the gate was built
 * for. The table itself identifies these resources: it carries a fingerprint of each group.
 *
 * A saved firewall brings a table back with its timers restarted, so the table also names its boot.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { GroupResources } from "../../../config/host-config.js";
import type { Slot } from "../../../core/agent/contract.js";
import { plain } from "../addresses/neighbours.js";
import type { GateListing, GuardedAddress } from "./gate-listing.js";
import type { GateRules } from "./gate-rules.js";

/** A gate that stays open across the restart. */
export interface AdoptedGate {
  readonly slot: Slot;
  /** When it stops admitting traffic, on the host's monotonic clock (`hostMs`). Unit: ms. */
  readonly untilMs: number;
  /** Its wall-clock condition. Unit: ms since 1970. */
  readonly untilWallMs: number;
}

export interface Adoption {
  readonly openGates: ReadonlyMap<string, AdoptedGate>;
  /** The listed groups that were changed or removed since, and the addresses that their gates guard. */
  readonly outdated: ReadonlyMap<string, readonly GuardedAddress[]>;
}

/** `at`: both clocks, read just before the listing was made. */
export function adoptionOf(
  listing: GateListing,
  groups: readonly GroupResources[],
  at: { readonly hostMs: number; readonly wallMs: number },
): Adoption {
  const wanted = new Map(groups.map((group) => [group.group, group]));
  const openGates = new Map<string, AdoptedGate>();
  const outdated = new Map<string, readonly GuardedAddress[]>();
  const isSaved = listing.fingerprints?.has(bootMark()) !== true;
  for (const [name, { addresses, opening }] of listing.groups) {
    const group = wanted.get(name);
    const isSame =
      group !== undefined && groupFingerprints(group).some((one) => listing.fingerprints?.has(one));
    if (!isSame) outdated.set(name, addresses);
    if (!isSame || isSaved || opening === null) continue;
    const untilWallMs = opening.untilWallMs ?? at.wallMs + opening.timerMs;
    const leftMs = Math.min(opening.timerMs, untilWallMs - at.wallMs);
    if (leftMs > 0) openGates.set(name, { slot: opening.slot, untilMs: at.hostMs + leftMs, untilWallMs });
  }
  return { openGates, outdated };
}

/** For the rules as a whole, which another release or kernel may write differently, each group, and the boot. */
export function fingerprints(rules: GateRules): string[] {
  return [digest([rules.features, rules.build(0)]), ...rules.groups.flatMap(groupFingerprints), bootMark()];
}

/** Whether the listed tables are exactly what these rules would build. */
export function isBuiltFrom({ fingerprints: found, tables }: GateListing, rules: GateRules): boolean {
  return (
    rules.families.every((family) => tables.some((table) => table.family === family)) &&
    fingerprints(rules).every((one) => found?.has(one))
  );
}

/** Ports may change under an open gate, because the new rules keep its timer. 0.5.0 knows only the first of these. */
function groupFingerprints(group: GroupResources): string[] {
  return (group.ports === null ? [group] : [group, { ...group, ports: null }]).map(groupFingerprint);
}

/** Hooks, watches and `allow` can change while the group serves. A change here shuts gates on upgrade. */
function groupFingerprint({ group, addresses, keepalived, ports, routes }: GroupResources): string {
  return digest([
    group,
    addresses.map((one) => `${plain(one.address)}/${one.prefix} ${one.interface}`).sort(),
    keepalived ?? null,
    ports?.ports.map(({ protocol, from, to }) => `${protocol} ${from}-${to}`).sort() ?? null,
    ports?.refuse ?? null,
    routes
      .map((one) => `${one.socket} ${one.kind === "bird" ? one.protocol : `${one.prefix} ${one.nextHop}`}`)
      .sort(),
  ]);
}

function bootMark(): string {
  return `boot_${digest(readFileSync("/proc/sys/kernel/random/boot_id", "utf8"))}`;
}

function digest(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 32);
}
