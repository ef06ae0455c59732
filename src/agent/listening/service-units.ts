/** Remembers which units serve each group, since a unit that has stopped no longer shows that. */
import { readdir } from "node:fs/promises";
import type { GroupPorts } from "../../config/endpoints.js";
import { databasePorts, type GroupResources } from "../../config/host-config.js";
import type { KnownListeners } from "./known-listeners.js";

/** Has a link for each started unit. */
const STARTED = { folder: "/run/systemd/units", prefix: "invocation:" } as const;
/** No service depends on these, or they come and go by themselves. */
const IGNORED = /^(systemd-|pointsman|run-|user(-runtime-dir)?@|(serial-|container-)?getty@|sshd?@)/;
/** A daemon that has been missing for longer is forgotten. Unit: ms. */
const FORGET_MS = 30_000;

export class ServiceUnits {
  readonly #groups: readonly GroupResources[];
  readonly #listeners: Pick<KnownListeners, "read">;
  readonly #checked = new Map<string, readonly number[]>();
  /** By port: the last unit that listened there. */
  readonly #owners = new Map<number, string>();
  /** `isSettled`: it has run for more than one reading, or since before this process. */
  #daemons: ReadonlyMap<string, { readonly seenMs: number; readonly isSettled: boolean }> | null = null;

  constructor(groups: readonly GroupResources[], listeners: Pick<KnownListeners, "read">) {
    this.#groups = groups;
    this.#listeners = listeners;
  }

  onPorts(ports: readonly GroupPorts[]): void {
    for (const one of ports)
      this.#checked.set(
        one.group,
        one.ports.map(({ port }) => port),
      );
  }

  /** Rejects when inconclusive. */
  async refresh(): Promise<void> {
    for (const { port, owner } of await this.#listeners.read())
      if (owner?.endsWith(".service")) this.#owners.set(port, owner);
      else this.#owners.delete(port);
    const [before, nowMs] = [this.#daemons, performance.now()];
    const daemons = new Map([...(before ?? [])].filter(([, { seenMs }]) => nowMs - seenMs < FORGET_MS));
    for (const link of await readdir(STARTED.folder)) {
      const name = link.slice(STARTED.prefix.length);
      if (link.startsWith(STARTED.prefix) && name.endsWith(".service") && !IGNORED.test(name))
        daemons.set(name, { seenMs: nowMs, isSettled: before?.has(name) ?? true });
    }
    this.#daemons = daemons;
  }

  /** The units that listen on the group's checked ports. A database's crash is its driver's to find. */
  behindChecks(group: string): readonly string[] {
    const ofDatabases = this.#groups.flatMap(databasePorts);
    const ports = (this.#checked.get(group) ?? []).filter((port) => !ofDatabases.includes(port));
    return [...new Set(ports.flatMap((port) => this.#owners.get(port) ?? []))];
  }

  /** The daemons that the group's service may depend on: all but those that are known to be only another group's. */
  others(group: string): readonly string[] {
    const unitsOf = ({ group: id, services = [] }: GroupResources): readonly string[] => [
      ...services.map(({ unit }) => unit),
      ...this.behindChecks(id),
    ];
    const own = this.#groups.filter((one) => one.group === group).flatMap(unitsOf);
    const foreign = new Set(this.#groups.flatMap(unitsOf).filter((name) => !own.includes(name)));
    const settled = [...(this.#daemons ?? [])].flatMap(([name, { isSettled }]) => (isSettled ? name : []));
    return [...new Set([...own, ...settled])].filter(
      (name) => name.endsWith(".service") && !foreign.has(name),
    );
  }
}
