/** What preflight checks ask of real name servers, how often, and that they change nothing. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkRoutes } from "../../../src/cli/check/routes.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { decodeMessage } from "../../../src/io/dns/message.js";
import { RCODE } from "../../../src/io/dns/rcode.js";
import { parseEndpoint } from "../../../src/io/dns-client/endpoint.js";
import { openHedged } from "../../../src/io/dns-client/hedge.js";
import { Deadline } from "../../../src/io/net/deadline.js";
import { touchEpochRecord } from "../../../src/kinds/routes/rfc2136/test-updates.js";
import { encodeEpochMark } from "../../../src/kinds/routes/zone/epoch.js";
import { startDnsProxy } from "../../support/dns-proxy.js";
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
  test(`checks at ${kind} leave no record, and raise the serial number only hourly and for a few plans`, {
    skip: skipNameServer(kind),
  }, async (t) => {
    // An update whose answer is late would be sent again.
    stoppedClock(t);
    const { server, config } = await nameServer(t, kind);
    const { preflights, clock } = checksWith(server.key.secret);
    const serial = (): number => Number(digShort(server, ZONE, "SOA")[0]?.split(" ")[2]);
    const serials = [];
    for (const minutes of [0, 1, 59, 60]) {
      clock.ms = minutes * 60_000;
      assert.deepEqual(await preflights.routine(subjectOf(config)), []);
      serials.push(serial());
    }
    assert.deepEqual(serials, [3, 3, 3, 5]);
    assert.deepEqual(await preflights.fresh(subjectOf(config), FRESH), []);
    assert.equal(serial(), 5, "no write just before a planned move");
    for (let plan = 0; plan < 8; plan++)
      assert.deepEqual(await preflights.fresh(subjectOf(config), { ...FRESH, mayWrite: true }), []);
    assert.equal(serial(), 15);
    for (const name of ["www", "_pointsman.www", "_pointsman-check"])
      assert.deepEqual(digShort(server, `${name}.${ZONE}`, "ANY"), []);
  });

test("a server that tests prerequisites first does not hide a missing right", {
  skip: skipNameServer("bind"),
}, async (t) => {
  stoppedClock(t);
  const { server } = await nameServer(t, "bind");
  const proxy = await startDnsProxy(server.host, server.port);
  t.after(() => proxy.close());
  // BIND refuses every unsigned update. In the order of RFC 2136, a false prerequisite would be reported instead.
  proxy.damage = (answer, request) =>
    decodeMessage(request).answers.length === 0 ? answer : Buffer.from(answer).fill(RCODE.YXRRSET, 3, 4);
  const config = configure(`    route: [{ rfc2136: { zone: ${ZONE}, server: "${proxy.address}" } }]`);
  assert.deepEqual(
    (await checkRoutes(config, "w-a")).map(({ code }) => code),
    ["dns_refused"],
  );
});

test("a test write to the epoch record does not undo a switch that came in between", {
  skip: skipNameServer("bind"),
}, async (t) => {
  stoppedClock(t);
  const { server, config } = await nameServer(t, "bind");
  const { actuator } = actuatorOf(t, config, { secrets: async () => server.key.secret });
  assert.equal((await actuator.run(order(config, "route", { epoch: 8 }))).kind, "done");
  const deadline = Deadline.in(60_000);
  const channel = openHedged(parseEndpoint(server.address), deadline);
  t.after(() => channel.close());
  const epochData = [encodeEpochMark({ epoch: 7, site: "a", group: "shop" })];
  const session = { channel, key: server.key, wallClockMs: Date.now, deadline, signal: t.signal };
  await touchEpochRecord(
    { zone: ZONE, ttlSeconds: 30 },
    [{ name: `www.${ZONE}`, epochData, sets: new Map() }],
    session,
  );
  assert.deepEqual(digShort(server, `_pointsman.www.${ZONE}`, "TXT"), ['"epoch=8 site=b group=shop"']);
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
  // The test write of the first round raises the serial number.
  for (const ms of [0, 20_000]) {
    clock.ms = ms;
    for (const subject of [first, ...others]) await preflights.routine(subject);
  }
  clock.ms = 40_000;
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

test("the proof at PowerDNS's API leaves the zone as it was", { skip: skipPowerdns() }, async (t) => {
  stoppedClock(t);
  const server = await startPowerdns();
  t.after(() => server.close());
  const config = configure(`    route: [{ powerdns: { zone: ${ZONE}, url: "${server.url}", secretEnv: K } }]
    verify: { servers: "${server.address}" }`);
  const read = () =>
    Promise.all(["", "/metadata"].map((part) => server.api("GET", `/zones/${ZONE}.${part}`)));
  const before = await read();
  assert.deepEqual(await checksWith(server.key).preflights.routine(subjectOf(config)), []);
  assert.deepEqual(await read(), before);
});
