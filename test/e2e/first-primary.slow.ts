/**
 * Before Pointsman runs for the first time, people serve from the second site of the document: a name points there, or
 * its host has the virtual address. That stays so. The name server is a real BIND; one witness has a wrong key and
 * cannot ask it, and the others can.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { digShort, skipNameServer, startNameServer, testKey } from "../support/name-servers.js";
import { until } from "../support/until.js";
import { Cluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { ADDRESS, GROUP, type Section } from "./harness/document.js";
import { LOOPBACK } from "./harness/machine.js";
import { HOST, VIP } from "./harness/tickets/network.js";
import { type SceneOptions, skipTickets, withTickets } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";

const options = { skip: skipNameServer("bind"), timeout: 180_000 };

/** A cluster whose name has these addresses when it starts. */
async function begin(addresses: readonly string[], group: Section = {}, hasWrongKey = true) {
  const zone = "taken.test";
  const bind = await startNameServer("bind", {
    zone,
    records: addresses.map((address) => `www A ${address}`),
  });
  const { name, algorithm, secret } = bind.key;
  const server = { zone, server: bind.address, key: { name, algorithm, secretEnv: "POINTSMAN_TEST_TSIG" } };
  const machineWith = (key: Buffer): typeof LOOPBACK => ({
    ...LOOPBACK,
    spawn: (command, args, { env, ...rest }) =>
      LOOPBACK.spawn(command, args, {
        ...rest,
        env: { ...env, POINTSMAN_TEST_TSIG: key.toString("base64") },
      }),
  });
  const right = machineWith(secret);
  const cluster = await Cluster.start({
    machines: { "w-a": hasWrongKey ? machineWith(testKey().secret) : right, "w-b": right, "w-c": right },
    groups: { [GROUP]: { route: [{ rfc2136: server }], verify: { servers: [bind.address] }, ...group } },
    names: { [GROUP]: `www.${zone}` },
  });
  const close = async (): Promise<void> => {
    await cluster.destroy();
    await bind.close();
  };
  return { cluster, close, bind, www: `www.${zone}` };
}

test("the first primary is the site to which the name points", options, async (t) => {
  const { cluster, close, bind, www } = await begin([ADDRESS.b]);
  t.after(close);
  await cluster.settled("w-b", "b");
  const decisions = (await cluster.history("w-b")).filter(({ kind }) => kind === "decision");
  assert.equal(decisions.length, 1, "nothing was moved");
  assert.match(decisions[0]?.message ?? "", /site b serves already: www.taken.test points there/);
  assert.deepEqual(digShort(bind, www, "A"), [ADDRESS.b]);
});

test(
  "a group that starts on hold is only observed, and then goes live in mode approve",
  options,
  async (t) => {
    const { cluster, close, bind, www } = await begin([ADDRESS.a], { mode: "hold" }, false);
    t.after(close);
    const soa = digShort(bind, "taken.test", "SOA");
    const wouldChoose = (site: string) =>
      until(`the status says that ${site} would be chosen`, async () => {
        const { groups } = await cluster.status("w-b");
        assert.match(
          groups[0]?.standing.message ?? "",
          new RegExp(`the hold prevents a first switch to ${site}`),
        );
        return true;
      });
    await wouldChoose("a");
    await cluster.kill("a/web");
    await until("site a is seen down", async () => {
      const { groups } = await cluster.status("w-b");
      return groups[0]?.sites[0]?.verdict === "down";
    });
    await cluster.startService("a/web");
    await wouldChoose("a");
    assert.equal((await cluster.group("w-b")).plan, null);
    assert.deepEqual(digShort(bind, "taken.test", "SOA"), soa, "the zone is unchanged");

    const socket = join(cluster.place("w-b").data, "admin.sock");
    const pointsman = async (expected: number, ...words: string[]): Promise<string> => {
      const { exit, stdout, stderr } = await command([...words, "-a", socket]);
      assert.equal(exit, expected, stdout + stderr);
      return stderr;
    };
    const approving = join(cluster.directory, "approve.yaml");
    writeFileSync(approving, readFileSync(cluster.configFile, "utf8").replace("mode: hold", "mode: approve"));
    await pointsman(0, "config", "apply", approving, "--yes");
    await pointsman(0, "switchover", GROUP, "--to", "a", "--wait");
    await pointsman(0, "resume", GROUP);
    await until("the group needs approvals", async () => (await cluster.group("w-b")).mode === "approve");
    assert.match(
      await pointsman(1, "config", "apply", cluster.configFile, "--yes"),
      /would fail over without approval/,
    );
    assert.deepEqual(digShort(bind, www, "A"), [ADDRESS.a]);
  },
);

test("where the name has the addresses of both sites, a person chooses", options, async (t) => {
  const { cluster, close } = await begin([ADDRESS.a, ADDRESS.b]);
  t.after(close);
  await until("the group says why it waits", async () => {
    const status = await cluster.status("w-b");
    return status?.groups[0]?.standing.code === "initial_unclear";
  });
  await until("a person chooses", async () => {
    const write = { kind: "switchover", group: GROUP, to: "b", by: "ann", reason: "" } as never;
    return (await cluster.ask("w-b", write)).kind === "accepted";
  });
  await cluster.settled("w-b", "b").catch(async (error: unknown) => {
    process.stderr.write(`${await cluster.tails()}\n`);
    throw error;
  });
});

test("the first primary is the site whose host has the address", { skip: skipTickets() }, async () => {
  const setup: SceneOptions = {
    ...TEST_OPTIONS,
    group: {},
    hooks: {},
    prepare: ({ lab }) => void lab.run(HOST.b, "ip", ["addr", "add", `${VIP}/24`, "dev", "lan0"]),
  };
  await withTickets(setup, async (scene) => {
    assert.equal(await scene.calm(), "b");
    const decisions = (await scene.history()).filter(({ kind }) => kind === "decision");
    assert.match(decisions[0]?.message ?? "", /the host of agent b has [\d.]+ on lan0/);
    assert.equal(decisions.length, 1, "nothing was moved");
  });
});
