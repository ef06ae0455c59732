/** The manual's emergency procedures (docs/incidents), with real agents and firewalls. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { command } from "./harness/command.js";
import { other } from "./harness/tickets/acts.js";
import { HOST, type HostName, VIP } from "./harness/tickets/network.js";
import { GROUP, skipTickets, TicketsScene } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { clockMs } from "./harness/tickets/watched.js";

test("an operator restores the service, and two hosts never serve at once", {
  skip: skipTickets(),
}, async (t) => {
  const scene = await TicketsScene.create(TEST_OPTIONS);
  t.after(() => scene.destroy());
  const { cluster, network } = scene;

  async function pointsman(verb: string, ...words: string[]): Promise<void> {
    const { exit, stdout, stderr } = await command([
      verb,
      GROUP,
      ...words,
      "--patience",
      "60s",
      ...cluster.addressWords,
    ]);
    assert.equal(exit, 0, stdout + stderr);
  }

  const shell = (host: HostName, script: string) => network.lab.run(HOST[host], "sh", ["-c", script]);
  const untilOutage = async () => {
    await until("the client gets no answer", () => clockMs() - (scene.answers.at(-1)?.atMs ?? 0) > 1000);
    await scene.expectTrueStatus("refused");
  };
  const untilVerdict = (host: HostName, expected: "up" | "down") =>
    until(`site ${host} is ${expected}`, async () => {
      const { groups } = await cluster.status("w-c");
      return groups[0]?.sites.some(({ site, verdict }) => site === host && verdict === expected);
    });

  async function serveWithoutAgent(host: HostName): Promise<void> {
    await cluster.stop(`agent-${host}`);
    shell(
      host,
      `for family in inet arp netdev; do nft delete table $family pointsman-e2e-${host}; done
       ip xfrm policy deleteall flag localok
       ip addr add ${VIP}/32 dev lan0 && arping -U -c 3 -I lan0 ${VIP}`,
    );
    await scene.served(host);
  }

  function returnToAgent(host: HostName): void {
    shell(host, `ip addr del ${VIP}/32 dev lan0`);
    scene.startAgent(host);
  }

  /** `body` resolves with the site that should be primary afterwards. */
  const procedure = (name: string, body: (primary: HostName, standby: HostName) => Promise<HostName>) =>
    act(t, name, async () => {
      const primary = await scene.calm();
      const [fromMs, before] = [clockMs(), await cluster.group(await cluster.leader())];
      const expected = await body(primary, other(primary));
      assert.equal(await scene.calm(), expected);
      const { lastEpoch } = await cluster.group(await cluster.leader());
      assert.equal(lastEpoch - before.lastEpoch, expected === primary ? 0 : 1, "number of switches");
      assert.equal(scene.overlapMs({ fromMs, toMs: clockMs() }), 0);
    });

  try {
    await procedure("force a failover", async (primary, standby) => {
      await pointsman("hold", "--reason", "a person decides");
      network.lab.isolate(HOST[primary]);
      await untilOutage();
      await untilVerdict(primary, "down");
      await pointsman("switchover", "--to", standby, "--primary-down", "--wait");
      await scene.served(standby);
      network.lab.heal();
      await pointsman("resume");
      return standby;
    });

    await procedure("keep a healthy primary serving", async (primary, standby) => {
      const lost = [`w-${standby}`, "w-c"];
      // With the standby's agent, the failsafe would keep the primary serving.
      await Promise.all([...lost, `agent-${standby}`].map((id) => cluster.kill(id)));
      await untilOutage();
      await cluster.kill(`service-${standby}`);
      await serveWithoutAgent(primary);
      for (const id of lost) await cluster.startWitness(id);
      scene.startAgent(standby);
      // A person is slow enough for the witnesses to miss the stopped agent.
      await untilVerdict(primary, "down");
      returnToAgent(primary);
      await untilVerdict(primary, "up");
      scene.startService(standby);
      return primary;
    });

    await procedure("fail over by hand", async (primary, standby) => {
      const lost = [`w-${primary}`, "w-c", `agent-${primary}`, `service-${primary}`];
      await Promise.all(lost.map((id) => cluster.kill(id)));
      // As if powered off: without this, the old host's kernel answers until its lease ends.
      shell(primary, `ip addr flush dev lan0 to ${VIP}/32`);
      await untilOutage();
      await serveWithoutAgent(standby);
      await cluster.startWitness("w-c");
      await untilVerdict(standby, "down");
      returnToAgent(standby);
      await cluster.settled("w-c", standby);
      await cluster.startWitness(`w-${primary}`);
      scene.startAgent(primary);
      scene.startService(primary);
      return standby;
    });
  } catch (error) {
    process.stderr.write(`${scene.agentTails()}\n${await cluster.tails()}\n`);
    throw error;
  }
});
