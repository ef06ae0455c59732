/** What a failover waits for between the confirmation of a failure and the grant. */
import assert from "node:assert/strict";
import { watchProcesses } from "../../sim/checks/processes.js";
import { PROCESS_CONFIRM_MS } from "../../sim/hosts/host.js";
import { Violation } from "../../sim/violation.js";
import { siteId } from "../../src/core/base/ids.js";
import { targetKey } from "../../src/core/model/config.js";
import { Scene, scenario, withGroups } from "./failsafe-fixture.js";

function failService(scene: Scene): void {
  scene.world.outside.set(targetKey("shop", siteId("a"), "web"), "refused");
}

/** The history of the last plan, one string for each log entry. */
function entriesOf(scene: Scene): string[] {
  const records = scene.state.history.filter(({ epoch }) => epoch === scene.group()?.lastEpoch);
  return [...new Set(records.map(({ index }) => index))].map((at) =>
    records
      .filter(({ index }) => index === at)
      .map(({ kind, step }) => (step === null ? kind : `${step} ${kind.replace("step_", "")}`))
      .join(", "),
  );
}

scenario("a failover needs two log entries from its decision to the grant", (seed) => {
  const scene = new Scene(seed).begin();
  failService(scene);
  scene.movesTo("b");
  const [first, second] = entriesOf(scene);
  assert.equal(first, "decision, precheck begun, precheck finished, fence begun");
  assert.match(second ?? "", /^fence finished, grant/);
});

scenario("a switchover keeps its own precheck when a failover falls due at the same moment", (seed) => {
  const scene = new Scene(seed).begin();
  const { world } = scene;
  scene.hold();
  failService(scene);
  world.run(2000);
  const leader = scene.leader();
  // The end of the hold is applied while the operator's decision is still on its way.
  world.request(leader, { kind: "resume", group: "shop", by: "ann" }, () => undefined);
  world.run(4);
  world.request(
    leader,
    { kind: "switchover", group: "shop", to: siteId("b"), by: "ann", reason: "" },
    () => undefined,
  );
  scene.movesTo("b");
  if (scene.group()?.plan?.kind === "switchover" && entriesOf(scene)[1] !== "precheck begun")
    throw new Violation("PrecheckSkipped", entriesOf(scene).join("; "));
});

scenario("a failover does not wait for the standby's next regular report", (seed) => {
  const renewEveryMs = 2000;
  const scene = new Scene(seed, { confirmMs: 100 }, (config) => ({
    ...config,
    timings: { ...config.timings, leaseMs: 3 * renewEveryMs, renewEveryMs },
  })).begin();
  scene.world.run(5 * renewEveryMs);
  let hasReported = false;
  scene.intercept(({ kind, agent }) => {
    hasReported ||= kind === "report" && agent === "b-1";
    return false;
  });
  scene.until("the standby reports", () => hasReported);
  scene.world.run(100);
  failService(scene);
  scene.until("the failover is decided", () => scene.group()?.plan?.kind === "failover", renewEveryMs / 2);
});

const RARELY_MS = 2000;

/** Regular reports and probes are far apart, and agents tick as often as real ones. */
function withRareReports(seed: number): Scene {
  const seldom = withGroups((group) => ({
    ...group,
    sites: group.sites.map((at) => ({
      ...at,
      targets: at.targets.map((target) => ({ ...target, intervalMs: RARELY_MS })),
    })),
  }));
  const scene = new Scene(seed, { confirmMs: 100, tickMs: 20 }, (config) => ({
    ...seldom(config),
    timings: { ...config.timings, leaseMs: 3 * RARELY_MS, renewEveryMs: RARELY_MS },
  })).begin();
  scene.world.network.strayShare = 0;
  scene.world.run(5 * RARELY_MS);
  return scene;
}

scenario("the exit of a watched process waits for no regular report or probe", (seed) => {
  const scene = withRareReports(seed);
  scene.host("a-1").setProcess("ended");
  const isDecided = (): boolean => scene.group()?.plan?.kind === "failover";
  scene.until("the failover is decided", isDecided, PROCESS_CONFIRM_MS + 400);
});

scenario("one cause that ends the watched process at both sites moves nothing", (seed) => {
  const scene = withRareReports(seed);
  scene.host("a-1").setProcess("ended");
  scene.world.run(20);
  scene.host("b-1").setProcess("ended");
  scene.world.run(3 * RARELY_MS);
  assert.equal(scene.group()?.lastEpoch, 1);
});

/** The time from the report of a's failure to the decision. Unit: ms. */
function decisionMs(scene: Scene): number {
  const fromMs = scene.world.agenda.nowMs + PROCESS_CONFIRM_MS;
  scene.host("a-1").setProcess("ended");
  scene.until("the failover is decided", () => scene.group()?.plan?.kind === "failover");
  return scene.world.agenda.nowMs - fromMs;
}

scenario("a standby that looks at its process when asked saves the wait for its next poll", (seed) => {
  const [asked, polling] = [withRareReports(seed), withRareReports(seed)];
  polling.host("b-1").canLook = false;
  const [askedMs, pollingMs] = [decisionMs(asked), decisionMs(polling)];
  if (askedMs > pollingMs - 30 || pollingMs > 400)
    throw new Violation("S4 StandbyIsAsked", `${askedMs} ms with a look, and ${pollingMs} ms without`);
});

scenario("a look finds the end of a process before the standby's next poll does", (seed) => {
  const scene = withRareReports(seed);
  watchProcesses(scene.hosts);
  scene.host("a-1").setProcess("ended");
  scene.host("b-1").setProcess("ended", 50);
  scene.world.run(3 * RARELY_MS);
  assert.equal(scene.group()?.lastEpoch, 1);
});

scenario("a look from before a failure does not vouch for the standby", (seed) => {
  const scene = withRareReports(seed);
  scene.host("b-1").hear({ kind: "prompted" });
  scene.world.run(50);
  scene.host("a-1").setProcess("ended");
  scene.host("b-1").setProcess("ended", 50);
  scene.world.run(3 * RARELY_MS);
  assert.equal(scene.group()?.lastEpoch, 1);
});

scenario("an abort that is on its way when the last step ends is obeyed", (seed) => {
  const scene = new Scene(
    seed,
    {},
    withGroups((group) => ({ ...group, announce: [] })),
  ).begin();
  const { world } = scene;
  const deliver = world.input.bind(world);
  world.input = (process, incarnation, input) => {
    if (input.kind === "actuated" && input.key.step === "verify") {
      world.input = deliver;
      const request = { kind: "abort", group: "shop", by: "ann", reason: "" } as const;
      deliver(process, incarnation, { kind: "request", id: "abort", request });
    }
    deliver(process, incarnation, input);
  };
  scene.switchover("b");
  scene.until("the move is rolled back", () => scene.group()?.plan?.kind === "rollback");
  scene.movesTo("a");
});

scenario("a transfer of leadership waits for a failover that has only just been proposed", (seed) => {
  const withSlowFence = withGroups((group) => ({
    ...group,
    fence: { kind: "exec", hook: { ...(group.promote ?? assert.fail()), timeoutMs: 30_000 } },
  }));
  const scene = new Scene(seed, { agents: 0 }, withSlowFence);
  const { world } = scene;
  scene.until("the group has a primary", () => scene.group()?.plan?.status === "done");
  world.run(3000);
  const leader = scene.leader();
  let isProposed = false;
  world.watch({
    onEffect: (_, effect) => {
      isProposed ||=
        effect.kind === "persist" &&
        effect.entries.some(({ data }) => Buffer.from(data).includes('"decide"'));
    },
  });
  failService(scene);
  scene.until("a failover is proposed", () => isProposed);
  const to = world.processes.find((one) => one !== leader)?.id ?? assert.fail();
  world.request(leader, { kind: "transfer", to }, () => undefined);
  scene.until("b has the ticket", () => scene.group()?.ticket.site === "b", 5000);
});

scenario("a killed service is confirmed on time, however the ticks fall", (seed) => {
  const scene = new Scene(seed, { confirmMs: 210, tickMs: 100, agents: 0 });
  const { world } = scene;
  world.network.strayShare = 0;
  scene.until("the group has a primary", () => scene.group()?.plan?.status === "done");
  world.run(3000);
  const isDecided = (): boolean => scene.group()?.plan?.kind === "failover";
  failService(scene);
  assert.equal(world.runUntil(isDecided, 200), false);
  scene.until("the failover is decided", isDecided, 100);
});
