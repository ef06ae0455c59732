/**
 * Short storms that focus on leases: the primary's service fails while its agents are stopped, killed, asleep or cut
 * off, and the leader may fail too. Nearly every run therefore has several leases that must expire; a run of the whole
 * simulator has one.
 */
import { watchOnePrimary } from "../../sim/checks/one-primary.js";
import { Clients } from "../../sim/clients.js";
import { Dice } from "../../sim/dice.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import { FaultPlayer } from "../../sim/fault-player.js";
import type { Fault } from "../../sim/faults/faults.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { Violation } from "../../sim/violation.js";
import { World } from "../../sim/world.js";

/** By then the first primary serves. */
const CALM_MS = 3500;
const WITNESSES = ["w-a", "w-b", "w-c"];
/** Long enough for a failover, its hold-down and the next one. */
const ACT_MS = 5000;
const ACTS = 3;

function drawFaults(dice: Dice): Fault[] {
  return Array.from({ length: ACTS }, (_, act): Fault[] => {
    const site = act % 2 === 0 ? "a" : "b";
    const agent = `${site}-1`;
    const atMs = CALM_MS + act * ACT_MS + dice.between(0, 500);
    const near = { atMs: atMs + dice.between(-100, 700), forMs: dice.spread(1000, 4000) };
    const witness = dice.pick(WITNESSES);
    const silenced: Fault = dice.pick<Fault>([
      { ...near, kind: "agent_pause", agent },
      { ...near, kind: "agent_pause", agent },
      { ...near, forMs: dice.spread(20, 800), kind: "agent_crash", agent },
      { ...near, kind: "host_sleep", agent },
      { ...near, kind: "isolate", place: `site ${site}` },
      { ...near, kind: "host_tools", agent, state: dice.pick(["fail", "crawl"]) },
      { ...near, kind: "late", from: witness, to: `site ${site}`, ms: 900 },
    ]);
    const lost: Fault = dice.pick<Fault>([
      { ...near, kind: "crash", witness },
      { ...near, kind: "pause", witness },
      { ...near, kind: "isolate", place: witness },
      { ...near, kind: "clog", from: witness, to: "*" },
    ]);
    const service: Fault = {
      atMs,
      forMs: ACT_MS - 700,
      kind: "service",
      target: `shop/${site}/web`,
      state: "refused",
    };
    if (dice.chance(0.3)) return [service, ...alone(witness, site, near)];
    return dice.chance(0.5) ? [service, silenced] : [service, silenced, lost];
  })
    .flat()
    .sort((a, b) => a.atMs - b.atMs);
}

/** Isolates the site together with one witness, possibly the leader. */
function alone(
  witness: string,
  site: string,
  when: { readonly atMs: number; readonly forMs: number },
): Fault[] {
  const others = WITNESSES.filter((other) => other !== witness);
  return [witness, `site ${site}`].flatMap((inside) =>
    others.flatMap((outside): Fault[] => [
      { ...when, kind: "cut", from: inside, to: outside },
      { ...when, kind: "cut", from: outside, to: inside },
    ]),
  );
}

/** Plays one storm; null: no two sites served at once, and every agent kept its guarantees. */
export function playLeaseStorm(seed: number): { readonly checker: string; readonly what: string } | null {
  const dice = new Dice(seed, "lease storm");
  const plan: Plan = {
    format: 1,
    seed,
    cluster: { ...SMALL_CLUSTER, agents: dice.pick([1, 1, 2]), fence: dice.chance(0.2) },
    loss: dice.pick([0, 0, 0.05]),
    delayMs: dice.pick([
      [1, 5],
      [30, 50],
    ]),
    diskMs: [0, 5],
    stormMs: CALM_MS + ACTS * ACT_MS,
    faults: drawFaults(dice),
    ending: { kind: "starve", alive: [] },
  };
  const { loss, delayMs, diskMs } = plan;
  const world = new World({ seed, config: documentOf(plan.cluster), loss, delayMs, diskMs });
  const hosts = new Hosts(world);
  watchOnePrimary(world, hosts);
  try {
    new FaultPlayer(plan, { world, clients: new Clients(world), hosts }).storm();
    return null;
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { checker: error.checker, what: error.message };
  }
}
