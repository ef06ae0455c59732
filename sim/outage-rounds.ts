/**
 * A long outage that no failover can end, or a long false impression of one. Few random faults outlast the bounds of
 * checks/served.ts, so plans with `longOutage` add one where their ending leaves the cluster in an unusual state.
 */
import type { Scene } from "./demand.js";
import { Dice } from "./dice.js";
import type { Host } from "./hosts/host.js";

/** Longer than a witness may take to page. Unit: ms. */
export const LONG_OUTAGE_MS = 40_000;
const GROUP = "shop";

type Undo = () => void;

export function playLongOutage(scene: Scene): void {
  const { world, hosts, play } = scene;
  const dice = new Dice(world.options.seed, "long outage");
  const primary = world.outside.name(GROUP)?.site;
  const standbys = hosts.all.filter(({ site }) => site !== primary);
  const loseLeader = (): Undo[] =>
    dice
      .shuffled(world.processes)
      .slice(1)
      .map(({ id }) => play.inflict({ atMs: 0, kind: "crash", witness: id }));
  const maybeLoseLeader = (): Undo[] => (dice.chance(0.5) ? loseLeader() : []);
  const causes: (() => Undo[])[] = [
    () => [...loseLeader(), ...cutOffPrimary(scene, primary)],
    () => [...maybeLoseLeader(), ...hosts.all.map(powerOff), ...silenceSites(scene)],
  ];
  if (hosts.all.length > 0)
    causes.push(
      () => [...loseLeader(), ...standbys.map(powerOff)],
      () => [...maybeLoseLeader(), ...breakGates(scene)],
    );
  if (hosts.hasData) causes.push(() => [...maybeLoseLeader(), ...makeReadOnly(scene)]);
  const resume = play.pause();
  play.disturb();
  const undos = dice.pick(causes)();
  world.run(LONG_OUTAGE_MS);
  for (const undo of undos) undo();
  resume();
}

function powerOff(host: Host): Undo {
  if (!host.isPowered) return () => undefined;
  host.powerOff();
  return () => host.start();
}

/** The failsafe keeps it serving. */
function cutOffPrimary({ play }: Scene, site = ""): Undo[] {
  return [play.inflict({ atMs: 0, kind: "site_apart", site, isHeard: false })];
}

/** A site's checks do not depend on its simulated hosts. */
function silenceSites({ world, play }: Scene): Undo[] {
  return world.options.config.sites.map(({ id }) =>
    play.inflict({ atMs: 0, kind: "service", target: `${GROUP}/${id}/web`, state: "silent" }),
  );
}

function breakGates({ hosts, play }: Scene): Undo[] {
  return hosts.all.map(({ agent }) => play.inflict({ atMs: 0, kind: "host_tools", agent, state: "fail" }));
}

function makeReadOnly({ hosts }: Scene): Undo[] {
  return hosts.databases(GROUP).map(({ ailments }) => {
    ailments.add("refusing");
    return () => void ailments.delete("refusing");
  });
}
