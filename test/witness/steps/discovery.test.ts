/** What discovery learns from the names of a group that never had a primary. Nothing is changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { SecretError } from "../../../src/io/secrets/secret.js";
import { startCloudflare } from "../../support/cloudflare.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { actuatorOf, configure } from "./fixture.js";

stoppedClock();

test("discovery names the site to which the names point, and a record that no site has", async (context) => {
  const server = await startCloudflare();
  context.after(() => server.close());
  const route = `{ zone: example.com, zoneId: "${server.zoneId}", url: "${server.url}", secretEnv: K }`;
  const config = configure(`    route: [{ cloudflare: ${route} }]`);
  const secrets = () => Promise.resolve(Buffer.from(server.token));
  const { actuator } = actuatorOf(context, config, { secrets });
  const lookAt = (type: string, content: string) => {
    server.clear("www.example.com");
    server.add({ name: "www.example.com", type, content, ttl: 60, proxied: false });
    return actuator.look(config.groups[0] as GroupConfig);
  };

  const site = await lookAt("A", "192.0.2.2");
  assert.deepEqual(site.signs, [{ site: "b", text: "www.example.com points there" }]);
  assert.equal(site.problem, "");

  // The route step would refuse to overwrite these, when the new site is promoted already.
  for (const [type, content] of [
    ["A", "203.0.113.9"],
    ["CNAME", "b.example.net"],
  ] as const) {
    const { signs, problem } = await lookAt(type, content);
    assert.deepEqual(signs, []);
    assert.match(
      problem,
      new RegExp(`www.example.com has ${type} ${content}.*, expected nothing, or A 192.0.2.1`),
    );
  }
});

test("discoveries take turns at a server, and one that is asked for again is made once", async (context) => {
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
