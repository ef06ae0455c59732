/**
 * The verify step against real name servers on loopback: the embedded server, a server with the old records, and a
 * socket that never answers.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { describe, type TestContext, test } from "node:test";
import { done } from "../../../src/io/outcome.js";
import { type DnsServer, startDnsServer } from "../../../src/witness/name-server/server.js";
import type { DnsZoneData } from "../../../src/witness/name-server/zone.js";
import type { VerifyDns } from "../../../src/witness/steps/verify-step.js";
import { runningClock } from "../../support/loop-clock.js";
import { actuatorOf, CLOSED_ADDRESS, configure, order } from "./fixture.js";

runningClock();

function zoneOf(addresses: Readonly<Record<string, string>>): DnsZoneData {
  const soa = {
    mname: "ns.example.com",
    rname: "a.example.com",
    refreshSeconds: 60,
    retrySeconds: 60,
    expireSeconds: 60,
    minimumSeconds: 1,
    ttlSeconds: 5,
  };
  const records = Object.entries(addresses).map(([name, address]) => ({
    name,
    type: "A" as const,
    ttlSeconds: 5,
    values: [address],
  }));
  const zone = {
    name: "example.com",
    serial: 1,
    ns: ["ns.example.com"],
    stale: false,
    staleness: "stale" as const,
    soa,
    records,
  };
  return { zones: [zone] };
}

const NEW = zoneOf({ "www.example.com": "192.0.2.2", "api.gtm.example.com": "192.0.2.4" });
const OLD = zoneOf({ "www.example.com": "192.0.2.1", "api.gtm.example.com": "192.0.2.3" });

/** The address of a server that gives these answers; from `switchAfterMs` after the first question on the new ones. */
async function server(
  context: TestContext,
  data: DnsZoneData,
  switchAfterMs = Number.POSITIVE_INFINITY,
): Promise<string> {
  let firstAskedAt: number | null = null;
  const lookup = (): DnsZoneData => {
    firstAskedAt ??= performance.now();
    return performance.now() - firstAskedAt > switchAfterMs ? NEW : data;
  };
  const dns: DnsServer = await startDnsServer({ host: "127.0.0.1", port: 0, lookup });
  context.after(() => dns.close());
  return `127.0.0.1:${dns.port}`;
}

/** An address that takes questions and never answers. */
async function silence(context: TestContext): Promise<string> {
  const socket = createSocket("udp4");
  socket.bind(0, "127.0.0.1");
  await once(socket, "listening");
  context.after(() => socket.close());
  return `127.0.0.1:${socket.address().port}`;
}

const ZONE = "dns: { zones: { example.com: { nameServers: ns.example.com, contact: a@example.com } } }";

interface VerifyOptions {
  readonly kind?: "failover" | "switchover";
  readonly leavesDownSite?: boolean;
  readonly timeout?: string;
  readonly resolvers?: readonly string[];
  /** The zone is an updated one whose servers the operator lists, instead of the witnesses' own. */
  readonly updated?: boolean;
  /** How long the step may take in all; absent: longer than it needs. */
  readonly deadlineMs?: number;
}

/** The verify step of a group whose zone is answered at those addresses. */
async function verify(context: TestContext, addresses: readonly string[], options: VerifyOptions = {}) {
  const { kind = "failover", timeout = "8s", resolvers = [], updated = false, deadlineMs } = options;
  const lists = [
    `timeout: ${timeout}`,
    ...(resolvers.length === 0 ? [] : [`resolvers: [${resolvers.join(", ")}]`]),
    ...(updated ? [`servers: [${addresses.join(", ")}]`] : []),
  ].join(", ");
  const route = updated ? `rfc2136: { zone: example.com, server: ${addresses[0]} }` : "embedded: example.com";
  const lines = `    route: [{ ${route} }]\n    verify: { ${lists} }`;
  const config = updated ? configure(lines) : configure(lines, ZONE, addresses);
  const { actuator } = actuatorOf(context, config);
  const startedAt = performance.now();
  const step = order(config, "verify", { kind, ...(deadlineMs === undefined ? {} : { deadlineMs }) });
  const plan = { ...step.plan, leavesDownSite: options.leavesDownSite === true };
  const outcome = await actuator.run({ ...step, plan });
  return { ...outcome, tookMs: performance.now() - startedAt };
}

// Side by side: they wait for silence to be certain, and do nothing else.
describe("the verify step", { concurrency: true }, () => {
  test("every witness's name server is asked, until all agree", async (context) => {
    const addresses = [
      await server(context, NEW),
      await server(context, OLD, 700),
      await server(context, NEW),
    ];
    const outcome = await verify(context, addresses);
    assert.equal(outcome.kind, "done", outcome.message);
    assert.ok(outcome.tookMs >= 700, `${outcome.tookMs}`);
    for (const address of addresses) assert.ok(outcome.detail.includes(address), outcome.detail);
  });

  test("many servers asked at once are no leak of listeners", async (context) => {
    const warnings: Error[] = [];
    const onWarning = (warning: Error): void => void warnings.push(warning);
    process.on("warning", onWarning);
    context.after(() => process.off("warning", onWarning));
    const address = await server(context, NEW);
    const resolvers = await Promise.all(Array.from({ length: 24 }, () => silence(context)));
    await verify(context, [address], { updated: true, resolvers, timeout: "1s" });
    await new Promise((resolve) => setTimeout(resolve, 10));
    const leaks = warnings.filter(({ name }) => name === "MaxListenersExceededWarning");
    assert.deepEqual(leaks, []);
  });

  test("a resolver that keeps the old answer is reported at the step's own deadline, and fails nothing", async (context) => {
    const resolvers = [await server(context, OLD)];
    const options = {
      kind: "switchover",
      timeout: "30s",
      updated: true,
      resolvers,
      deadlineMs: 2000,
    } as const;
    const outcome = await verify(context, [await server(context, NEW)], options);
    assert.deepEqual([outcome.kind, outcome.reached], ["done", "announced"], outcome.message);
  });

  test("a provider's key that cannot be read is named when the answers are not right", async (context) => {
    const address = await server(context, OLD);
    const config = configure(
      `    route: [{ powerdns: { zone: example.com, url: "http://${CLOSED_ADDRESS}", secretEnv: NOT_THERE } }]
    verify: { servers: "${address}", timeout: 1s }`,
    );
    const outcome = await actuatorOf(context, config).actuator.run(order(config, "verify"));
    assert.match(outcome.message, /NOT_THERE/);
    assert.notEqual(outcome.code, "internal");
  });

  test("a zone that breaks off by a bug hides nothing of the others", async (context) => {
    const config = configure(
      `    route: [{ rfc2136: { zone: example.com, server: ${CLOSED_ADDRESS} } }, { rfc2136: { zone: gtm.example.com, server: ${CLOSED_ADDRESS} } }]`,
    );
    const verifyOne: VerifyDns = (request) => {
      if (request.zone === "example.com") return Promise.reject(new TypeError("a bug"));
      return Promise.resolve({ ...done("they agree"), reports: [] });
    };
    const dns = { route: () => Promise.resolve(done("")), verify: verifyOne };
    const outcome = await actuatorOf(context, config, { dns }).actuator.run(order(config, "verify"));
    assert.deepEqual([outcome.kind, outcome.code], ["unknown", "internal"]);
    assert.match(outcome.message, /^zone example\.com ended with an internal error.*: a bug \(1 of 2 done\)/);
    assert.match(outcome.detail, /they agree/);
  });

  test("one that answers wrongly is never passed over", async (context) => {
    const outcome = await verify(context, [await server(context, NEW), await server(context, OLD)], {
      timeout: "4s",
    });
    assert.deepEqual([outcome.kind, outcome.code], ["failed", "dns_not_converged"], outcome.message);
  });

  test("one that answered wrongly and then fell silent is not passed over either", async (context) => {
    let gone: Promise<void> | null = null;
    let answers = 0;
    const lookup = (): DnsZoneData => {
      // It goes when it has been heard, however busy the machine is: one answer may come too late to count.
      if (++answers === 5) gone = new Promise((resolve) => setTimeout(resolve, 200)).then(() => dns.close());
      return OLD;
    };
    const dns = await startDnsServer({ host: "127.0.0.1", port: 0, lookup });
    context.after(() => gone);
    const outcome = await verify(context, [await server(context, NEW), `127.0.0.1:${dns.port}`], {
      timeout: "8s",
    });
    assert.deepEqual([outcome.kind, outcome.code], ["failed", "dns_not_converged"], outcome.message);
  });

  test("after a failover a silent one is passed over after a while, and named", async (context) => {
    const dead = await silence(context);
    const outcome = await verify(context, [await server(context, NEW), dead], { timeout: "60s" });
    assert.equal(outcome.kind, "done", outcome.message);
    assert.ok(outcome.message.includes(dead), outcome.message);
    assert.ok(outcome.tookMs > 2500 && outcome.tookMs < 20_000, `${outcome.tookMs}`);
  });

  test("in a planned move a silent name server is waited for and fails the step; a silent witness does not", async (context) => {
    const addresses = [await server(context, NEW), await silence(context)];
    const options = { kind: "switchover", timeout: "5s" } as const;
    const [listed, own, failover] = await Promise.all([
      verify(context, addresses, { ...options, updated: true }),
      verify(context, addresses, options),
      verify(context, addresses, { updated: true }),
    ]);
    assert.deepEqual([listed.kind, listed.code], ["failed", "dns_not_converged"], listed.message);
    assert.equal(own.kind, "done", own.message);
    assert.equal(failover.kind, "done", failover.message);
  });

  test("a switchover from a site that is down goes on without a silent name server", async (context) => {
    const addresses = [await server(context, NEW), await silence(context)];
    const outcome = await verify(context, addresses, {
      kind: "switchover",
      leavesDownSite: true,
      updated: true,
    });
    assert.equal(outcome.kind, "done", outcome.message);
    assert.ok(outcome.message.includes(`no answer from ${addresses[1]}`), outcome.message);
  });

  test("when all are silent the step fails: nobody has said that it is so", async (context) => {
    const outcome = await verify(context, [await silence(context)], { timeout: "4s" });
    assert.equal(outcome.kind, "failed", outcome.message);
  });

  test("a silent resolver is passed over only if another one agrees", async (context) => {
    const good = await server(context, NEW);
    const dead = await silence(context);
    const [alone, both] = await Promise.all([
      verify(context, [good], { timeout: "4s", resolvers: [dead] }),
      verify(context, [good], { timeout: "60s", resolvers: [dead, await server(context, NEW)] }),
    ]);
    assert.equal(alone.kind, "failed", alone.message);
    assert.equal(both.kind, "done", both.message);
  });
});
