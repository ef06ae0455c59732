/**
 * What a `client` check meets: a resolver at each witness that caches for the whole TTL, the network to the site that
 * the name or address leads to, its gate, and its services. `Outside.set` on the check's key breaks the path itself.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import { cacheSeconds, findGroup, groupOfTarget, targetKey } from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import type { Process, World } from "../world.js";

const RTT_MS = 10;

export class ClientPath {
  /** The sites whose hosts let the check in; null: it has no agents. */
  openSites: (group: string) => readonly SiteId[] | null = () => null;
  readonly #world: World;
  readonly #cached = new Map<string, { readonly site: SiteId | undefined; readonly untilMs: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  probe({ id, witness }: Process, key: string): ProbeResult {
    const {
      outside,
      network,
      agenda: { nowMs },
    } = this.#world;
    const config = witness?.config;
    const group = config && findGroup(config, groupOfTarget(key));
    if (config == null || group == null) return { kind: "failed", text: "no such group" };
    const open = this.openSites(group.id);
    const found =
      group.route.length > 0
        ? outside.name(group.id)?.site
        : (open?.[0] ?? witness?.state.groups[group.id]?.ticket.site ?? undefined);
    const old = this.#cached.get(`${id} ${key}`);
    const entry =
      old !== undefined && nowMs < old.untilMs
        ? old
        : { site: found, untilMs: nowMs + 1000 * cacheSeconds(config, group) };
    this.#cached.set(`${id} ${key}`, entry);
    const at = group.sites.find(({ site }) => site === entry.site);
    if (at === undefined) return { kind: "ambiguous", text: "this name has no address" };
    if (network.isBlocked(id, `site ${at.site}`) || open?.includes(at.site) === false)
      return { kind: "ambiguous", text: "no answer" };
    const isBroken = at.targets.some(
      (one) => (one.required || one.atPrimary) && !outside.isUp(targetKey(group.id, at.site, one.id), id),
    );
    return isBroken
      ? { kind: "definite", rttMs: RTT_MS, text: "status 503" }
      : outside.probe(key, id, RTT_MS, nowMs);
  }
}
