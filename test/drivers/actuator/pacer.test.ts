/** Many groups that have the same work for one server at the same moment. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { Pacer } from "../../../src/drivers/actuator/pacer.js";
import { SecretError } from "../../../src/drivers/config/secret.js";
import { actuatorOf, configure } from "./fixture.js";

test("no more run at a server than it takes, also after failures, and another server does not wait", async () => {
  const pacer = new Pacer(3, 60_000);
  const begun: string[] = [];
  let [running, most] = [0, 0];
  const all = Array.from({ length: 20 }, (_, at) =>
    pacer.run("one", async () => {
      begun.push(`${at}`);
      most = Math.max(most, ++running);
      await nextTurn();
      await nextTurn();
      running--;
      if (at % 2 === 0) throw new Error("refused");
    }),
  );
  await pacer.run("other", async () => begun.push("other"));
  await Promise.allSettled(all);
  assert.deepEqual([most, begun.length, begun[3], begun.at(-1)], [3, 21, "other", "19"]);
});

test("work at a server that never answers does not keep the rest from beginning", async () => {
  const pacer = new Pacer(1, 10);
  void pacer.run("dead", () => new Promise(() => {}));
  assert.equal(await pacer.run("dead", async () => "begun"), "begun");
});

test("first looks take turns at a server, and one that is asked for again is made once", async (context) => {
  const route = "{ zone: example.com, server: 127.0.0.1:9, key: { name: k, secretEnv: K }, concurrency: 2 }";
  const config = configure(`    route: [{ rfc2136: ${route} }]`);
  let reads = 0;
  const secrets = async (): Promise<Buffer> => {
    reads++;
    await nextTurn();
    throw new SecretError("secret_missing", "no key");
  };
  const { actuator } = actuatorOf(context, config, { secrets });
  const groups = Array.from({ length: 10 }, (_, at) => ({
    ...(config.groups[0] as GroupConfig),
    id: `g${at}`,
  }));
  const looks = [...groups, ...groups].map((group) => actuator.look(group));
  assert.equal(reads, 2);
  for (const { problem } of await Promise.all(looks)) assert.match(problem, /no key/);
  assert.equal(reads, 10);
  await actuator.look(groups[0] as GroupConfig);
  assert.equal(reads, 11, "a look that has ended is not kept");
});
