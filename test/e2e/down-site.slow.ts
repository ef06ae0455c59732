/** Real witnesses and real name servers: moves away from a site that is down, when a name server is lost too. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { digShort, skipNameServer, startNameServer } from "../support/name-servers.js";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { ADDRESS, GROUP, NAME, ZONE } from "./harness/document.js";
import { startWebhookReceiver } from "./harness/listeners.js";
import { ON_LOOPBACK } from "./harness/machine.js";

test("a forced failover skips the drain and a lost name server, and a failover that cannot route pages", {
  skip: skipNameServer("bind"),
  timeout: 300_000,
}, async (t) => {
  const primary = await startNameServer("bind", { zone: ZONE });
  t.after(() => primary.close());
  // It only has to agree while site a serves.
  const secondary = await startNameServer("bind", { zone: ZONE, records: [`${NAME}. IN A ${ADDRESS.a}`] });
  t.after(() => secondary.close());
  const pager = await startWebhookReceiver("127.0.0.1");
  t.after(() => pager.close());
  const group = {
    holdDown: "0s",
    drain: { exec: ["/bin/false"] },
    route: [
      { rfc2136: { zone: ZONE, server: primary.address, key: { name: primary.key.name, secretEnv: "KEY" } } },
    ],
    verify: { servers: [primary.address, secondary.address] },
    retry: { limit: 2, backoff: "100ms" },
  };
  const options = {
    machines: ON_LOOPBACK,
    groups: { [GROUP]: group },
    environment: { KEY: primary.key.secret.toString("base64") },
    extra: { notify: { pager: { webhook: pager.url, events: "switch_blocked", gather: "100ms" } } },
  };
  await withCluster(options, async (cluster) => {
    const run = async (verb: string, ...words: string[]): Promise<string> => {
      const { exit, stdout, stderr } = await command([
        verb,
        GROUP,
        ...words,
        ...(verb === "plan" ? [] : ["--patience", "60s"]),
        ...cluster.addressWords,
      ]);
      assert.equal(exit, 0, stdout + stderr);
      return stdout;
    };
    const untilSiteA = (verdict: string) =>
      until(`site a is ${verdict}`, async () => {
        const { groups } = await cluster.status(await cluster.leader());
        return groups[0]?.sites[0]?.verdict === verdict;
      });
    await cluster.settled("w-c", "a");
    await run("hold", "--reason", "tonight a person decides");
    assert.doesNotMatch(await run("plan", "--to", "b"), /--primary-down/);
    await Promise.all([cluster.kill("a/web"), secondary.stop()]);
    await untilSiteA("down");
    await until("the plan says how to skip the drain", async () =>
      (await run("plan", "--to", "b")).includes("add --primary-down"),
    );
    await run("switchover", "--to", "b", "--primary-down", "--wait");
    const { plan } = await cluster.settled("w-c", "b");
    assert.deepEqual([plan?.kind, plan?.epoch], ["switchover", 2]);
    assert.deepEqual(digShort(primary, NAME, "A"), [ADDRESS.b]);

    await cluster.startService("a/web");
    await untilSiteA("up");
    await run("resume");
    await Promise.all([cluster.kill("b/web"), primary.stop()]);
    await until("the pager is told", () =>
      pager.received.some(({ body }) =>
        JSON.stringify(body).includes("the failover to a is stuck: route has failed"),
      ),
    );
    await primary.start();
    assert.equal((await cluster.settled("w-c", "a")).plan?.epoch, 3);
    assert.deepEqual(digShort(primary, NAME, "A"), [ADDRESS.a]);
  });
});

test("abort refuses to take a forced failover back to the dead site", async () => {
  // The fence hook runs only when a primary is left, so the first switch does not wait for it.
  const group = {
    mode: "approve",
    route: [{ embedded: ZONE }],
    fence: { exec: ["/bin/false"] },
    steps: { fence: { limit: 100 } },
  };
  await withCluster(
    { machines: ON_LOOPBACK, embeddedDns: true, groups: { [GROUP]: group } },
    async (cluster) => {
      const run = (verb: string, ...words: string[]) =>
        command([verb, GROUP, ...words, ...cluster.addressWords]);
      const untilAccepted = (verb: string, ...words: string[]) =>
        until(`${verb} is accepted`, async () => (await run(verb, ...words)).exit === 0);
      await untilAccepted("approve", "--to", "a");
      await cluster.settled("w-c", "a");
      await cluster.kill("a/web");
      await untilAccepted("switchover", "--to", "b", "--primary-down");
      await until(
        "the fence has begun",
        async () => {
          const { plan } = await cluster.group(await cluster.leader(), GROUP);
          return plan?.steps.some(({ step, attempt }) => step === "fence" && attempt > 0) === true;
        },
        { everyMs: 50 },
      );
      const { exit, stderr } = await run("abort");
      assert.notEqual(exit, 0);
      assert.match(stderr, /cannot go back to site a, which has not recovered/);

      await cluster.startService("a/web");
      await untilAccepted("abort");
      assert.equal((await cluster.settled("w-c", "a")).plan?.kind, "rollback");
    },
  );
});
