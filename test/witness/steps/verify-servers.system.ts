/**
 * Whom the verify step asks, and as whom, with real name servers: views that the key selects, servers that answer the
 * key alone, and NS records that name somebody else's server.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { StepOutcome } from "../../../src/core/model/state.js";
import type { VerifyWork } from "../../kinds/routes/zone/verify-worker.js";
import { scratchDirectory } from "../../support/directories.js";
import {
  type NameServerKind,
  type NameServerOptions,
  skipNameServer,
  startNameServer,
  testKey,
} from "../../support/name-servers.js";
import { NetLab, skipWithoutNetns } from "../../support/netns.js";
import { actuatorOf, configure, order } from "./fixture.js";

const ZONE = "example.com";
/** What stands there while site b is primary, and what people inside see. */
const NEW = ["www IN A 192.0.2.2", "api.gtm IN A 192.0.2.4"];
const INNER = ["www IN A 10.0.0.2", "api.gtm IN A 10.0.0.4"];

const start = async (context: TestContext, kind: NameServerKind, options: NameServerOptions) => {
  const server = await startNameServer(kind, { zone: ZONE, ...options });
  context.after(() => server.close());
  return server;
};

const routeTo = (address: string, key: string) =>
  `rfc2136: { zone: ${ZONE}, server: "${address}", key: { name: ${key}, secretEnv: K } }`;

for (const [who, withoutKey] of [
  ["sees another view", INNER],
  ["is refused", "refused"],
] as const) {
  test(`where one without the key ${who}, verify asks with it, and a secondary that does not know it without`, {
    skip: skipNameServer("bind") || skipNameServer("knot"),
  }, async (context) => {
    const key = testKey("pointsman");
    const primary = await start(context, "bind", { key, withoutKey });
    const secondary = await start(context, "knot", { records: NEW });
    const config = configure(`    route: [{ ${routeTo(primary.address, key.name)} }]
    verify: { servers: ["${primary.address}", "${secondary.address}"], timeout: 50s }`);
    const secrets = () => Promise.resolve(key.secret);
    const { actuator } = actuatorOf(context, config, { secrets });
    for (const step of ["route", "verify"] as const) {
      const outcome = await actuator.run(order(config, step, { kind: "switchover" }));
      assert.equal(outcome.kind, "done", outcome.message);
    }
  });
}

for (const kind of ["bind", "knot"] satisfies NameServerKind[]) {
  test(`${kind} has no address for an NS record in another domain; the host's own resolver has`, {
    skip: skipWithoutNetns() || skipNameServer(kind) || skipNameServer("bind"),
  }, async (context) => {
    const lab = NetLab.create({ sites: 1, addresses: 3 });
    context.after(() => lab.destroy());
    const [own, theirs, resolver] = [0, 1, 2].map((extra) => ({
      host: lab.address(1, 0, extra),
      port: 53,
      argvPrefix: ["ip", "netns", "exec", lab.namespace(1)],
    }));
    const key = testKey("pointsman");
    const nameServers = ["ns1", "ns9.provider.test."];
    const records = [...NEW, `ns1 IN A ${own?.host}`];
    // BIND tells the key alone, also of its NS records.
    const withoutKey = kind === "bind" ? { withoutKey: "refused" as const } : {};
    const primary = await start(context, kind, { ...own, ...withoutKey, key, records, nameServers });
    await start(context, "bind", { ...theirs, records, nameServers });
    const finder = await start(context, "bind", {
      ...resolver,
      zone: "provider.test",
      records: [`ns9 IN A ${theirs?.host}`],
    });
    const directory = scratchDirectory(context, "resolver");
    const resolvConf = join(directory, "resolv.conf");
    await writeFile(resolvConf, `nameserver ${resolver?.host}\n`);
    const worker = fileURLToPath(new URL("../../kinds/routes/zone/verify-worker.js", import.meta.url));
    const verify = (kind: VerifyWork["kind"], timeout = "6s"): StepOutcome => {
      const lines = `    route: [{ ${routeTo(primary.address, key.name)} }]\n    verify: { timeout: ${timeout} }`;
      const work: VerifyWork = { lines, secret: key.secret.toString("base64"), kind };
      // In a mount namespace, so that the host's own file stays as it is.
      const script = 'mount --bind "$0" /etc/resolv.conf && exec "$@"';
      const argv = ["-m", "sh", "-c", script, resolvConf, process.execPath, worker, JSON.stringify(work)];
      return JSON.parse(lab.run(1, "unshare", argv, { timeoutMs: 120_000 })) as StepOutcome;
    };
    const outcome = verify("switchover", "50s");
    assert.equal(outcome.kind, "done", outcome.message);
    for (const { host } of [own, theirs].flatMap((one) => one ?? []))
      assert.ok(outcome.detail.includes(`authoritative ${host}:53: agreed`), outcome.detail);
    await finder.stop();
    const planned = verify("switchover");
    assert.equal(planned.code, "dns_not_converged", planned.message);
    assert.match(planned.message, /ns9\.provider\.test \(.*list the servers to check in `verify\.servers`/);
    const failover = verify("failover");
    assert.equal(failover.kind, "done", failover.message);
    assert.match(failover.message, /no answer from ns9\.provider\.test, so the switch went on without/);
  });
}
