/**
 * One witness has another TSIG secret than the name server, a real BIND. It leads when a service of the primary dies,
 * and the name moves all the same: a witness with the right secret continues the switch, also if the name server
 * refuses everybody for a while.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  digShort,
  type NameServer,
  skipNameServer,
  startNameServer,
  testKey,
} from "../support/name-servers.js";
import { freePort } from "../support/ports.js";
import { until } from "../support/until.js";
import { Cluster } from "./harness/cluster.js";
import { ADDRESS, GROUP } from "./harness/document.js";
import { LOOPBACK, type Machine } from "./harness/machine.js";

const UPDATED = "servers.test";
const SECRET = "POINTSMAN_TEST_TSIG";

/** This machine, with another secret in the environment of what runs there. */
function machineWith(secret: Buffer): Machine {
  return {
    ...LOOPBACK,
    spawn: (command, args, options) =>
      LOOPBACK.spawn(command, args, {
        ...options,
        env: { ...options.env, [SECRET]: secret.toString("base64") },
      }),
  };
}

const options = { skip: skipNameServer("bind"), timeout: 180_000 };

/** A group that rests at site a, while w-a leads, which has the wrong secret. */
async function begin(t: TestContext): Promise<{ readonly cluster: Cluster; readonly bind: NameServer }> {
  const bind = await startNameServer("bind", { zone: UPDATED, controlPort: await freePort() });
  t.after(() => bind.close());
  const { name, algorithm, secret } = bind.key;
  const server = { zone: UPDATED, server: bind.address, key: { name, algorithm, secretEnv: SECRET } };
  const right = machineWith(secret);
  const cluster = await Cluster.start({
    machines: { "w-a": machineWith(testKey().secret), "w-b": right, "w-c": right },
    groups: { [GROUP]: { holdDown: "1s", route: [{ rfc2136: server }] } },
    names: { [GROUP]: `www.${UPDATED}` },
  });
  t.after(() => cluster.destroy());
  await cluster.settled("w-b", "a");
  await cluster.lead("w-a");
  return { cluster, bind };
}

test("a wrong TSIG secret at the leading witness costs no failover", options, async (t) => {
  const { cluster } = await begin(t);
  await cluster.kill("a/web");
  await cluster.settled("w-b", "b");
  const routes = (await cluster.history("w-b")).filter(({ kind, step, epoch }) => {
    return kind === "step_finished" && step === "route" && epoch === 2;
  });
  const told = routes.map(({ message }) => message).join("\n");
  assert.match(told, /dns_badsig/, "w-a led, and tried");
  assert.equal(routes.length, 2, told);
});

test("a zone that is frozen when the site dies is moved when it thaws", options, async (t) => {
  const { cluster, bind } = await begin(t);
  bind.control("freeze", UPDATED);
  await cluster.kill("a/web");
  await until("the name server has refused the witnesses that have the key", async () => {
    const { plan } = await cluster.group("w-b");
    const route = plan?.steps.find(({ step }) => step === "route");
    return plan?.kind === "failover" && (route?.attempt ?? 0) > 3;
  });
  assert.deepEqual(digShort(bind, `www.${UPDATED}`, "A"), [ADDRESS.a]);
  bind.control("thaw", UPDATED);
  await cluster.settled("w-b", "b");
  assert.deepEqual(digShort(bind, `www.${UPDATED}`, "A"), [ADDRESS.b]);
});
