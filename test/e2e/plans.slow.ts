/**
 * People and plans, with real processes and the command as it is typed: a switch waits for its approval, and a plan
 * that is stopped in the midst of a hook goes back to where it was.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteId } from "../../src/core/base/ids.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { type Cluster, withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { GROUP, type Section, ZONE } from "./harness/document.js";
import { Hooks } from "./harness/hooks.js";
import { startWebhookReceiver } from "./harness/listeners.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** Types `pointsman COMMAND shop …` until it is not refused for something that passes, and gives its answer. */
async function type(cluster: Cluster, verb: string, ...words: readonly string[]) {
  const options = ["--by", "ann", "--json", "--patience", "60s", "--timeout", "20s"];
  const ended = await command([verb, GROUP, ...words, ...options, ...cluster.addressWords]);
  // With --json the answer is JSON, whatever became of it.
  JSON.parse(ended.stdout);
  return ended;
}

/** Waits until the witnesses propose to make that site primary. */
function proposed(cluster: Cluster, site: string): Promise<true> {
  return until(`site ${site} is proposed`, async () => {
    return (await cluster.group("w-c")).proposal?.to === site ? true : null;
  });
}

test("nothing moves before a person approves it, and a plan that is stopped goes back", {
  timeout: 600_000,
}, async (context) => {
  const directory = scratchDirectory(context, "plans");
  const hooks = new Hooks(directory);
  const route = [{ embedded: ZONE }];
  const webhook = await startWebhookReceiver("127.0.0.1");
  context.after(() => webhook.close());
  const announce = [{ webhook: webhook.url, failures: true }];
  const rest = { promote: hooks.section("60s"), route, announce };
  const group = { mode: "approve", stability: "500ms", holdDown: "0s", ...rest };
  const groups: Record<string, Section> = { [GROUP]: group };
  await withCluster({ machines: ON_LOOPBACK, groups, embeddedDns: true }, async (cluster) => {
    await proposed(cluster, "a");
    const word = { group: GROUP, by: "ann", reason: "" };
    const first = await cluster.ask("w-c", { kind: "approve", to: null, ...word });
    assert.equal(first.kind, "accepted", JSON.stringify(first));
    await cluster.settled("w-c", "a");

    await cluster.kill("a/web");
    await proposed(cluster, "b");
    const other = await cluster.ask("w-c", { kind: "approve", to: siteId("a"), ...word });
    assert.equal(other.kind === "refused" && other.code, "outdated");
    assert.equal((await cluster.group("w-c")).lastEpoch, 1, "nothing was taken away");
    const second = await type(cluster, "approve", "--to", "b", "--wait");
    assert.equal(second.exit, 0, second.stderr);
    const { plan } = await cluster.settled("w-c", "b");
    assert.deepEqual([plan?.epoch, plan?.kind, plan?.by], [2, "failover", "ann"]);

    await cluster.startService("a/web");
    hooks.hold("promote");
    await cluster.switchover("w-c", "a", "the wrong night");
    await until("site a is being promoted", () => hooks.entries(3).length > 0);
    const stopped = await type(cluster, "abort", "--reason", "wrong night");
    assert.equal(stopped.exit, 0, stopped.stderr);
    await until("the switchover is given up", async () => (await cluster.group("w-c")).lastEpoch === 4);
    hooks.release("promote");
    const back = await cluster.settled("w-c", "b");
    assert.deepEqual([back.plan?.kind, back.ticket.epoch, back.mode], ["rollback", 4, "approve"]);
    assert.deepEqual(
      hooks.entries(3).map(({ at }) => at),
      ["begin"],
      "the hook was ended before the way back began",
    );
    const told = await until("the stopped switch is announced, and the way back", () => {
      const all = webhook.received.map(({ body }) => `${String(body["epoch"])} ${String(body["result"])}`);
      return all.includes("3 rolled_back") && all.includes("4 done") ? new Set(all) : null;
    });
    assert.deepEqual([...told].sort(), ["1 done", "2 done", "3 rolled_back", "4 done"]);
    const late = await cluster.ask("w-c", { kind: "abort", ...word });
    assert.equal(late.kind === "refused" && late.code, "no_plan");
  });
});
