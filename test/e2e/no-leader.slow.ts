/** The last of three real witnesses pages by itself, and resolves the incident when a second one is back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { GROUP, ZONE } from "./harness/document.js";
import { startWebhookReceiver } from "./harness/listeners.js";
import { ON_LOOPBACK } from "./harness/machine.js";

test("a witness without a majority raises the alarm, and ends it", { timeout: 240_000 }, async (t) => {
  const pager = await startWebhookReceiver("127.0.0.1");
  t.after(() => pager.close());
  const notify = { pager: { webhook: pager.url, events: "switch_failed", timeout: "30s" } };
  const groups = { [GROUP]: { route: [{ embedded: ZONE }] } };
  await withCluster(
    { machines: ON_LOOPBACK, embeddedDns: true, groups, extra: { notify } },
    async (cluster) => {
      await cluster.settled("w-c", "a");
      await cluster.kill("w-a");
      await cluster.kill("w-b");
      await until("the alarm arrives", () => pager.received.length > 0);
      await cluster.startWitness("w-b");
      await until("its end arrives", () => pager.received.length > 1);
      const [raised, ended] = pager.received.map(({ body }) => body);
      assert.deepEqual(
        [raised?.["title"], raised?.["severity"], ended?.["title"]],
        ["NO LEADER heard by w-c (cluster e2e)", "critical", "leader heard again by w-c (cluster e2e)"],
      );
      assert.match(String(raised?.["incident"]), /^no_leader\.\d+\.pager\.e2e$/);
      assert.equal(ended?.["incident"], raised?.["incident"]);
    },
  );
});
