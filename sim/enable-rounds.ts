/**
 * The ending `enable`: the service is live before its hosts have agents. In the midst of the storm they are started,
 * and the groups leave mode `observe` or get `fence: agent`. In the end one site serves each group, under a lease.
 */
import type { AdminRequest } from "../src/core/model/admin.js";
import type { ClusterConfig, GroupConfig } from "../src/core/model/config.js";
import { configSourceOf } from "../src/core/model/config-change.js";
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { leads } from "./world.js";

/** How the groups are configured at first. */
export type LiveStart = "observe" | "unfenced";

const WITHIN_MS = 60_000;
const OPERATOR_MS = 500;

export function beforeEnabling(config: ClusterConfig, from: LiveStart): ClusterConfig {
  const unfenced = ({ failsafe: _, powerOff: __, ...group }: GroupConfig): GroupConfig => ({
    ...group,
    fence: { kind: "none" },
    sites: group.sites.map(({ agents: _, anyAgent: __, ...site }) => site),
  });
  const groups = config.groups.map(from === "observe" ? (group) => ({ ...group, mode: from }) : unfenced);
  return { ...config, groups };
}

/** Plays the storm too. `whole`: the configuration once the groups are enabled. */
export function playEnable(
  { world, hosts, clients, play }: Scene,
  whole: ClusterConfig,
  stormMs: number,
): void {
  const { processes, agenda, options } = world;
  const dice = new Dice(options.seed, "enable rounds");
  const stateNow = () => processes.find(leads)?.witness?.state;
  for (const host of hosts.all) {
    host.removeAgent();
    if (new Dice(options.seed, `founding ${host.agent}`).pick([false, true]))
      host.founding = options.config.groups.filter(({ mode }) => mode === "observe").map(({ id }) => id);
    agenda.in(dice.between(0, stormMs * 0.7), () => host.start());
  }
  const enable = (): void => {
    const [leader, state] = [processes.find(leads), stateNow()];
    if ((state?.config?.version ?? 0) > whole.version) return;
    agenda.in(OPERATOR_MS, enable);
    if (leader === undefined || state?.config == null) return;
    const author = { by: "ann", reason: "", text: "" };
    const config = { ...whole, version: whole.version + 1 };
    const request: AdminRequest =
      configSourceOf(state) === "files"
        ? { kind: "config_adopt", source: "cluster", version: whole.version, ...author }
        : { kind: "config_apply", config, hash: "enabled", change: { ...author, summary: [] } };
    world.request(leader, request, () => undefined);
  };
  agenda.in(dice.between(stormMs * 0.2, stormMs * 0.6), enable);
  play.storm();

  play.heal(new Set(processes.map(({ id }) => id)));
  world.network.loss = 0;
  const operate = (): void => {
    for (const process of processes) world.start(process);
    for (const host of hosts.all) host.start();
    for (const { id, proposal } of Object.values(stateNow()?.groups ?? {})) {
      const wish = proposal === null ? "resume" : "approve";
      clients.ask({ wish, group: id, at: dice.pick(processes).id, patient: false });
    }
    agenda.in(4 * OPERATOR_MS, operate);
  };
  operate();
  const isProtected = ({ id }: GroupConfig): boolean =>
    hosts.open(id).length === 1 &&
    stateNow()?.groups[id]?.ticket.ungated === undefined &&
    hosts.all.every(({ gates }) => gates.get(id)?.isBypassed !== true);
  demand(world, "S4 PrimaryServes", WITHIN_MS, "every group is served, and only under a lease", () =>
    whole.groups.every(isProtected),
  );
}
