/** The provider contract on mocks of Cloudflare and Route 53, and what is particular to each of them. */
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { cloudflareZone } from "../../../../src/kinds/routes/cloudflare/api.js";
import { route53Zone } from "../../../../src/kinds/routes/route53/api.js";
import { routeByProvider } from "../../../../src/kinds/routes/zone/provider-route.js";
import { planSwitch } from "../../../../src/kinds/routes/zone/switch.js";
import { startCloudflare } from "../../../support/cloudflare.js";
import { runningClock } from "../../../support/loop-clock.js";
import { startLossyProxy } from "../../../support/lossy-proxy.js";
import { startRoute53 } from "../../../support/route53.js";
import { actuatorOf, configure, order } from "../../../witness/steps/fixture.js";
import { type Lab, plain, providerContract, SITE, WWW } from "./provider-route.contract.js";

runningClock();

async function cloudflareLab(): Promise<Lab> {
  const server = await startCloudflare();
  return {
    url: server.url,
    secret: server.token,
    dns: null,
    route: (url) =>
      `cloudflare: { zone: example.com, zoneId: "${server.zoneId}", url: "${url}", secretEnv: K, timeout: 20s }`,
    values: (name, type) => {
      const found = server.records.filter((one) => one.name === name && one.type === type);
      return Promise.resolve(found.map(({ content }) => plain(content)).sort());
    },
    put: (name, content) => {
      server.clear(name);
      server.add({ name, type: "A", content, ttl: 60, proxied: false });
      return Promise.resolve();
    },
    close: server.close,
  };
}

async function route53Lab(): Promise<Lab> {
  const server = await startRoute53();
  const key = `{ id: ${server.id}, secretEnv: K }`;
  return {
    url: server.url,
    secret: server.secret,
    dns: null,
    route: (url) =>
      `route53: { zone: example.com, hostedZoneId: ${server.zoneId}, key: ${key}, url: "${url}", timeout: 30s }`,
    values: (name, type) => {
      const set = server.sets.find((one) => one.Name === `${name}.` && one.Type === type);
      return Promise.resolve((set?.ResourceRecords ?? []).map(({ Value }) => plain(Value)).sort());
    },
    put: (name, Value) => {
      server.put({ Name: name, Type: "A", TTL: 60, ResourceRecords: [{ Value }] });
      return Promise.resolve();
    },
    close: server.close,
  };
}

providerContract({ name: "Cloudflare", compares: true, start: cloudflareLab });
providerContract({ name: "Route 53", compares: true, start: route53Lab });

/** A switch to site b that makes `www.example.com` an alias of `web.example.net`. */
const toAlias = planSwitch({
  zone: "example.com",
  ttlSeconds: 60,
  mark: { epoch: 7, site: "b", group: "shop" },
  records: [{ name: WWW, type: "CNAME", values: ["web.example.net"] }],
  known: [],
});

test("a lasting refusal of Route 53 is repeated once, and then told in its own words", async (context) => {
  const server = await startRoute53();
  context.after(() => server.close());
  server.put({ Name: WWW, Type: "MX", TTL: 60, ResourceRecords: [{ Value: "10 mail.example.com" }] });
  const { id: accessKeyId, secret: secretAccessKey, zoneId: hostedZoneId, url } = server;
  const zone = route53Zone({
    zone: "example.com",
    hostedZoneId,
    url,
    credentials: { accessKeyId, secretAccessKey },
  });
  context.after(() => zone.close());
  const outcome = await routeByProvider(toAlias, zone, 60_000, new AbortController().signal);
  assert.deepEqual([outcome.kind, outcome.code, outcome.retriable], ["failed", "api_rejected", false]);
  assert.match(outcome.message, /type CNAME .* conflicts with other records with the same DNS name/);
  const each = ["ListResourceRecordSets", "ChangeResourceRecordSets"];
  assert.deepEqual(server.asked, [...each, ...each]);
});

describe("Cloudflare's own ways", () => {
  const scene = async (context: TestContext, ttlSeconds = 60) => {
    const server = await startCloudflare();
    context.after(() => server.close());
    const { url, zoneId, token } = server;
    const throttle = {};
    const move = (epoch: number, site: "a" | "b", timeoutMs = 60_000, proxied = false, at = url) => {
      const records = (of: "a" | "b") =>
        [WWW, "api.example.com"].map((name) => ({ name, type: "A" as const, values: [SITE[of]] }));
      const known = (["a", "b"] as const).map((one) => ({ site: one, records: records(one) }));
      const mark = { epoch, site, group: "shop" };
      const order = planSwitch({ zone: "example.com", ttlSeconds, mark, records: records(site), known });
      const zone = cloudflareZone({ url: at, zoneId, token, proxied });
      return routeByProvider(order, zone, timeoutMs, new AbortController().signal, throttle);
    };
    return { server, move };
  };

  test("an address is changed in its place, the epoch record is replaced, and one question reads all names", async (context) => {
    const { server, move } = await scene(context);
    server.add({ name: WWW, type: "A", content: SITE.a, ttl: 300, proxied: false, comment: "the shop" });
    assert.equal((await move(6, "a")).code, "ok");
    const before = server.records;
    assert.equal((await move(7, "b")).code, "ok");
    const find = (records: typeof before, type: string) =>
      records.find((one) => one.name.endsWith(WWW) && one.type === type);
    const address = find(server.records, "A");
    assert.deepEqual([address?.content, address?.ttl, address?.comment], [SITE.b, 60, "the shop"]);
    assert.equal(address?.id, find(before, "A")?.id, "no moment without an address");
    assert.notEqual(find(server.records, "TXT")?.id, find(before, "TXT")?.id, "older orders are refused");
    const each = ["GET dns_records", "POST batch", "GET dns_records"];
    assert.deepEqual(server.asked, [...each, ...each]);
  });

  test("in a zone of more than a page each name is asked for", async (context) => {
    const { server, move } = await scene(context);
    for (let at = 0; at < 600; at++)
      server.add({ name: `n${at}.example.com`, type: "A", content: "192.0.2.9", ttl: 60, proxied: false });
    assert.equal((await move(6, "a")).code, "ok");
    assert.equal((await move(7, "b")).code, "ok");
    assert.equal(server.records.length, 604);
  });

  test("who is told to wait waits as told, and else longer each time", async (context) => {
    const { server, move } = await scene(context);
    server.busy = { times: 1, retryAfter: "2" };
    const startedAt = performance.now();
    assert.equal((await move(6, "a")).code, "ok");
    assert.ok(performance.now() - startedAt >= 1900);
    server.busy = { times: 1000, retryAfter: null };
    await move(7, "b", 4000);
    assert.ok(server.busy.times >= 994, `${1000 - server.busy.times} requests in 4 s`);
    server.busy = { times: 1000, retryAfter: "300" };
    const long = await move(7, "b", 3000);
    assert.deepEqual([long.kind, long.code, long.retriable], ["failed", "api_busy", true]);
    assert.match(long.message, /asks to wait 300 s/);
    assert.deepEqual(await move(7, "b", 500), long, "the next attempt waits too");
    assert.equal(server.busy.times, 999);
  });

  test("a lasting refusal is reported with its reason; a proxied name needs no time to live", async (context) => {
    const { server, move } = await scene(context, 10);
    const refused = await move(6, "a");
    assert.deepEqual([refused.code, refused.retriable], ["api_rejected", false]);
    assert.match(refused.message, /1004 DNS Validation Error; 9021 Invalid TTL/);
    assert.equal(server.asked.length, 4);
    assert.equal((await move(6, "a", 60_000, true)).code, "ok");
  });

  test("a CNAME that somebody creates meanwhile is looked at, not only refused", async (context) => {
    const { server, move } = await scene(context);
    const proxy = await startLossyProxy(server.url);
    context.after(() => proxy.close());
    proxy.onChange = () => {
      const alias = { name: WWW, type: "CNAME", content: "x.example.net", ttl: 60, proxied: false };
      if (!server.records.some(({ type }) => type === "CNAME")) server.add(alias);
    };
    const outcome = await move(6, "a", 60_000, false, proxy.url);
    assert.equal(outcome.code, "foreign_change", outcome.message);
  });
});

test("of what a stranger wrote a part is shown, and what to do about it", async (context) => {
  const server = await startCloudflare();
  context.after(() => server.close());
  for (let at = 1; at <= 200; at++)
    server.add({ name: WWW, type: "A", content: `203.0.113.${at}`, ttl: 60, proxied: false });
  const route = `cloudflare: { zone: example.com, zoneId: "${server.zoneId}", url: "${server.url}", secretEnv: K }`;
  const config = configure(`    route: [{ ${route} }]`);
  const secrets = () => Promise.resolve(Buffer.from(server.token));
  const outcome = await actuatorOf(context, config, { secrets }).actuator.run(order(config, "route"));
  assert.equal(outcome.code, "foreign_change", outcome.message);
  assert.match(outcome.message, /203\.0\.113\.1,.* … .*repeat the switch$/);
  assert.ok(outcome.message.length < 1200, `${outcome.message.length} characters`);
});
