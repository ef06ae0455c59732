/**
 * Secondaries follow each move, whatever the primary is: BIND as the secondary of BIND, Knot and PowerDNS.
 *
 * In a namespace, because PowerDNS looks up the names of a zone's name servers wherever the system does.
 */
import assert from "node:assert/strict";
import { after, describe, type TestContext, test } from "node:test";
import type { StepName } from "../../../../src/core/model/state.js";
import {
  type NameServerKind,
  skipNameServer,
  startNameServer,
  startSecondary,
  testKey,
} from "../../../support/name-servers.js";
import { NetLab, skipWithoutNetns } from "../../../support/netns.js";
import { freePort } from "../../../support/ports.js";
import { type Powerdns, skipPowerdns, startPowerdns } from "../../../support/powerdns.js";
import { actuatorOf, configure, order } from "../../../witness/steps/fixture.js";

const ZONE = "example.com";

const skip = skipWithoutNetns() || skipNameServer("bind") || skipNameServer("knot") || skipPowerdns();

describe("secondaries", { skip, concurrency: false }, () => {
  const lab = skip === false ? NetLab.create({ sites: 1, management: true }) : null;
  after(() => lab?.destroy());
  const inLab = () => {
    assert.ok(lab !== null);
    return { host: lab.managementAddress(1), argvPrefix: ["ip", "netns", "exec", lab.namespace(1)] };
  };

  /** A primary and its secondary behind it, and the steps of plans that move the names from site to site. */
  const scene = async (
    context: TestContext,
    start: (secondaryPort: number) => Promise<{ address: string; route: string; secret: Buffer }>,
  ) => {
    const place = inLab();
    const port = await freePort();
    const { address, route, secret } = await start(port);
    const primaryPort = Number(address.split(":").at(-1));
    const secondary = await startSecondary({ ...place, zone: ZONE, port, primaryPort });
    context.after(() => secondary.close());
    const config = configure(`    route: [{ ${route} }]
    verify: { servers: ["${address}", "${secondary.address}"], resolvers: "${address}", timeout: 50s }`);
    const { actuator } = actuatorOf(context, config, { secrets: () => Promise.resolve(secret) });
    const run = (step: StepName, to: "a" | "b", epoch: number, deadlineMs = 60_000) =>
      actuator.run(order(config, step, { to, epoch, deadlineMs, kind: "switchover" }));
    const move = async (to: "a" | "b", epoch: number): Promise<void> => {
      const routed = await run("route", to, epoch);
      assert.equal(routed.kind, "done", routed.message);
      const verified = await run("verify", to, epoch);
      assert.equal(verified.kind, "done", `${verified.message}\n${secondary.log()}`);
      // The zone is refreshed only once an hour, so the secondary was notified.
      assert.equal(verified.detail.match(/agreed after/g)?.length, 3, verified.detail);
    };
    return { run, move };
  };

  const powerdns = async (context: TestContext, secondaryPort: number): Promise<Powerdns> => {
    const ports = { dns: await freePort(), api: await freePort() };
    const server = await startPowerdns({ ...inLab(), zone: ZONE, ports, secondaryPort });
    context.after(() => server.close());
    return server;
  };

  const byApi = ({ url, address, key }: Powerdns) => ({
    address,
    route: `powerdns: { zone: ${ZONE}, url: "${url}", secretEnv: K }`,
    secret: Buffer.from(key),
  });

  for (const kind of ["bind", "knot"] satisfies NameServerKind[]) {
    test(`of ${kind} follow two moves in a row`, async (context) => {
      const { move } = await scene(context, async (secondaryPort) => {
        const port = await freePort();
        const server = await startNameServer(kind, { ...inLab(), zone: ZONE, port, secondaryPort });
        context.after(() => server.close());
        const { address, key } = server;
        const route = `rfc2136: { zone: ${ZONE}, server: "${address}", key: { name: pointsman, secretEnv: K } }`;
        return { address, route, secret: key.secret };
      });
      await move("a", 6);
      await move("b", 7);
    });
  }

  test("of PowerDNS follow two moves by its API", async (context) => {
    const { move } = await scene(context, async (port) => byApi(await powerdns(context, port)));
    await move("a", 6);
    await move("b", 7);
  });

  test("of PowerDNS follow two moves by dynamic update, once it is told to notify them", async (context) => {
    const { move } = await scene(context, async (port) => {
      const server = await powerdns(context, port);
      const { name, algorithm, secret } = testKey("pointsman");
      server.util("import-tsig-key", name, algorithm, secret.toString("base64"));
      server.util("set-meta", ZONE, "TSIG-ALLOW-DNSUPDATE", name);
      server.util("set-meta", ZONE, "NOTIFY-DNSUPDATE", "1");
      const { address } = server;
      const route = `rfc2136: { zone: ${ZONE}, server: "${address}", key: { name: ${name}, secretEnv: K } }`;
      return { address, route, secret };
    });
    await move("a", 6);
    await move("b", 7);
  });

  test("of PowerDNS that cannot follow keep a planned move from beginning, with the command that helps", async (context) => {
    let server: Powerdns | null = null;
    const { run, move } = await scene(context, async (port) => {
      server = await powerdns(context, port);
      server.util("set-meta", ZONE, "SOA-EDIT-API");
      return byApi(server);
    });
    const refused = await run("precheck", "b", 7);
    assert.deepEqual(
      [refused.kind, refused.code, refused.retriable],
      ["failed", "serial_not_raised", false],
      refused.message,
    );
    assert.match(refused.message, /`pdnsutil set-meta example\.com SOA-EDIT-API DEFAULT`/);
    assert.equal((await run("route", "b", 7)).kind, "done", "a failover is not kept");
    const verified = await run("verify", "b", 7, 8000);
    assert.deepEqual([verified.kind, verified.code], ["failed", "serial_not_raised"], verified.message);
    (server as Powerdns | null)?.util("set-meta", ZONE, "SOA-EDIT-API", "DEFAULT");
    assert.equal((await run("precheck", "a", 8)).kind, "done");
    await move("a", 8);
  });

  test("a planned move is not kept from a zone whose name servers share the database", async (context) => {
    const place = inLab();
    const ports = { dns: 53, api: await freePort() };
    const addresses = { [`ns2.${ZONE}`]: place.host };
    const server = await startPowerdns({ ...place, zone: ZONE, ports, addresses, secondaryPort: 5353 });
    context.after(() => server.close());
    server.util("set-meta", ZONE, "SOA-EDIT-API");
    const { route, secret } = byApi(server);
    const config = configure(`    route: [{ ${route} }]\n    verify: { resolvers: "${server.address}" }`);
    const { actuator } = actuatorOf(context, config, { secrets: () => Promise.resolve(secret) });
    const run = (step: StepName, to: "a" | "b", epoch: number) =>
      actuator.run(order(config, step, { to, epoch, kind: "switchover" }));
    assert.equal(
      (await run("precheck", "a", 6)).code,
      "serial_not_raised",
      "nobody has followed anything yet",
    );
    assert.equal((await run("route", "a", 6)).kind, "done");
    const second = await run("precheck", "b", 7);
    assert.equal(second.kind, "done", second.message);
  });
});
