/** What can happen to a healthy pair of databases. Each act asserts that its fault had the intended effect. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { StepName } from "../../../../src/core/model/state.js";
import { PLACE, PLACES } from "../tickets/deployment.js";
import { HOSTS, type HostName } from "../tickets/network.js";
import type { Unit } from "../tickets/unit.js";
import { Barrier } from "./barrier.js";
import { boot, cutOff, killForGood, powerOff, preventStart, setHook } from "./faults.js";
import type { Act } from "./play.js";
import { type DataScene, dataAt } from "./scene.js";

export const LEASE_MS = 3000;

export const switchover: Act = async (scene, { standby }) => {
  await scene.beginMove(standby);
  await scene.writers.served(standby);
};

export const databaseKilled: Act = async ({ servers, writers }, { primary, standby }) => {
  servers[primary].kill();
  await writers.served(standby);
};

/** Unlike `databaseKilled`, this also moves a group that can lose writes. */
export const databaseKilledForGood: Act = async (scene, { primary, standby }) => {
  await killForGood(scene, primary);
  await scene.writers.served(standby);
};

/** The fault lasts until the standby has served for a while, in which a second writable database would show. */
function failsOver(begin: (scene: DataScene, site: HostName) => unknown, end: typeof begin): Act {
  return async (scene, { primary, standby }) => {
    await begin(scene, primary);
    await scene.writers.served(standby);
    await sleep(500);
    assert.ok(
      !(await scene.servers[primary].isWritable().catch(() => false)),
      "the old primary is still writable",
    );
    await end(scene, primary);
  };
}

export const siteCutOff = failsOver(
  (scene, site) => cutOff(scene, site, true),
  (scene, site) => cutOff(scene, site, false),
);
export const cutOffWithClients = failsOver(
  ({ on }, site) => on.network.lab.isolate(PLACE[site]),
  ({ on }) => on.network.lab.heal(),
);
export const agentFrozen = failsOver(
  ({ on }, site) => on.agent(site).signal("SIGSTOP"),
  ({ on }, site) => on.agent(site).signal("SIGCONT"),
);
export const agentDead = failsOver(
  ({ on }, site) => on.agent(site).powerOff(),
  ({ on }, site) => on.agent(site).start(),
);
export const primaryRebooted = failsOver(powerOff, (scene, site) => boot(scene, site, 1000));

export const standbyDies: Act = async (scene, { primary, standby }) => {
  await powerOff(scene, standby);
  await scene.writers.served(primary);
  await boot(scene, standby);
};

export const bothRebooted: Act = async (scene) => {
  await Promise.all(HOSTS.map((site) => powerOff(scene, site)));
  await Promise.all(HOSTS.map((site) => boot(scene, site)));
};

export const witnessesLost: Act = async ({ on, writers }, { primary }) => {
  const streak = (): number | undefined => writers.latest(primary, primary, 0)?.streak;
  const before = streak();
  await Promise.all(PLACES.map((place) => on.witness(place).powerOff()));
  await sleep(2 * LEASE_MS);
  await writers.served(primary);
  await Promise.all(PLACES.map((place) => on.witness(place).start()));
  await on.heard(primary);
  await writers.served(primary);
  assert.equal(streak(), before, "the primary's writes were interrupted");
};

/** The leader is held where it learns that the step has begun. The victim is restarted as its unit says. */
export function killedIn(
  step: StepName,
  victim: "leader" | "old-agent" | "new-agent",
  isPlanned = true,
): Act {
  return async (scene, { primary, standby }) => {
    const { on, servers } = scene;
    const leader = await on.leader();
    const unit =
      victim === "leader" ? on.witness(leader) : on.agent(victim === "old-agent" ? primary : standby);
    const { lastEpoch } = (await scene.report()).group;
    const barrier = new Barrier(on.host(leader), new RegExp(`"step_begun".*: ${step} begun`));
    // Otherwise a group that can lose writes would restart its database in place.
    const repair = isPlanned || scene.setup.lossBytes === null ? null : preventStart(scene, primary);
    // The barrier or the kill may take the answer with it.
    if (isPlanned) scene.beginMove(standby).catch(() => {});
    else servers[primary].kill();
    await barrier.reached();
    repair?.();
    await crashAt(barrier, unit);
    await scene.see(
      "the switch ends",
      ({ group: { plan } }) => plan !== null && plan.epoch > lastEpoch && plan.status !== "running",
    );
  };
}

/** The signal is sent before the barrier is lifted, and the restart comes after that. */
function crashAt(barrier: Barrier, unit: Unit): Promise<void> {
  const restarted = unit.crash();
  barrier.lift();
  return restarted;
}

/** Holds that site's agent when the job has succeeded, before it can tell the leader. */
function beforeReport({ on }: DataScene, site: HostName, job: "drain" | "promote"): Barrier {
  return new Barrier(on.host(site), new RegExp(`database: ${job}( to \\w+)? is done`));
}

/** The agent dies after its job has taken effect, and at the latest when it ends. So its successor runs it again. */
export function agentKilledDuring(activity: "shutdown" | "promotion"): Act {
  return async (scene, { primary, standby }) => {
    const site = activity === "shutdown" ? primary : standby;
    const barrier = beforeReport(scene, site, activity === "shutdown" ? "drain" : "promote");
    const killed = scene.servers[site].during(activity).then(() => crashAt(barrier, scene.on.agent(site)));
    await Promise.all([killed, scene.beginMove(standby)]);
  };
}

async function rolledBack(scene: DataScene, to: HostName): Promise<void> {
  await scene.see(
    "the switchover is rolled back",
    ({ group: { plan } }) => plan?.kind === "rollback" && plan.status === "done",
  );
  await scene.writers.served(to);
}

export const promotionFails: Act = async (scene, { primary, standby }) => {
  const repair = await scene.servers[standby].impair("unpromotable");
  await scene.beginMove(standby);
  await scene.see("the promotion fails", ({ group: { plan } }) =>
    plan?.steps.some(
      ({ step, status }) => step === "promote" && (status === "failed" || status === "unknown"),
    ),
  );
  await rolledBack(scene, primary);
  await repair();
};

/** The new site is promoted, but nobody hears of it. Both sites then branch off the same history. */
export const promotionUnseen: Act = async (scene, { primary, standby }) => {
  const barrier = beforeReport(scene, standby, "promote");
  await scene.beginMove(standby);
  await barrier.reached();
  cutOff(scene, standby, true);
  barrier.lift();
  await rolledBack(scene, primary);
  cutOff(scene, standby, false);
};

export const rollbackAfterWrites: Act = async (scene, { primary, standby }) => {
  setHook(scene, "route", standby, "hangs");
  await scene.beginMove(standby);
  await scene.writers.served(standby);
  setHook(scene, "route", standby, "fails");
  await rolledBack(scene, primary);
  setHook(scene, "route", standby, "works");
};

export const standbyThenPrimaryDie: Act = async (scene, { primary, standby }) => {
  await powerOff(scene, standby);
  await scene.writers.served(primary);
  // An asynchronous standby may take over until the primary has missed it, or is too far ahead.
  if (scene.setup.lossBytes !== null) {
    await scene.servers[primary].fill(1.2 * scene.setup.lossBytes);
    await scene.see("the standby is unfit", (report) => dataAt(report, standby)?.unfit);
  }
  await powerOff(scene, primary);
  await boot(scene, standby);
  await scene.see("the primary is seen down", ({ sites }) =>
    sites.some(({ site, verdict }) => site === primary && verdict === "down"),
  );
  await sleep(2 * LEASE_MS);
  assert.equal((await scene.requestMove(standby)).kind, "refused");
  assert.equal(await scene.servers[standby].isWritable(), false, "the standby was promoted");
  await boot(scene, primary);
  await scene.writers.served(primary);
};
