/** What every kind must do. The samples are those of test/golden, which must have each kind in the registries. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { allTargets, isSingleProbe } from "../../src/core/model/config.js";
import { unionOfSpecs } from "../../src/core/model/log/shape.js";
import { isZoneRoute } from "../../src/core/model/route.js";
import { usesIn } from "../../src/io/allow/uses.js";
import { BALANCER_CONFIGS } from "../../src/kinds/balancers/configs.js";
import { openBalancer } from "../../src/kinds/balancers/drivers.js";
import { checkDriverOf } from "../../src/kinds/checks/drivers.js";
import { CHECK_SPECS, checkSpecOf, VERIFY_SPECS } from "../../src/kinds/checks/specs.js";
import { NOTIFIER_SPECS, notifierSpecOf } from "../../src/kinds/notifiers/specs.js";
import { WEBHOOK_FORMATS } from "../../src/kinds/notifiers/webhook/spec.js";
import { routeDriverOf } from "../../src/kinds/routes/drivers.js";
import { isEmbedded } from "../../src/kinds/routes/embedded/spec.js";
import { ROUTE_SPECS, routeSpecOf } from "../../src/kinds/routes/specs.js";
import type { NeededSecret } from "../../src/kinds/spec.js";
import { goldenFile } from "../golden/built.js";

const cluster = parseConfig(readFileSync(goldenFile("every-kind.yaml"), "utf8"), "every-kind.yaml");
const agent = parseAgentConfig(
  readFileSync(goldenFile("every-balancer.yaml"), "utf8"),
  "every-balancer.yaml",
);
assert.ok(cluster.kind === "accepted" && agent.kind === "accepted");
const { config } = cluster;

function eachKind<T extends { kind: string }>(
  family: string,
  registry: object,
  samples: readonly T[],
  check: (sample: T) => void,
) {
  for (const kind of Object.keys(registry))
    test(`the ${family} ${kind} keeps the contract`, () => {
      const own = samples.filter((sample) => sample.kind === kind);
      assert.notDeepEqual(own, [], `add a sample of ${kind} to test/golden, and run npm run golden`);
      for (const sample of own) check(sample);
    });
}

/** It comes back from the log unchanged, and its spec knows and checks every field. */
function assertStored(sample: object, kind: string, spec: { since: number; fields: object }) {
  const shape = unionOfSpecs({ [kind]: spec as never });
  assert.deepEqual(JSON.parse(JSON.stringify(sample)), sample);
  assert.equal(shape(sample, kind), null);
  for (const field of Object.keys(sample))
    assert.notEqual(shape({ ...sample, [field]: [[]] }, kind), null, field);
}

/** The spec declares the same programs and secrets that a witness's allowance finds, and says where secrets go. */
function assertDeclared(
  sample: object,
  command: readonly string[] | undefined,
  secret?: NeededSecret | null,
) {
  const uses = usesIn(sample);
  assert.deepEqual(uses.find((use) => use.kind === "program")?.command, command);
  const secrets = uses.filter((use) => use.kind === "secret");
  assert.equal(secrets.find(({ ref }) => ref !== sample)?.ref, secret?.ref);
  assert.doesNotMatch(JSON.stringify(secrets), /unknown destination/);
}

const checks = allTargets(config)
  .map(({ target }) => target.probe)
  .filter(isSingleProbe);
eachKind("check", CHECK_SPECS, checks, (check) => {
  const spec = checkSpecOf(check);
  assertStored(check, check.kind, spec);
  assertDeclared(check, spec.command?.(check), spec.secret?.(check));
  assert.doesNotMatch(spec.describe(check), /^$|undefined|\[object/);
  if (spec.command !== undefined) assert.deepEqual([spec.startsProcess, spec.mayOverlap], [true, false]);
  if (check.kind in VERIFY_SPECS) {
    const moved = checkDriverOf(check).atAddress?.(check, () => "192.0.2.99");
    assert.equal(moved && spec.host?.(moved), "192.0.2.99");
  }
});

eachKind(
  "route",
  ROUTE_SPECS,
  config.groups.flatMap(({ route }) => route),
  (route) => {
    const [spec, driver] = [routeSpecOf(route), routeDriverOf(route)];
    assertStored(route, route.kind, spec);
    assertDeclared(route, spec.hook?.(route).command, spec.secret?.(route));
    assert.doesNotMatch([driver.label(route), ...spec.servers(route)].join(), /^$|undefined|\[object/);
    if (isEmbedded(route)) return;
    assert.ok(spec.attemptMs(route) >= route.timeoutMs && spec.servers(route).length > 0);
    assert.equal(driver.zone !== undefined, isZoneRoute(route));
    assert.equal(driver.drain !== undefined, "drain" in route);
    assert.ok(!spec.canForget || driver.repair !== undefined, "a switch that can be lost needs `repair`");
    assert.ok(
      driver.preflight !== undefined || spec.hook !== undefined,
      "nothing would check it before a failover",
    );
  },
);

eachKind(
  "notifier",
  NOTIFIER_SPECS,
  (config.notify ?? []).map(({ channel }) => channel),
  (channel) => {
    const spec = notifierSpecOf(channel);
    assertStored(channel, channel.kind, spec);
    assertDeclared(channel, spec.command?.(channel), spec.secret?.(channel));
  },
);

eachKind("balancer", BALANCER_CONFIGS, agent.config.balancers ?? [], (balancer) => {
  assert.deepEqual([...new Set(balancer.servers.map(({ site }) => site))], ["a", "b"]);
  assert.equal(openBalancer(balancer).isTcp, balancer.group !== "udp");
});

test("every webhook format can be configured", () => {
  const formats = (config.notify ?? []).flatMap(({ channel }) =>
    "format" in channel ? [channel.format] : [],
  );
  assert.deepEqual(new Set(formats), new Set(WEBHOOK_FORMATS));
});
