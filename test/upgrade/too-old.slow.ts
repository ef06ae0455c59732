/** Processes that are too old: the package refuses to upgrade beside them, and witnesses refuse them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import { command } from "../e2e/harness/command.js";
import { WITNESSES } from "../e2e/harness/document.js";
import { MACHINES, NAME } from "../e2e/harness/lab/addresses.js";
import { packagedDeb, releasedDeb } from "../e2e/harness/lab/debs.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import { commandsOf, play, transcriptsOf } from "../e2e/harness/lab/transcript.js";
import { skipTickets } from "../e2e/harness/tickets/scene.js";
import { until } from "../support/until.js";
import { withAgents } from "./agents-scene.js";
import { THIS } from "./packages.js";
import { LATEST, RELEASES, skipWithoutHistory } from "./released.js";
import { primaries, Rolling } from "./rolling.js";

const OLD = RELEASES["0.4.0"];
const [INIT = [], JOIN = [], , AGENTS = []] = transcriptsOf("start/first-cluster");
const ENABLE = commandsOf("a# pointsman enable shop");
const IN_LAB = { skip: skipLab() || skipWithoutHistory(OLD) || skipWithoutHistory(LATEST), timeout: 900_000 };
const READY = /ready: would fail over to b/;

async function install(host: Machine, deb: Buffer): Promise<void> {
  host.write("/tmp/pointsman.deb", deb);
  await host.run("dpkg --install /tmp/pointsman.deb");
  host.hasRelease = deb !== packagedDeb();
}

/** The package of this build is refused for exactly these reasons, and leaves files and processes as they are. */
async function expectRefusal(host: Machine, ...reasons: RegExp[]): Promise<void> {
  const facts = (): Promise<string> =>
    host.run(`dpkg-query --show --showformat '\${Status} \${Version}' pointsman
      ls -i /usr/lib/pointsman/node/bin/node /usr/lib/pointsman/package/package.json
      systemctl show -P MainPID 'pointsman@*' pointsman-agent`);
  const before = await facts();
  const said = await install(host, packagedDeb()).then(
    () => assert.fail(`${host.name} was upgraded`),
    (error: Error) => error.message,
  );
  const listed = said.match(/(?<=^pointsman: - ).*/gm)?.sort() ?? [];
  assert.equal(listed.length, reasons.length, said);
  for (const [at, reason] of reasons.entries()) assert.match(listed[at] ?? "", reason);
  assert.match(said, /install 0\.5\.0 on every machine.*stop the witnesses on ALL machines/s);
  assert.equal(await facts(), before);
}

async function expectFailover(lab: Lab): Promise<void> {
  await lab.machine("a").shows("status", READY);
  await lab.machine("web-a").run("systemctl stop nginx");
  await lab.servedBy("b");
}

test(
  "an agent that is too old stops the upgrade at the primary, and its clients notice nothing",
  IN_LAB,
  (t) =>
    Lab.with({ service: NAME, machines: ["a"], deb: releasedDeb() }, async (lab) => {
      const [a, primary, standby] = [lab.machine("a"), lab.machine("web-a"), lab.machine("web-b")];
      await act(t, `the other processes are of ${LATEST.version}`, async () => {
        await install(primary, releasedDeb(OLD));
        await play(lab, [...INIT, ...AGENTS, ...ENABLE]);
        await a.shows("status --verbose", /failsafe: b answers/);
        await lab.undisturbed("a");
      });
      await act(t, "the witness's machine and the agent's own refuse", async () => {
        await expectRefusal(a, /^agent a runs a release before 0\.5\.0/);
        await expectRefusal(primary, /^the agent on this machine .* runs 0\.4\.0/);
      });
      await act(t, `so they do while ${LATEST.version} is only installed there`, async () => {
        primary.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755);
        await install(primary, releasedDeb());
        await primary.run("rm /usr/sbin/policy-rc.d");
        await Promise.all([expectRefusal(a, /^agent a runs/), expectRefusal(primary, /was not reloaded/)]);
      });
      await act(t, "after the reload, every machine is upgraded, and can be again", async () => {
        await primary.run("systemctl reload pointsman-agent");
        for (const host of [a, standby, primary, a, primary]) await install(host, packagedDeb());
        await lab.undisturbed("a");
      });
      await act(t, "this build's own witness is asked too", async () => {
        await a.run("rm /var/lib/pointsman/admin.sock");
        await expectRefusal(a, /^the witness on this machine .* cannot be asked/);
      });
    }),
);

test(`a cluster of ${OLD.version} is stopped, upgraded, and starts on its data`, IN_LAB, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"], deb: releasedDeb(OLD), ttl: 1 }, async (lab) => {
    const [a, b, c] = [lab.machine("a"), lab.machine("b"), lab.machine("c")];
    const hosts = [lab.machine("web-a"), lab.machine("web-b")];
    await act(t, "the release runs three witnesses and two agents", async () => {
      await play(lab, [...INIT, ...JOIN, ...AGENTS, ...ENABLE]);
      await a.shows("status", READY);
    });
    await act(t, "each witness's machine refuses, and names what it can see", async () => {
      await expectRefusal(a, /^the witness on this machine .* runs 0\.4\.0/);
      await c.run(`nft 'add table ip cut; add chain ip cut in { type filter hook input priority 0; }'
        nft add rule ip cut in ip saddr ${MACHINES["web-a"][0]} tcp dport 7400 drop`);
      await install(c, releasedDeb());
      await c.shows("members", /(?:\b(?:complete|leads)\b.*){3}/s);
      b.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755);
      await install(b, releasedDeb());
      await Promise.all([
        expectRefusal(b, /^witness w-b on this machine still runs/),
        expectRefusal(
          c,
          /^agent a .* does not answer/,
          /^agent b runs/,
          /^witness w-a runs/,
          /^witness w-b runs/,
        ),
      ]);
      await c.run("nft delete table ip cut");
      await lab.undisturbed("a");
    });
    await act(t, "so does the primary's host, whose new agent would refuse the older witnesses", async () => {
      await install(lab.machine("web-a"), releasedDeb());
      await expectRefusal(lab.machine("web-a"), /^witness w-a runs/, /^witness w-b runs/);
      await lab.undisturbed("a");
    });
    await act(t, "once nothing runs, all are upgraded, and the same site serves again", async () => {
      const moves = (): Promise<string> => a.run("pointsman status --json | grep -o '\"lastEpoch\":[0-9]*'");
      const before = await moves();
      for (const host of [a, b, c]) await host.run(`systemctl stop pointsman@w-${host.name}`);
      for (const host of hosts) await host.run("systemctl stop pointsman-agent");
      await Promise.all([a, b, c, ...hosts].map((host) => install(host, packagedDeb())));
      for (const host of hosts) await host.run("pointsman agent units; systemctl start pointsman-agent");
      for (const host of [a, b, c]) await host.run(`systemctl start pointsman@w-${host.name}`);
      await lab.servedBy("a");
      await a.shows("status", READY);
      assert.equal(await moves(), before);
    });
    await act(t, "it fails over", () => expectFailover(lab));
  }),
);

test(`a witness and an agent of ${OLD.version} are refused by name`, {
  skip: skipTickets() || skipWithoutHistory(OLD),
}, async (t) => {
  const rolling = new Rolling(OLD, THIS, (line) => t.diagnostic(line));
  await withAgents(rolling, {}, async (scene) => {
    const { cluster } = scene;
    const before = await primaries(cluster);
    await act(t, "all but w-c and the standby's agent start again on this build", async () => {
      for (const id of [...WITNESSES, "agent-a"]) await cluster.stop(id);
      await cluster.startWitness("w-c");
      rolling.build = "this";
      scene.startAgent("a");
      for (const id of ["w-a", "w-b"]) await cluster.startWitness(id);
    });
    await act(t, "status and the logs name both, and the primary serves", async () => {
      const leader = await cluster.leader(["w-a", "w-b"]);
      const texts = {
        log: async () => (await cluster.logLines(leader)).map(({ msg }) => msg).join("\n"),
        status: async () => (await command(["status", "--address", cluster.place(leader).admin])).stdout,
      };
      for (const [name, text] of Object.entries(texts)) {
        const namesBoth = async (): Promise<boolean> => {
          const said = await text();
          for (const line of [/\bw-c\b.*older/, /\bagent "?b\b.*older/]) assert.match(said, line);
          return true;
        };
        await until(`the ${name} names both`, namesBoth, { everyMs: 2000 });
      }
      await scene.served("a");
    });
    await act(t, "both are taken back once they are upgraded, and nothing has moved", async () => {
      for (const id of ["w-c", "agent-b"]) if (cluster.isRunning(id)) await cluster.stop(id);
      await cluster.startWitness("w-c");
      scene.startAgent("b");
      assert.equal(await scene.calm(), "a");
      assert.deepEqual(await primaries(cluster), before);
    });
  });
});
