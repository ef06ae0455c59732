/** The failover times that `status` predicts, compared with simulated failovers of the guided setup's clusters. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { stringify } from "yaml";
import { Hosts } from "../../sim/hosts/hosts.js";
import type { Subject } from "../../sim/rehearsal/scenario.js";
import { ScenarioPlayer } from "../../sim/rehearsal/scenario-player.js";
import { Violation } from "../../sim/violation.js";
import { World } from "../../sim/world.js";
import { parseConfig } from "../../src/config/config.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { Outage } from "../../src/core/model/status/readiness.js";
import { guidedSettings, isClose, SETUPS, type SetupName } from "../support/guided-settings.js";
import { median } from "../support/median.js";
import { seeds } from "./seeds.js";

function configOf(setup: SetupName, group: object = {}, top: object = {}): ClusterConfig {
  const sites = ["a", "b"].map((id, at) => ({
    id,
    hosts: [`10.${at}.0.10`],
    target: { http: `http://10.${at}.0.10/` },
  }));
  const key = { name: "pointsman", algorithm: "hmac-sha256", secretFile: "/etc/pointsman/tsig.key" };
  const route = { zone: "example.com", server: "10.9.0.53", key };
  const witnesses = {
    "w-a": { site: "a", peer: "10.0.0.5:7400", admin: "10.0.0.5:7401" },
    "w-b": { site: "b", peer: "10.1.0.5:7400", admin: "10.1.0.5:7401" },
    "w-c": { peer: "10.2.0.5:7400", admin: "10.2.0.5:7401" },
  };
  const file = parseConfig(
    stringify({ ...guidedSettings(setup, { sites, route }, group), witnesses, ...top }),
    "c.yaml",
  );
  return file.kind === "accepted" ? file.config : assert.fail(JSON.stringify(file));
}

function scene(config: ClusterConfig, seed: number) {
  const world = new World({ seed, config, loss: 0, delayMs: [5, 15] });
  const hosts = new Hosts(world);
  const player = new ScenarioPlayer(world, hosts, config);
  const witness = () => world.process("w-c").witness ?? assert.fail("w-c does not run");
  const serves = (site: string): boolean =>
    witness().state.groups["shop"]?.routed?.site === site &&
    (!hosts.guards("shop") || hosts.open("shop").join() === site);
  /** Waits until the group is ready. */
  const estimate = (): Outage => {
    for (let tries = 0; tries < 20; tries++) {
      // The odd part spreads the faults over the probe interval.
      world.run(10_000 + ((seed * 618) % 1000));
      const answer = witness().status();
      const readiness = answer.kind === "status" ? answer.status.groups[0]?.readiness : undefined;
      if (readiness?.state === "ready" && readiness.outage !== null) return readiness.outage;
    }
    return assert.fail("the group is not ready");
  };
  const failOver = (subject: Subject, to: string) => {
    const { serviceMs, siteMs, worstMs = 0 } = estimate();
    const fromMs = world.agenda.nowMs;
    player.play({ verb: "kill", subject });
    if (!world.runUntil(() => serves(to), worstMs))
      throw new Violation("Estimate", `not moved in the worst case, ${worstMs} ms`);
    player.play({ verb: "restore", subject });
    return { estimateMs: subject.kind === "site" ? siteMs : serviceMs, tookMs: world.agenda.nowMs - fromMs };
  };
  return { estimate, failOver };
}

const CONFIGS = {
  ...Object.fromEntries(SETUPS.map((setup) => [setup, configOf(setup)])),
  "services that may take long to stop": configOf("address", { fence: { agent: { stop: "15s" } } }),
  "rare probes": configOf("address", {}, { probes: { confirm: "300ms", interval: "5s" } }),
};

for (const [name, config] of Object.entries(CONFIGS))
  test(`the typical time is near the median for a lost site, and then for a killed service: ${name}`, () => {
    const plays = seeds(30).map((seed) => {
      const { failOver } = scene(config, seed);
      const site = failOver({ kind: "site", id: "a" }, "b");
      return { site, service: failOver({ kind: "service", target: "shop/b/service" }, "a") };
    });
    for (const fault of ["site", "service"] as const) {
      const estimateMs = median(plays.map((play) => play[fault].estimateMs));
      const tookMs = median(plays.map((play) => play[fault].tookMs));
      if (!isClose(estimateMs, tookMs))
        throw new Violation("Estimate", `${fault}: ${estimateMs} ms were expected, and it took ${tookMs} ms`);
    }
  });

test("no worst case is promised where a lost site waits for a person", () => {
  assert.equal(scene(configOf("address", { failsafe: "always" }), 1).estimate().worstMs, undefined);
});
