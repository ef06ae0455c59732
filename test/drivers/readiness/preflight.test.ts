/** What preflight checks ask of servers, how often, and that they change nothing. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkRoutes } from "../../../src/cli/check/routes.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../../src/core/model/config.js";
import { RESEND_MS } from "../../../src/drivers/dns-client/udp.js";
import type { Subject } from "../../../src/drivers/readiness/check.js";
import { checkAfresh, Preflights } from "../../../src/drivers/readiness/preflight.js";
import { startCloudflare } from "../../support/cloudflare.js";
import { startHttpsServer } from "../../support/https-server.js";
import { digShort, skipNameServer, startNameServer, testKey } from "../../support/name-servers.js";
import { skipPowerdns, startPowerdns } from "../../support/powerdns.js";
import { startRoute53 } from "../../support/route53.js";
import { actuatorOf, configure, configureRoutes, directoryOf, order, script } from "../actuator/fixture.js";

const ZONE = "example.com";
const FRESH = { maxAgeMs: 0, waitMs: 10_000 };

function subjectOf(config: ClusterConfig, group = config.groups[0] as GroupConfig): Subject {
  return { config, group, primary: siteId("a"), routed: null, epoch: epoch(7) };
}

/** Checks with a clock that the test sets. */
function checksWith(secret: Buffer | string) {
  const clock = { ms: 0 };
  const options = {
    witness: "w-a",
    secrets: async () => Buffer.from(secret),
    nowMs: () => clock.ms,
    onBug: assert.ifError,
  };
  return { clock, options, preflights: new Preflights(options) };
}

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
    const { server, config } = await nameServer(t, kind);
    const { preflights, clock } = checksWith(server.key.secret);
    const soa = digShort(server, ZONE, "SOA");
    let longestMs = 0;
    const passes = async (check: () => Promise<unknown>): Promise<void> => {
      const fromMs = performance.now();
      assert.deepEqual(await check(), []);
      longestMs = Math.max(longestMs, performance.now() - fromMs);
    };
    for (const ms of [0, 30_000, 5 * 3_600_000, 6 * 3_600_000 + 1]) {
      clock.ms = ms;
      await passes(() => preflights.routine(subjectOf(config)));
    }
    await passes(() => preflights.fresh(subjectOf(config), FRESH));
    assert.deepEqual(digShort(server, ZONE, "SOA"), soa);
    assert.deepEqual(digShort(server, `www.${ZONE}`, "A"), []);
    await server.stop();
    const proofs = server.log().match(/prerequisites? not (satisfied|met) \(/g)?.length ?? 0;
    // A proof whose answer is late is sent again, and the server logs each copy.
    assert.ok(proofs === 3 || (proofs > 3 && longestMs >= RESEND_MS), server.log());
  });

test("groups of one zone share the question for its SOA, and read nothing while it stays", {
  skip: skipNameServer("bind"),
}, async (t) => {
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
  const server = await startPowerdns();
  t.after(() => server.close());
  const config = configure(`    route: [{ powerdns: { zone: ${ZONE}, url: "${server.url}", secretEnv: K } }]
    verify: { servers: "${server.address}" }`);
  const before = await server.api("GET", `/zones/${ZONE}.`);
  assert.deepEqual(await checksWith(server.key).preflights.routine(subjectOf(config)), []);
  assert.deepEqual(await server.api("GET", `/zones/${ZONE}.`), before);
});

test("Cloudflare gets few requests however many groups there are, and none while it asks to wait", async (t) => {
  const cloudflare = await startCloudflare();
  t.after(() => cloudflare.close());
  const { url, zoneId, token, asked } = cloudflare;
  const config = configure(
    `    route: [{ cloudflare: { zone: ${ZONE}, zoneId: "${zoneId}", url: "${url}", secretEnv: K } }]`,
  );
  const { options, clock } = checksWith(token);
  const preflights = new Preflights({ ...options, routesOnly: true });
  const subjects = Array.from({ length: 40 }, (_, at) =>
    subjectOf(config, { ...subjectOf(config).group, id: `g${at}` }),
  );
  const results = [];
  for (const subject of subjects) results.push(await preflights.routine(subject));
  assert.deepEqual([results[28], results[29]], [[], null], "the rest is not called ready");
  assert.equal(asked.filter((one) => one === "POST batch").length, 1);
  assert.deepEqual(cloudflare.records, []);

  cloudflare.busy = { times: 1, retryAfter: "60" };
  const codes = async () => (await preflights.fresh(subjectOf(config), FRESH)).map(({ code }) => code);
  assert.deepEqual(await codes(), ["api_busy"]);
  const count = asked.length;
  assert.deepEqual([await codes(), asked.length], [["api_busy"], count]);
  clock.ms = 61_000;
  assert.deepEqual(await codes(), []);
});

test("a provider that asks to wait hides no fault, and makes no unchecked group ready", async (t) => {
  const cloudflare = await startCloudflare();
  t.after(() => cloudflare.close());
  const { url, zoneId, token } = cloudflare;
  const config = configure(
    `    route: [{ cloudflare: { zone: ${ZONE}, zoneId: "${zoneId}", url: "${url}", secretEnv: K } }]`,
  );
  const { options, clock } = checksWith(token);
  const preflights = new Preflights({ ...options, routesOnly: true });
  const subject = subjectOf(config);
  const name = subject.group.sites[0]?.records[0]?.name ?? "";
  const codes = async () => (await preflights.fresh(subject, FRESH)).map(({ code }) => code);
  const askToWait = (): void => {
    cloudflare.busy = { times: 1, retryAfter: "60" };
  };
  askToWait();
  assert.equal(await preflights.routine(subject), null);
  clock.ms += 61_000;
  cloudflare.add({ name, type: "A", content: "203.0.113.99", ttl: 60, proxied: false });
  assert.deepEqual(await codes(), ["foreign_change"]);
  askToWait();
  for (let again = 0; again < 2; again++) assert.deepEqual(await codes(), ["foreign_change", "api_busy"]);
  clock.ms += 61_000;
  cloudflare.clear(name);
  assert.deepEqual(await codes(), []);
});

test("the proof at Route 53 is a batch that is refused", async (t) => {
  const aws = await startRoute53();
  t.after(() => aws.close());
  const config = configure(
    `    route: [{ route53: { zone: ${ZONE}, hostedZoneId: ${aws.zoneId}, url: "${aws.url}", key: { id: ${aws.id}, secretEnv: K } } }]`,
  );
  const codes = async (secret: string) => {
    const found = await checkAfresh(config, config.groups, null, {
      ...checksWith(secret).options,
      routesOnly: true,
    });
    return found.get("shop")?.map(({ code }) => code);
  };
  assert.deepEqual(await codes(aws.secret), []);
  assert.ok(aws.asked.includes("ChangeResourceRecordSets"));
  assert.deepEqual([aws.batches, aws.sets], [0, []]);
  assert.deepEqual(await codes("another-secret"), ["api_denied"]);
});

test("a webhook's certificate is verified, and it gets no request", async (t) => {
  const { url, caFile } = await startHttpsServer(t, () => assert.fail("a request"));
  const codes = async (more: string) => {
    const config = configureRoutes(`[{ webhook: { url: "${url}/move"${more} } }]`);
    return (await checksWith("").preflights.routine(subjectOf(config)))?.map(({ code }) => code);
  };
  assert.deepEqual(await codes(`, caFile: ${caFile}`), []);
  assert.deepEqual(await codes(""), ["api_tls"]);
});

test("a rehearsal is told the standby, and its fault concerns that site", async (t) => {
  const rehearse = await script(
    await directoryOf(t),
    "try",
    'echo "$POINTSMAN_KIND $POINTSMAN_FROM $POINTSMAN_TO $$"; exit 3',
  );
  const config = configureRoutes(`[{ exec: { command: ["true"], rehearse: [${rehearse}] } }]`);
  const { preflights } = checksWith("");
  const found = await preflights.fresh(subjectOf(config), FRESH);
  assert.deepEqual(
    found.map(({ code, site }) => [code, site]),
    [["rehearsal_failed", "b"]],
  );
  assert.match(found[0]?.message ?? "", /exit code 3: rehearsal a b \d+$/);
  assert.deepEqual(
    await preflights.fresh(subjectOf(config), FRESH),
    found,
    "the text stays, although a number changed",
  );
});
