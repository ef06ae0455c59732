/**
 * What holds around a takeover (docs/internals/protocol.md), besides one primary. A
 * machine that has been in contact with a survivor never again acts for a superseded generation, even after a restart.
 * And the return of the lost machines costs the new primary nothing.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import { SKIPPED_EPOCHS, SKIPPED_NODE_IDS } from "../../src/core/state-machine/restore.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";
import { watchRaftMessages } from "./raft-messages.js";

const SUPERSEDED = "S1 SupersededStops";

export class TakeoverCheck {
  /** The witnesses and agents that have had time to learn of the takeover. */
  readonly told = new Set<string>();
  /** By group: the site that must let traffic in at every instant. */
  readonly serving = new Map<string, SiteId>();
  readonly #hosts: Hosts;

  constructor(world: World, hosts: Hosts) {
    this.#hosts = hosts;
    const { onChange } = hosts;
    hosts.onChange = (host, effect) => {
      onChange(host, effect);
      this.checkGates();
    };
    watchRaftMessages(world, ({ id }, { type, from }) => {
      if (this.told.has(id) && from < SKIPPED_NODE_IDS)
        throw new Violation(SUPERSEDED, `${id} sends ${type} as node ${from} of the old cluster`);
    });
  }

  checkGates(): void {
    const hosts = this.#hosts;
    for (const host of hosts.all)
      for (const [group, { epoch }] of host.gates) {
        if (!host.passes(group)) continue;
        if (this.told.has(host.agent) && epoch < SKIPPED_EPOCHS)
          throw new Violation(
            SUPERSEDED,
            `${host.agent} serves ${group} under epoch ${epoch} of the old cluster`,
          );
      }
    for (const [group, site] of this.serving)
      if (!hosts.open(group).includes(site))
        throw new Violation(
          "S4 RejoinIsHarmless",
          `site ${site} stops serving ${group} while machines return`,
        );
  }
}
