/** What preflight checks ask of providers, webhooks and hooks, how often, and that they change nothing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkUnappliedConfig, Preflights } from "../../../src/witness/preflight/preflight.js";
import { startCloudflare } from "../../support/cloudflare.js";
import { startHttpsServer } from "../../support/https-server.js";
import { runningClock, stoppedClock } from "../../support/loop-clock.js";
import { startRoute53 } from "../../support/route53.js";
import { configure, configureRoutes, directoryOf, script } from "../steps/fixture.js";
import { checksWith, FRESH, subjectOf, ZONE } from "./fixture.js";

test("Cloudflare gets few requests however many groups there are, and none while it asks to wait", async (t) => {
  stoppedClock(t);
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
  stoppedClock(t);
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
  runningClock(t);
  const aws = await startRoute53();
  t.after(() => aws.close());
  const config = configure(
    `    route: [{ route53: { zone: ${ZONE}, hostedZoneId: ${aws.zoneId}, url: "${aws.url}", key: { id: ${aws.id}, secretEnv: K } } }]`,
  );
  const codes = async (secret: string) => {
    const found = await checkUnappliedConfig(config, config.groups, null, {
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
  stoppedClock(t);
  const { url, caFile } = await startHttpsServer(t, () => assert.fail("a request"));
  const codes = async (more: string) => {
    const config = configureRoutes(`[{ webhook: { url: "${url}/move"${more} } }]`);
    return (await checksWith("").preflights.routine(subjectOf(config)))?.map(({ code }) => code);
  };
  assert.deepEqual(await codes(`, caFile: ${caFile}`), []);
  assert.deepEqual(await codes(""), ["api_tls"]);
});

test("a rehearsal is given the standby, and its fault concerns that site", async (t) => {
  stoppedClock(t);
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
