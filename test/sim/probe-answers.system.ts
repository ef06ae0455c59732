/** What a cluster keeps and tells of its probes' answers, besides up and down. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";
import { allTargets } from "../../src/core/model/config.js";
import { serviceWarnings } from "../../src/witness/credential-warnings.js";

function scene() {
  const config = documentOf({ ...SMALL_CLUSTER, notify: true });
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 2] });
  const keys = allTargets(config).map(({ key }) => key);
  const told: string[] = [];
  /** Whether each probe of the standby was told that it had been down. */
  const hints: boolean[] = [];
  const standby = keys.at(-1) ?? assert.fail();
  world.watch({
    onEffect: (_, effect) => {
      if (effect.kind === "notify") told.push(...effect.message.notices.map(({ text }) => text));
      if (effect.kind === "probe" && effect.target === standby) hints.push("wasDown" in effect);
    },
  });
  const witness = () => world.process("w-b").witness ?? assert.fail();
  const report = () => {
    const answer = witness().status();
    return (answer.kind === "status" && answer.status.groups[0]) || assert.fail();
  };
  const probe = world.outside.probe.bind(world.outside);
  const alterResults = (fields: () => object): void => {
    world.outside.probe = (key, ...rest) => ({ ...probe(key, ...rest), ...(key === standby && fields()) });
  };
  world.run(25_000);
  return { world, keys, standby, told, hints, witness, report, alterResults };
}

test("when every site is down, answers are quoted, and only silence points at the network", () => {
  for (const [how, said] of [
    ["wrong", /at a: status 500.* at b: status 500/],
    ["silent", /own network/],
  ] as const) {
    const { world, keys, told, report } = scene();
    for (const key of keys) world.outside.set(key, how);
    world.run(60_000);
    assert.match(report().standing.message, said);
    if (how === "silent") continue;
    assert.match(told.join("\n"), said);
    assert.doesNotMatch([...told, report().standing.message].join(), /own network/);
  }
});

test("that a target was down outlasts a time without opinions, and restarts of all witnesses", () => {
  const { world, standby, hints, alterResults } = scene();
  const hintsWithin = (ms: number): boolean[] => {
    hints.length = 0;
    world.run(ms);
    return [...new Set(hints)];
  };
  assert.deepEqual(hintsWithin(5000), [false]);
  world.outside.set(standby, "wrong");
  world.run(10_000);
  alterResults(() => ({ kind: "failed" }));
  for (const _ of [1, 2]) {
    for (const process of world.processes) world.crash(process);
    for (const process of world.processes) world.start(process);
    assert.deepEqual(hintsWithin(20_000), [true]);
  }
  alterResults(() => ({ kind: "ok" }));
  world.run(10_000);
  assert.deepEqual(hintsWithin(5000), [false]);
});

test("a certificate that expires at one server of a pool is a steady warning until it is renewed", () => {
  const { world, standby, witness, report, alterResults } = scene();
  let count = 0;
  alterResults(() => (count++ % 2 === 0 ? { expiring: "it expires" } : {}));
  world.run(10_000);
  const { appliedIndex } = witness().state;
  world.run(60_000);
  assert.deepEqual(report().readiness?.warnings, [
    { code: "service_certificate", message: `${standby}: it expires`, witnesses: ["w-a", "w-b", "w-c"] },
  ]);
  assert.deepEqual([report().readiness?.state, witness().state.appliedIndex], ["ready", appliedIndex]);
  assert.deepEqual(
    serviceWarnings(witness().state).map(({ text }) => text),
    [`${standby}: it expires`],
  );
  alterResults(() => ({}));
  world.run(60_000);
  assert.deepEqual(report().readiness?.warnings, []);
});
