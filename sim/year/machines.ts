/** The acts that change agents' machines. Loose ends are left on purpose: the status has to name them later. */
import type { Memory } from "../../src/core/agent/contract.js";
import type { SiteId } from "../../src/core/base/ids.js";
import type { Dice } from "../dice.js";
import type { Host } from "../hosts/host.js";
import { GROUP, type Operator } from "./operator.js";

const AGENTS_MAX = 3;
const SITES_MAX = 3;
/** How long a machine stays cut off, minimum and maximum. Unit: ms. */
const CUT_MS = [500, 6000] as const;

export class Machines {
  readonly #operator: Operator;
  /** Each machine's state directory, as earlier backups have it. */
  readonly #backups = new Map<Host, Memory[]>();

  constructor(operator: Operator) {
    this.#operator = operator;
  }

  backUp(): void {
    for (const host of this.#operator.machines)
      this.#backups.set(host, [...(this.#backups.get(host) ?? []), host.memory]);
  }

  addAgent(dice: Dice): boolean {
    const { layout } = this.#operator;
    const site = this.#pickSite(dice);
    const agents = layout.get(site) ?? [];
    if (agents.length >= AGENTS_MAX) return false;
    const added = this.#newName(site);
    layout.set(site, [...agents, added]);
    this.#inAnyOrder(dice, () => this.#install(added, site));
    return true;
  }

  removeAgent(dice: Dice): boolean {
    const { layout, machines } = this.#operator;
    const spare = machines.filter(
      ({ site, databases }) => databases.size === 0 && (layout.get(site)?.length ?? 0) > 1,
    );
    if (spare.length === 0) return false;
    const host = dice.pick(spare);
    this.#unlist(host);
    this.#inAnyOrder(dice, () => this.#retire(dice, host));
    return true;
  }

  /** Under a new name, or under its own once the old machine is off for good. */
  replaceAgent(dice: Dice): boolean {
    const { layout, machines } = this.#operator;
    const old = dice.pick(machines);
    if (!this.#freeOfData(old)) return false;
    const hadData = old.databases.size > 0;
    if (dice.chance(0.3)) {
      old.scrap();
      this.#install(old.agent, old.site, hadData);
      return true;
    }
    const added = this.#newName(old.site);
    layout.set(old.site, [...(layout.get(old.site) ?? []), added]);
    this.#unlist(old);
    if (hadData) old.scrap();
    this.#inAnyOrder(dice, () => {
      this.#retire(dice, old);
      this.#install(added, old.site, hadData);
    });
    return true;
  }

  addSite(dice: Dice): boolean {
    const { layout, allSites, scene } = this.#operator;
    if (layout.size >= SITES_MAX) return false;
    this.#addSite(
      dice,
      dice.pick(allSites.filter((site) => !layout.has(site) && !this.#isInUse(site))),
      scene.hosts.hasData,
    );
    return true;
  }

  removeSite(dice: Dice): boolean {
    return this.#operator.layout.size > 2 && this.#removeSite(dice);
  }

  replaceSite(dice: Dice): boolean {
    const { layout, allSites, scene } = this.#operator;
    const free = allSites.filter((site) => !layout.has(site) && !this.#isInUse(site));
    if (free.length === 0) return false;
    const known = [...layout.keys()];
    this.#addSite(dice, dice.pick(free), scene.hosts.hasData);
    return this.#removeSite(dice, known);
  }

  reinstall(dice: Dice): boolean {
    const host = dice.pick(this.#operator.machines);
    if (!this.#freeOfData(host)) return false;
    host.powerOff();
    for (const { database } of host.databases.values()) database.wipe();
    host.removeAgent();
    this.#maybeCutOff(dice, host);
    host.start();
    return true;
  }

  /** Its state directory is put back from an older copy, with or without a reboot. */
  restoreAgent(dice: Dice): boolean {
    const host = dice.pick(this.#operator.machines);
    const backups = this.#backups.get(host);
    if (backups === undefined) return false;
    host.kill();
    host.memory = dice.chance(0.6) ? (backups[0] ?? {}) : dice.pick(backups);
    if (dice.chance(0.7)) host.powerOff();
    this.#maybeCutOff(dice, host);
    host.start();
    return true;
  }

  /** The copy boots beside the original, or before it. Then the original or the leader may be lost. */
  clone(dice: Dice): boolean {
    const { scene, machines, layout } = this.#operator;
    const { world, hosts, play } = scene;
    const site = this.#pickSite(dice);
    const original = dice.pick(machines.filter(({ agent }) => layout.get(site)?.includes(agent)));
    const isOff = dice.chance(0.5);
    if (isOff && dice.chance(0.6))
      this.#operator.ask({ kind: "hold", group: GROUP, by: "ben", reason: "cloning" });
    if (isOff) original.powerOff();
    hosts.clone(original);
    world.run(isOff ? dice.between(1, 6000) : 0);
    if (isOff) original.start();
    world.run(dice.spread(1, 3000));
    const { leader } = this.#operator;
    if (leader !== undefined && dice.chance(0.4))
      world.agenda.in(dice.between(...CUT_MS), play.inflict({ kind: "crash", atMs: 0, witness: leader.id }));
    this.#maybeCutOff(dice, original);
    if (dice.chance(0.4)) this.#operator.switchover(GROUP, dice.pick([...layout.keys()]));
    return true;
  }

  /** Mostly the primary, where the most can go wrong. */
  #pickSite(dice: Dice): SiteId {
    const { layout, state } = this.#operator;
    const primary = state?.groups[GROUP]?.ticket.site;
    return primary != null && layout.has(primary) && dice.chance(0.5)
      ? primary
      : dice.pick([...layout.keys()]);
  }

  #newName(site: SiteId): string {
    const { hosts } = this.#operator.scene;
    const names = new Set(hosts.all.filter((host) => host.site === site).map(({ agent }) => agent));
    return `${site}-${names.size + 1}`;
  }

  #isInUse(site: SiteId): boolean {
    return this.#operator.scene.hosts.all.some((host) => host.site === site && !host.isScrapped);
  }

  #install(agent: string, site: SiteId, hasData = false): void {
    this.#operator.scene.hosts.add(agent, site, { hasData });
  }

  #unlist({ agent, site }: Host): void {
    const { layout } = this.#operator;
    layout.set(site, layout.get(site)?.filter((one) => one !== agent) ?? []);
  }

  /** The machine is switched off, or only its agent is stopped, or it is forgotten and keeps running. */
  #retire(dice: Dice, host: Host): void {
    const how = dice.pick(["off", "off", "stopped", "forgotten"]);
    if (how === "off") host.scrap();
    // As the manual says: nothing else stops the service of a host whose gate never took effect.
    for (const [group, manager] of host.services)
      if (host.gates.get(group)?.isBypassed) manager.stop(() => undefined);
    if (how !== "stopped") return;
    host.stop();
    host.isKeptOff = true;
  }

  /** Changes the machines before or after the configuration. */
  #inAnyOrder(dice: Dice, change: () => void): void {
    const isFirst = dice.chance(0.5);
    if (isFirst) change();
    if (isFirst) this.#operator.scene.world.run(dice.spread(1, 2000));
    this.#operator.apply();
    if (!isFirst) change();
  }

  #addSite(dice: Dice, site: SiteId, hasData: boolean): void {
    const agent = this.#newName(site);
    this.#operator.layout.set(site, [agent]);
    this.#inAnyOrder(dice, () => this.#install(agent, site, hasData));
  }

  #removeSite(dice: Dice, among: readonly SiteId[] = [...this.#operator.layout.keys()]): boolean {
    const { layout, machines } = this.#operator;
    const site = dice.pick(among);
    if (!this.#vacate(site)) return false;
    const hosts = machines.filter((host) => host.site === site);
    layout.delete(site);
    for (const host of hosts) if (host.databases.size > 0) host.scrap();
    this.#inAnyOrder(dice, () => {
      for (const host of hosts) this.#retire(dice, host);
    });
    return true;
  }

  /** Nobody wipes the database that has the data. */
  #freeOfData({ databases, site }: Host): boolean {
    if (databases.size === 0) return true;
    const { hosts } = this.#operator.scene;
    return (
      this.#vacate(site) && hosts.databases(GROUP).some((one) => one.site !== site && one.mayAcknowledge)
    );
  }

  /** Moves every group away from the site. */
  #vacate(site: SiteId): boolean {
    const operator = this.#operator;
    const using = () =>
      Object.values(operator.state?.groups ?? {}).filter(
        ({ ticket, plan, routed, source }) =>
          plan?.status !== "done" || [ticket.site, routed?.site, source?.site].includes(site),
      );
    return operator.persist(
      () => operator.state !== undefined && using().length === 0,
      () => {
        for (const { id } of using())
          for (const to of operator.layout.keys()) if (to !== site) operator.switchover(id, to);
      },
    );
  }

  #maybeCutOff(dice: Dice, host: Host): void {
    const cutFrom = dice.pick([null, "witnesses", "witnesses", "all"] as const);
    if (cutFrom === null) return;
    host.cutFrom = cutFrom;
    this.#operator.scene.world.agenda.in(dice.between(...CUT_MS), () => {
      host.cutFrom = null;
    });
  }
}
