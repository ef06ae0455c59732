/**
 * The ending that tests readiness. After the storm everything is repaired. Then each round injects a few lasting faults
 * and asks for the status; if that says "ready", the primary fails.
 */
import type { StatusReport } from "../src/core/model/admin.js";
import { findGroup } from "../src/core/model/config.js";
import type { GroupState, State } from "../src/core/model/state.js";
import type { Readiness } from "../src/core/model/status/readiness.js";
import { checkSaid, NOTICED_MS, OBSTACLES_HOLD, READY_IS_TRUE } from "./checks/readiness.js";
import { demand, type Scene } from "./demand.js";
import type { ReadinessRound } from "./fault-plan.js";
import type { Fault } from "./faults/faults.js";
import { Violation } from "./violation.js";
import { leads, type World } from "./world.js";

const GROUP = "shop";
/** Plans that the storm left running, hold-downs, and a round of preflight checks. Unit: ms. */
const READY_WITHIN_MS = 90_000;
const MOVED_WITHIN_MS = 60_000;
/** Time to detect a refused service and decide the failover; shorter than a hold-down. Unit: ms. */
const DECIDED_WITHIN_MS = 2400;
/** Until the probes that were under way have ended; shorter than a hold-down. Unit: ms. */
const REPAIRED_MS = 1000;
/** Longer than a witness takes to stop, and a client of the storm to give up. Unit: ms. */
const QUIET_MS = 3000;

export function playReadiness(scene: Scene, rounds: readonly ReadinessRound[]): void {
  const { world, clients, hosts, play } = scene;
  play.heal(new Set(world.processes.map(({ id }) => id)));
  world.network.loss = 0;
  world.diskMs = [0, 5];
  for (let turn = 0; turn < 2; turn++) {
    for (const process of world.processes) world.start(process);
    for (const host of hosts.all) host.start();
    world.run(QUIET_MS);
  }
  const isOver = (): boolean =>
    clients.regretsAhead === 0 &&
    clients.asked.every(({ wish, answeredAtMs }) => !wish.patient || answeredAtMs !== null);
  demand(world, "S2 AllAreTold", READY_WITHIN_MS, "every patient client has an answer", isOver);
  for (const round of rounds) playRound(scene, round);
}

function playRound(scene: Scene, { faults, fails }: ReadinessRound): void {
  const { world, hosts, play } = scene;
  const person = personAt(scene);
  demand(world, OBSTACLES_HOLD, READY_WITHIN_MS, `${GROUP} is ready, since nothing is broken`, () => {
    person.resumes();
    person.approves();
    // A resume that is still on its way would admit another candidate after the answer.
    const isAsking = scene.clients.asked.some(
      ({ wish, answeredAtMs }) => wish.patient && answeredAtMs === null,
    );
    // The leader may have stepped down while it was asked.
    return !isAsking && askStatus(world)?.state === "ready" && world.processes.some(leads);
  });
  const { ticket, lastEpoch, lastSwitchAtMs, plan } = groupOf(world) ?? {};
  const { holdDownMs = 0 } = findGroup(world.options.config, GROUP) ?? {};
  const sinceMs = (statusOf(world)?.clusterTimeMs ?? 0) - (lastSwitchAtMs ?? Number.NEGATIVE_INFINITY);
  if (sinceMs < holdDownMs && plan?.kind === "failover" && plan.from !== null)
    throw new Violation(READY_IS_TRUE, `${GROUP} is ready ${sinceMs} ms after a failover`);
  const primary = ticket?.site ?? "";
  const affectsPrimary = (fault: Fault): boolean =>
    (fault.kind === "service" && fault.target.startsWith(`${GROUP}/${primary}/`)) ||
    (fault.kind === "host_unable" &&
      hosts.all.some(({ agent, site }) => agent === fault.agent && site === primary));
  const repairs = faults.filter((fault) => !affectsPrimary(fault)).map((fault) => play.inflict(fault));
  // Without new faults the primary fails at once: "ready" must hold from the moment it is reported.
  if (repairs.length > 0) world.run(NOTICED_MS);
  const said = askStatus(world);
  const state = newestState(world);
  const group = state?.config == null ? undefined : findGroup(state.config, GROUP);
  const isSteady = said !== null && groupOf(world)?.lastEpoch === lastEpoch && world.processes.some(leads);
  if (isSteady && repairs.length > 0 && state?.config != null && group !== undefined)
    checkSaid({ world, hosts, state, config: state.config, group }, said);
  // A route that points elsewhere, a site that would refuse clients and an open port must not stop the failover.
  const harmless = ["route_mismatch", "not_listening", "port_unfenced"];
  if (isSteady && said.obstacles.every(({ code }) => harmless.includes(code))) {
    const isDark = fails === "site";
    repairs.push(...failPrimary(scene, primary, isDark));
    expectMove(scene, said, lastEpoch ?? 0, isDark ? MOVED_WITHIN_MS : DECIDED_WITHIN_MS);
  }
  for (const repair of repairs) repair();
  world.run(REPAIRED_MS);
}

/** Returns what repairs it. */
function failPrimary({ world, play }: Scene, site: string, isDark: boolean): (() => void)[] {
  if (!isDark)
    return [play.inflict({ kind: "service", atMs: 0, target: `${GROUP}/${site}/web`, state: "refused" })];
  const witnesses = world.options.config.witnesses.filter((one) => one.site === site);
  return [
    play.inflict({ kind: "isolate", atMs: 0, place: `site ${site}` }),
    ...witnesses.map(({ id }) => play.inflict({ kind: "crash", atMs: 0, witness: id })),
  ];
}

function expectMove(scene: Scene, said: Readiness, epoch: number, decidedMs: number): void {
  const { world } = scene;
  const person = personAt(scene);
  const isDark = decidedMs === MOVED_WITHIN_MS;
  const what = `${GROUP} was ready (${JSON.stringify(said)})`;
  demand(world, READY_IS_TRUE, decidedMs, `${what}, and a failover is decided`, () => {
    const group = groupOf(world);
    return group?.lastEpoch !== epoch || (said.needsApproval && group.proposal !== null);
  });
  demand(world, READY_IS_TRUE, MOVED_WITHIN_MS, `${what}, and the failover ends`, () => {
    person.approves();
    const group = groupOf(world);
    return group?.lastEpoch !== epoch && group?.plan?.status !== "running";
  });
  const { plan } = groupOf(world) ?? {};
  // Nothing probes a cold standby's service beforehand, and the status has said so.
  const isCold = said.cautions?.some(({ code }) => code === "cold_standby") === true;
  if (isCold && plan?.status === "failed" && plan.endReason?.includes("[target_unknown]")) return;
  // If the dark site has a witness, the majority for the preferred standby may be lost with it.
  if (plan?.epoch !== epoch + 1 || plan.status !== "done" || (plan.to !== said.to && !isDark))
    throw new Violation(READY_IS_TRUE, `${what}, and then: ${JSON.stringify(plan)}`);
}

/** An operator who does the manual steps whenever they are needed. */
function personAt({ world, clients }: Scene): { resumes(): void; approves(): void } {
  const done = new Set<string>();
  const ask = (wish: "resume" | "approve", cause: string): void => {
    const leader = world.processes.find(leads);
    if (leader === undefined || done.has(cause)) return;
    done.add(cause);
    clients.ask({ wish, group: GROUP, at: leader.id, patient: true });
  };
  return {
    resumes: () => {
      const group = groupOf(world);
      if (group === undefined || group.plan?.status === "running") return;
      const { mode, failedSites, automaticAtMs, proposal, lastEpoch } = group;
      if (
        mode === "hold" ||
        failedSites.length > 0 ||
        automaticAtMs !== undefined ||
        proposal?.rejected != null
      )
        ask("resume", `resume ${lastEpoch} ${Math.floor(world.agenda.nowMs / QUIET_MS)}`);
    },
    approves: () => {
      const { proposal } = groupOf(world) ?? {};
      if (proposal != null) ask("approve", `approve ${proposal.index}`);
    },
  };
}

function askStatus(world: World): Readiness | null {
  return statusOf(world)?.groups[0]?.readiness ?? null;
}

/** The leader's answer; null if there is no leader. */
function statusOf(world: World): StatusReport | null {
  const leader = world.processes.find(leads);
  let answer: StatusReport | null = null;
  if (leader !== undefined)
    world.request(
      leader,
      { kind: "status", linearizable: false, filter: { groups: [GROUP] } },
      (response) => {
        if (response.kind === "status") answer = response.status;
      },
    );
  return answer;
}

function newestState({ processes }: World): State | undefined {
  const states = processes.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  return states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0];
}

function groupOf(world: World): GroupState | undefined {
  return newestState(world)?.groups[GROUP];
}
