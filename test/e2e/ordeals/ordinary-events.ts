/**
 * Makes tests of the events of `npm run bench -- harm`, on a cluster as `pointsman init` sets it up. Only the lease and
 * the probes are more patient, so any harm is a bug and not a slow start.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Dice } from "../../../sim/dice.js";
import { copyOfBuild, EVENTS, type HarmEvent } from "../../bench/harm-events.js";
import { playOnce } from "../../bench/harm-play.js";
import { type FrozenDisk, mountFrozenDisk } from "../../support/frozen-disk.js";
import { PLAYS_ALL, TEST_SEED } from "../../support/rotation.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";
import { Deployment, type DeploymentOptions, withDeployment } from "../harness/tickets/deployment.js";
import { GROUP, skipTickets } from "../harness/tickets/scene.js";
import { LONG_LEASE, LONG_LEASE_MS, PATIENT_PROBES } from "./patience.js";
import { SharedScene } from "./shared-scene.js";

type EventName = keyof typeof EVENTS;

const OPTIONS: DeploymentOptions = {
  root: THIS,
  delayMs: 15,
  edit: (document) => {
    document.timings = LONG_LEASE;
    const { sites } = document.groups[GROUP] as { sites: Record<string, { targets: { service: object } }> };
    // The deployment has `confirm` at each target, which wins over `probes`.
    for (const { targets } of Object.values(sites)) Object.assign(targets.service, PATIENT_PROBES);
  },
};

/** Each third of it outlasts a lease. Unit: ms. */
const OUTAGE_MS = PLAYS_ALL ? 300_000 : 30_000;

/** Gives whether the group has moved. */
async function endure(on: Deployment, name: EventName, disk: FrozenDisk | null): Promise<boolean> {
  const event: HarmEvent = EVENTS[name];
  const dice = new Dice(TEST_SEED, name);
  const props = {
    disk,
    dice,
    outageMs: OUTAGE_MS,
    copy: name === "rolling-upgrade" ? copyOfBuild(THIS) : THIS,
  };
  await until("the primary answers pings", () => on.kernels.a.length > 0);
  const earlier = on.shuts("a").length;
  const { span, failovers, overlapMs } = await playOnce(
    on,
    event,
    props,
    LONG_LEASE_MS,
    dice.between(0, 1000),
  );
  assert.equal(overlapMs, 0, "two hosts served at once");
  if (event.mayHarm && failovers > 0) return true;
  assert.equal(failovers, 0, "failovers");
  await until("the primary still answers pings", () =>
    on.kernels.a.some(({ sinceMs }) => sinceMs > span.toMs),
  );
  const harm = { shuts: on.shuts("a").slice(earlier), lostPings: on.lostPings("a", span) };
  // A stop shuts the gate on purpose, which shows that harm would be seen.
  if (name === "agent-stopped-and-started")
    assert.ok(harm.shuts.length > 0 && harm.lostPings > 0, JSON.stringify(harm));
  if (!event.mayHarm) assert.deepEqual(harm, { shuts: [], lostPings: 0 });
  return false;
}

/** One test for each event that `isChosen`. */
export function testEvents(isChosen: (name: string) => boolean): void {
  const shared = new SharedScene(() => Deployment.create(OPTIONS));
  for (const name of (Object.keys(EVENTS) as EventName[]).filter(isChosen)) {
    // Its busy loops would starve the tests beside it, and it shows only whether the agent's priority suffices.
    if (name === "primary-busy-10s") continue;
    const promise =
      "mayHarm" in EVENTS[name]
        ? "one host serves afterwards, and never two"
        : "the primary serves throughout";
    test(`${name}: ${promise}`, { skip: skipTickets() }, async (t) => {
      if (name !== "leader-disk-stalls-10s")
        return shared.use(async (on) => {
          if (await endure(on, name, null)) await shared.discard();
        });
      await shared.discard();
      const disk = mountFrozenDisk(t);
      if (disk !== null)
        await withDeployment({ ...OPTIONS, diskOfC: disk.path }, (on) => endure(on, name, disk));
    });
  }
}
