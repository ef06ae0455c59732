/** What preflight checks ask of real name servers, how often, and that they change nothing. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkRoutes } from "../../../src/cli/check/routes.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { digShort, skipNameServer, startNameServer, testKey } from "../../support/name-servers.js";
import { skipPowerdns, startPowerdns } from "../../support/powerdns.js";
import { actuatorOf, configure, order } from "../steps/fixture.js";
import { checksWith, FRESH, subjectOf, ZONE } from "./fixture.js";

async function nameServer(t: TestContext, kind: "bind" | "knot", more = "") {
  const server = await startNameServer(kind, { zone: ZONE });
  t.after(() => server.close());
  const configWith = (asked: readonly string[]) =>
    configure(`    route: [{ rfc2136: { zone: ${ZONE}, server: "${server.address}", key: { name: pointsman, secretEnv: PREFLIGHT_KEY } } }]
    verify: { servers: ${JSON.stringify(asked)} }${more}`);
  return { server, configWith, config: configWith([server.address]) };
}

for (const kind of ["bind", "knot"] as const)
  test(`the proof at ${kind} changes nothing, and is repeated after six hours or on demand`, {
    skip: skipNameServer(kind),
  }, async (t) => {
    // A proof whose answer is late would be sent again, and the server logs each copy.
    stoppedClock(t);
    const { server, config } = await nameServer(t, kind);
    const { preflights, clock } = checksWith(server.key.secret);
    const soa = digShort(server, ZONE, "SOA");
    for (const ms of [0, 30_000, 5 * 3_600_000, 6 * 3_600_000 + 1]) {
      clock.ms = ms;
      assert.deepEqual(await preflights.routine(subjectOf(config)), []);
    }
    assert.deepEqual(await preflights.fresh(subjectOf(config), FRESH), []);
    assert.deepEqual(digShort(server, ZONE, "SOA"), soa);
    assert.deepEqual(digShort(server, `www.${ZONE}`, "A"), []);
    await server.stop();
    const proofs = server.log().match(/prerequisites? not (satisfied|met) \(/g)?.length ?? 0;
    assert.equal(proofs, 3, server.log());
  });

test("groups of one zone share the question for its SOA, and read nothing while it stays", {
  skip: skipNameServer("bind"),
}, async (t) => {
  stoppedClock(t);
  const { server, config } = await nameServer(t, "bind");
  const { preflights, clock } = checksWith(server.key.secret);
  const [first, ...others] = ["g1", "g2", "g3"].map((id) =>
    subjectOf(config, { ...subjectOf(config).group, id }),
  );
  assert.ok(first !== undefined);
  for (const subject of [first, ...others]) await preflights.routine(subject);
  clock.ms = 30_000;
  await preflights.routine(first);
  await server.stop();
  for (const subject of others) assert.deepEqual(await preflights.routine(subject), [], "they asked nobody");
  clock.ms = 60_000;
  assert.deepEqual(
    (await preflights.routine(first))?.map(({ code }) => code),
    ["dns_unreachable"],
  );
});

test("a name server that does not follow the zone would stop every witness, and a planned move", {
  skip: skipNameServer("bind"),
}, async (t) => {
  const { server, configWith } = await nameServer(t, "bind");
  const stuck = await startNameServer("bind", { zone: ZONE, key: server.key });
  t.after(() => stuck.close());
  const config = configWith([server.address, stuck.address]);
  const { preflights, options } = checksWith(server.key.secret);
  const { actuator } = actuatorOf(t, config, { secrets: options.secrets });
  assert.equal((await actuator.run(order(config, "route", { to: "a" }))).kind, "done");
  const [finding, ...more] = await preflights.fresh(subjectOf(config), FRESH);
  assert.deepEqual([finding?.step, finding?.stops, more], ["verify", "any_witness", []]);
  assert.match(finding?.message ?? "", new RegExp(`${stuck.address} does not follow`));

  const precheck = (number: number, kind: "switchover" | "failback") =>
    actuator.run({
      ...order(config, "precheck", { epoch: number, kind }),
      routed: { site: siteId("a"), epoch: epoch(7) },
    });
  assert.equal((await precheck(8, "failback")).code, "dns_not_converged");
  actuator.admit(subjectOf(config), siteId("b"));
  assert.equal((await precheck(8, "switchover")).kind, "done", "as with --despite-checks");
  assert.equal((await precheck(9, "switchover")).code, "dns_not_converged", "only that one switchover");
});

test("config check tries the key at the server", { skip: skipNameServer("bind") }, async (t) => {
  stoppedClock(t);
  const { server, config } = await nameServer(t, "bind");
  process.env["PREFLIGHT_KEY"] = server.key.secret.toString("base64");
  assert.deepEqual(await checkRoutes(config, "w-a"), []);
  process.env["PREFLIGHT_KEY"] = testKey().secret.toString("base64");
  const found = async () => (await checkRoutes(config, "w-a")).map(({ code, isError }) => [code, isError]);
  assert.deepEqual(await found(), [["dns_badsig", true]]);
  await server.stop();
  assert.deepEqual(await found(), [["dns_unreachable", false]]);
});

test("the proof at PowerDNS's API does not raise the serial number", { skip: skipPowerdns() }, async (t) => {
  stoppedClock(t);
  const server = await startPowerdns();
  t.after(() => server.close());
  const config = configure(`    route: [{ powerdns: { zone: ${ZONE}, url: "${server.url}", secretEnv: K } }]
    verify: { servers: "${server.address}" }`);
  const before = await server.api("GET", `/zones/${ZONE}.`);
  assert.deepEqual(await checksWith(server.key).preflights.routine(subjectOf(config)), []);
  assert.deepEqual(await server.api("GET", `/zones/${ZONE}.`), before);
});
