/**
 * Zones behind an HTTP API, moved by the actuator: the same promises for every provider. PowerDNS is the real server;
 * Cloudflare and Route 53 are local servers written from their published documentation and model.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { StepName, StepOutcome } from "../../../src/core/model/state.js";
import { planSwitch } from "../../../src/drivers/actuator/dns-switch.js";
import { routeByProvider } from "../../../src/drivers/actuator/provider-route.js";
import { cloudflareZone } from "../../../src/drivers/provider/cloudflare.js";
import { route53Zone } from "../../../src/drivers/provider/route53.js";
import { startCloudflare } from "../../support/cloudflare.js";
import { type LossyProxy, startLossyProxy } from "../../support/lossy-proxy.js";
import { skipPowerdns, startPowerdns } from "../../support/powerdns.js";
import { startRoute53 } from "../../support/route53.js";
import { actuatorOf, configure, type LogLine, type OrderOptions, order } from "./fixture.js";

const WWW = "www.example.com";
const SITE = { a: "192.0.2.1", b: "192.0.2.2" } as const;

/** One provider with the zone example.com. */
interface Lab {
  /** The route with its API at that URL, as in the document. */
  route(url: string): string;
  readonly url: string;
  readonly secret: string;
  /** Values of a set, sorted; TXT without quotes. */
  values(name: string, type: string): Promise<string[]>;
  /** Writes one A record as somebody else would. */
  put(name: string, address: string): Promise<void>;
  /** "host:port" of a name server with the zone, or null. */
  readonly dns: string | null;
  close(): Promise<void>;
}

interface Provider {
  readonly name: string;
  readonly skip: string | false;
  /** Refuses a change that is based on what stands no more. */
  readonly compares: boolean;
  readonly start: () => Promise<Lab>;
}

const plain = (text: string): string => text.replace(/^"|"$/g, "").replace(/\.$/, "");

async function powerdnsLab(): Promise<Lab> {
  const server = await startPowerdns();
  interface Zone {
    readonly rrsets: { name: string; type: string; records: { content: string }[] }[];
  }
  return {
    url: server.url,
    secret: server.key,
    dns: server.address,
    route: (url) => `powerdns: { zone: example.com, url: "${url}", secretEnv: K, timeout: 20s }`,
    values: async (name, type) => {
      const { rrsets } = (await server.api("GET", "/zones/example.com.")) as Zone;
      const set = rrsets.find((one) => one.name === `${name}.` && one.type === type);
      return (set?.records ?? []).map(({ content }) => plain(content)).sort();
    },
    put: async (name, address) => {
      const records = [{ content: address, disabled: false }];
      const rrsets = [{ name: `${name}.`, type: "A", ttl: 60, changetype: "REPLACE", records }];
      await server.api("PATCH", "/zones/example.com.", { rrsets });
    },
    close: server.close,
  };
}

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

/** The official client is a development dependency; an old checkout may lack it. */
const hasClient = existsSync(
  fileURLToPath(new URL("../../../../node_modules/@aws-sdk/client-route-53", import.meta.url)),
);
const skipRoute53 =
  hasClient || process.env["CI"] === "true" ? false : "npm ci brings @aws-sdk/client-route-53";

const PROVIDERS: readonly Provider[] = [
  { name: "PowerDNS", skip: skipPowerdns(), compares: false, start: powerdnsLab },
  { name: "Cloudflare", skip: false, compares: true, start: cloudflareLab },
  { name: "Route 53", skip: skipRoute53, compares: true, start: route53Lab },
];

for (const { name, skip, compares, start } of PROVIDERS) {
  describe(name, { skip, concurrency: false }, () => {
    /** A fresh zone behind a proxy, and a way to run steps on it. */
    const scene = async (context: TestContext) => {
      const lab = await start();
      context.after(() => lab.close());
      const proxy: LossyProxy = await startLossyProxy(lab.url);
      context.after(() => proxy.close());
      const lines: LogLine[] = [];
      const run = async (
        step: StepName,
        options: OrderOptions & { readonly url?: string; readonly secret?: string } = {},
      ): Promise<StepOutcome> => {
        const verify = lab.dns === null ? "" : `\n    verify: { servers: ${lab.dns} }`;
        const config = configure(`    route: [{ ${lab.route(options.url ?? proxy.url)} }]${verify}`);
        const secrets = () => Promise.resolve(Buffer.from(options.secret ?? lab.secret));
        const { actuator, lines: logged } = actuatorOf(context, config, { secrets });
        const outcome = await actuator.run(order(config, step, { deadlineMs: 60_000, ...options }));
        lines.push(...logged);
        return outcome;
      };
      const stands = async (site: "a" | "b", epoch: number): Promise<void> => {
        assert.deepEqual(await lab.values(WWW, "A"), [SITE[site]]);
        const marks = await lab.values(`_pointsman.${WWW}`, "TXT");
        assert.deepEqual(marks, [`epoch=${epoch} site=${site} group=shop`]);
      };
      return { lab, proxy, run, stands, lines };
    };

    test("names move with their epoch record; the past and a stranger's record change nothing", async (context) => {
      const { lab, run, stands } = await scene(context);
      const first = await run("route", { to: "a", epoch: 6 });
      assert.equal(first.kind, "done", first.message);
      await stands("a", 6);
      const second = await run("route");
      assert.equal(second.kind, "done", second.message);
      assert.match(second.detail, /A 192\.0\.2\.1 -> A 192\.0\.2\.2/);
      await stands("b", 7);
      assert.equal((await run("route", { attempt: 2 })).kind, "done", "again is no harm");
      const late = await run("route", { to: "a", epoch: 6 });
      assert.deepEqual(
        [late.kind, late.code, late.retriable],
        ["failed", "stale_epoch", false],
        late.message,
      );
      await stands("b", 7);
      await lab.put(WWW, "203.0.113.9");
      const stranger = await run("route", { to: "a", epoch: 8 });
      assert.deepEqual([stranger.kind, stranger.code], ["failed", "foreign_change"], stranger.message);
      assert.deepEqual(await lab.values(WWW, "A"), ["203.0.113.9"]);
    });

    test("a wildcard moves, and a type that only one site has is there only while that one is primary", async (context) => {
      const lab = await start();
      context.after(() => lab.close());
      const verify = lab.dns === null ? "" : `\n    verify: { servers: ${lab.dns} }`;
      const config = configure(
        `    route: [{ ${lab.route(lab.url)} }]${verify}`,
        "",
        [],
        [
          ["api.gtm.example.com", '"*.example.com"'],
          ["A: 192.0.2.1", 'A: 192.0.2.1, AAAA: "2001:db8::1"'],
        ],
      );
      const { actuator } = actuatorOf(context, config, {
        secrets: () => Promise.resolve(Buffer.from(lab.secret)),
      });
      const wildcard = name === "Route 53" ? "\\052.example.com" : "*.example.com";
      for (const [to, epoch, address, ipv6] of [
        ["a", 6, "192.0.2.3", ["2001:db8::1"]],
        ["b", 7, "192.0.2.4", []],
      ] as const) {
        for (const step of lab.dns === null ? (["route"] as const) : (["route", "verify"] as const)) {
          const outcome = await actuator.run(order(config, step, { deadlineMs: 60_000, to, epoch }));
          assert.equal(outcome.kind, "done", outcome.message);
        }
        assert.deepEqual([await lab.values(wildcard, "A"), await lab.values(WWW, "AAAA")], [[address], ipv6]);
      }
    });

    test("a change whose answer is lost is looked up, not assumed to have failed", async (context) => {
      const { proxy, run, stands } = await scene(context);
      proxy.losses = 1;
      const outcome = await run("route");
      assert.equal(outcome.kind, "done", outcome.message);
      assert.equal(proxy.losses, 0);
      await stands("b", 7);
    });

    test("an order that is overtaken between its look and its change", async (context) => {
      const { lab, proxy, run, stands } = await scene(context);
      assert.equal((await run("route", { to: "a", epoch: 6 })).kind, "done");
      let overtaken: StepOutcome | null = null;
      proxy.onChange = async () => {
        if (overtaken !== null) return;
        overtaken = await run("route", { to: "a", epoch: 8, url: lab.url });
      };
      const late = await run("route");
      assert.equal((overtaken as StepOutcome | null)?.kind, "done");
      if (compares) {
        assert.deepEqual([late.kind, late.code], ["failed", "stale_epoch"], "the provider refused it");
      } else {
        // What docs/routes.md says: it wins, until the newer plan verifies.
        await stands("b", 7);
        const verified = await run("verify", { to: "a", epoch: 8 });
        assert.equal(verified.code, "ok", verified.message);
      }
      await stands("a", 8);
    });

    test("what was read long ago is no ground for a change", {
      skip: compares && "the provider compares",
    }, async (context) => {
      const { lab, proxy, run, stands } = await scene(context);
      assert.equal((await run("route", { to: "a", epoch: 6 })).kind, "done");
      // All answers are on their way for so long, and a whole switch overtakes them.
      let slow: Promise<void> | null = null;
      const overtake = async (): Promise<void> => {
        await run("route", { to: "a", epoch: 8, url: lab.url });
        await new Promise((resolve) => setTimeout(resolve, 2100));
      };
      proxy.onAnswer = () => {
        slow ??= overtake();
        return slow;
      };
      const late = await run("route");
      assert.deepEqual([late.kind, late.code], ["failed", "stale_epoch"], late.message);
      await stands("a", 8);
    });

    test("silence after the yes does not take it back", {
      skip: compares && "the same code",
    }, async (context) => {
      const { proxy, run, stands } = await scene(context);
      let answersLeft = Number.POSITIVE_INFINITY;
      proxy.onChange = () => {
        answersLeft = 1;
      };
      proxy.onAnswer = () => (answersLeft-- > 0 ? undefined : new Promise(() => {}));
      const outcome = await run("route", { deadlineMs: 5000 });
      assert.deepEqual([outcome.kind, outcome.code], ["done", "ok"], outcome.message);
      assert.match(outcome.message, /could not be read back/);
      await stands("b", 7);
    });

    test("a wrong key is told with the remedy, and neither the message nor the log repeats it", async (context) => {
      const { run, lines } = await scene(context);
      const secret = "wrong-and-never-to-be-shown";
      const outcome = await run("route", { secret });
      assert.deepEqual([outcome.kind, outcome.code, outcome.retriable], ["failed", "api_denied", false]);
      assert.ok(!JSON.stringify([outcome, lines]).includes(secret));
    });
  });
}

/** A switch to site b that makes `www.example.com` an alias of `web.example.net`. */
const toAlias = planSwitch({
  zone: "example.com",
  ttlSeconds: 60,
  mark: { epoch: 7, site: "b", group: "shop" },
  records: [{ name: WWW, type: "CNAME", values: ["web.example.net"] }],
  known: [],
});

test("a lasting refusal of Route 53 is repeated once, and then told in its own words", {
  skip: skipRoute53,
}, async (context) => {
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

  test("a lasting refusal is told with its reason; a proxied name needs no time to live", async (context) => {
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
