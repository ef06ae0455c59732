/**
 * The ending `data`: everything is healed. The primary must write, and all other sites must follow it, with no repair
 * but `resume` and `rejoin`. Then it fails, and the same must hold at another site.
 */
import { findGroup } from "../src/core/model/config.js";
import type { State } from "../src/core/model/state.js";
import type { ClientRequest } from "./clients.js";
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { FIRST_GROUPS } from "./document.js";
import { leads } from "./world.js";

const [GROUP = ""] = FIRST_GROUPS;
/** Several plans, and the longest backoff of a rejoin. Unit: ms. */
const WITHIN_MS = 70_000;
const OPERATOR_MS = 1500;
/** Long enough for every witness to evaluate the standbys as fit. Unit: ms. */
const STEADY_MS = 3000;

export function playData(scene: Scene): void {
  const { world, hosts, play } = scene;
  play.heal(new Set(world.processes.map(({ id }) => id)));
  play.disturb();
  // On a slower network or disk, the short simulated lease lapses now and then, and each lapse stops the database.
  world.network.loss = 0;
  world.diskMs = [0, 5];
  world.run(OPERATOR_MS);
  for (const process of world.processes) world.start(process);
  for (const host of hosts.all) host.start();
  operate(scene);
  settle(scene);
  const site = stateOf(scene)?.groups[GROUP]?.ticket.site;
  const target = `${GROUP}/${site}/web` as const;
  world.outside.set(target, "refused");
  if (new Dice(world.options.seed, "data rounds").chance(0.5))
    for (const database of hosts.databases(GROUP)) if (database.site === site) database.kill();
  demand(world, "S4 FaultIsActedUpon", WITHIN_MS, `${GROUP} leaves ${site}`, () =>
    hosts.databases(GROUP).some((one) => one.site !== site && one.mayAcknowledge),
  );
  world.outside.set(target, "up");
  settle(scene);
}

function stateOf({ world }: Scene): State | undefined {
  return world.processes.find(leads)?.witness?.state;
}

function settle(scene: Scene): void {
  const { world } = scene;
  let sinceMs = world.agenda.nowMs;
  demand(world, "S12 DataRecovers", WITHIN_MS, "the primary writes, and all other sites follow it", () => {
    if (!isWhole(scene)) sinceMs = world.agenda.nowMs;
    return world.agenda.nowMs - sinceMs >= STEADY_MS;
  });
}

function isWhole(scene: Scene): boolean {
  const { config, groups } = stateOf(scene) ?? {};
  const { source, plan, notServed } = groups?.[GROUP] ?? {};
  if (config == null || source === undefined || plan?.status !== "done") return false;
  // An outage goes on if a restored cluster's names still lead elsewhere.
  const named = scene.world.outside.name(GROUP)?.site ?? source.site;
  if (notServed?.database !== undefined && named === source.site) return false;
  const isSynchronous = findGroup(config, GROUP)?.data?.lossBytes === null;
  return scene.hosts
    .databases(GROUP)
    .every(({ site, mayAcknowledge, waitsFor, following }) =>
      site === source.site
        ? mayAcknowledge && waitsFor.join() === source.synced.join() && scene.hosts.open(GROUP).includes(site)
        : following === source.site && source.synced.includes(site) === isSynchronous,
    );
}

/** An operator who does what `status` asks for, again and again. */
export function operate(scene: Scene): void {
  const { world, clients, hosts } = scene;
  world.agenda.in(OPERATOR_MS, () => operate(scene));
  const at = world.processes.find(leads)?.id;
  if (at === undefined) return;
  const ask = (wish: ClientRequest["wish"], group: string, to = ""): void =>
    clients.ask({ wish, group, to, at, patient: false });
  for (const { id, mode, proposal, failedSites, automaticAtMs } of Object.values(
    stateOf(scene)?.groups ?? {},
  )) {
    if (proposal !== null) ask("approve", id);
    else if (mode === "hold" || failedSites.length > 0 || automaticAtMs !== undefined) ask("resume", id);
  }
  // The request that ends this fault may have been lost.
  for (const { site } of stateOf(scene)?.maintenance ?? []) ask("end maintenance", "", site);
  const { source, ticket } = stateOf(scene)?.groups[GROUP] ?? {};
  // A first primary that was forced on an empty site is undone as its hold says: by a move to another.
  const holder = hosts.databases(GROUP).find(({ site }) => site === ticket?.site);
  if (source === undefined && holder?.log.length === 0)
    ask("planned despite checks", GROUP, hosts.databases(GROUP).find(({ log }) => log.length > 0)?.site);
  for (const database of hosts.databases(GROUP)) {
    if (database.diverged?.isWaiting === true) ask("discard", GROUP, database.site);
    if (database.site === source?.site && !database.mayAcknowledge)
      ask("accept restore", GROUP, database.site);
    // No agent starts a database before the group has had a primary.
    if (database.leftMs === Number.POSITIVE_INFINITY) database.start();
  }
}
