/**
 * `pointsman drill` as it is typed, with real witnesses. Each way in which a drill can end has a group of its own, so
 * that they do not disturb each other.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { DrillResult } from "../../src/cli/render/drill.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { type CommandOptions, command, type Ended } from "./harness/command.js";
import { type Section, ZONE } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** Takes 300 ms, and longer while the file `GROUP-TO.hold` is there; fails while `GROUP-TO.fail` is. */
const PROMOTE = `#!/bin/sh
at=$(dirname "$0")/$POINTSMAN_GROUP-$POINTSMAN_TO
touch "$at.began"
sleep 0.3
while [ -e "$at.hold" ]; do sleep 0.1; done
[ ! -e "$at.fail" ]
`;
const GROUPS = [
  "good",
  "refused",
  "first",
  "second",
  "overtaken",
  "held",
  "stopped",
  "waits",
  "stuck",
  "leader",
];

test("a drill moves there and back, and says where the group stands when it cannot", {
  concurrency: 2,
}, async (t) => {
  const directory = scratchDirectory(t, "drill");
  const file = (name: string): string => join(directory, name);
  writeFileSync(file("promote"), PROMOTE, { mode: 0o755 });
  const service = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(service, "listening");
  t.after(() => service.close());
  const listens = { tcp: `127.0.0.1:${(service.address() as AddressInfo).port}` };
  const groupOf = (name: string): Section => {
    // Site a of these is down from when it is fenced until the test removes the file.
    const fenced = ["waits", "stuck"].includes(name) ? file(`${name}.fenced`) : null;
    const site = (up: Section, A: string): Section => ({
      targets: { up },
      records: { [`${name}.${ZONE}`]: { A } },
    });
    // A new leader waits for the hook of the old one until its time is up.
    const [timeout, limit] = name === "leader" ? ["3s", 20] : ["60s", 2];
    return {
      sites: {
        a: site(fenced === null ? listens : { exec: ["test", "!", "-e", fenced] }, "192.0.2.1"),
        b: site(listens, "192.0.2.2"),
      },
      stability: "500ms",
      holdDown: "10m",
      ...(fenced === null ? {} : { fence: { exec: ["touch", fenced] } }),
      promote: { exec: [file("promote")], timeout },
      retry: { limit },
      route: [{ embedded: ZONE }],
    };
  };
  const options = {
    machines: ON_LOOPBACK,
    groups: Object.fromEntries(GROUPS.map((name) => [name, groupOf(name)])),
    startServices: false,
    // Commands start all the time, on a machine that may have two cores.
    extra: {
      probes: { interval: "1s", timeout: "3s" },
    },
    embeddedDns: true,
  };
  await withCluster(options, async (cluster) => {
    const client = new AdminClient({ address: cluster.adminAddresses, by: "bob" });
    /** After a stall of the machine, site b is briefly not stable; a drill that is refused for that is repeated. */
    const drill = (group: string, words: readonly string[] = [], more: CommandOptions = {}): Promise<Ended> =>
      until(`the drill of ${group} begins`, async () => {
        const all = [
          "drill",
          group,
          "--to",
          "b",
          "--by",
          "ann",
          "--patience",
          "60s",
          ...words,
          ...cluster.addressWords,
        ];
        const ended = await command(all, more);
        return !/did not begin.*(not known to be up or down|has been up for)/s.test(ended.stderr) && ended;
      });
    const at = (group: string, site: "a" | "b") => cluster.settled("w-c", site, group);
    const isDown = async (group: string): Promise<boolean> =>
      (await client.explain({ group })).report.sites[0]?.verdict === "down";
    /** Lets the first move end only when site a is down. */
    const fenced = async (group: string): Promise<void> => {
      await until("site a is down", () => isDown(group), { everyMs: 200 });
      rmSync(file(`${group}-b.hold`));
    };
    for (const group of GROUPS) {
      await at(group, "a");
      await until(`${group} may move`, async () => (await client.plan({ group, to: "b" })).refusal === null);
    }

    const ways: Record<string, () => Promise<void>> = {
      "both moves are measured, and marked in the history": async () => {
        const { exit, stdout, stderr } = await drill("good", ["--reason", "quarterly"]);
        assert.equal(exit, 0, stderr);
        assert.match(
          stdout,
          /a → b +b → a\n +precheck .*\n +promote .*\n +route .*\n +verify .*\n +whole move .*\n +without service +up to .* up to .*\n\nWhat clients saw was not measured/,
        );
        assert.match(stdout, /good is primary at a again.*\nIf the primary failed now:\n {2}ready: b/);
        const { moves } = await client.moves({ group: "good" });
        assert.deepEqual(
          moves.slice(1).map(({ to, reason }) => `${to}: ${reason}`),
          ["b: drill, move 1 of 2: quarterly", "a: drill, move 2 of 2: quarterly"],
        );
      },
      "a plan that is refused moves nothing": async () => {
        const { exit, stderr } = await drill("refused", ["--to", "a"]);
        assert.equal(exit, 1);
        assert.match(stderr, /nothing was moved: site a is primary .*\[already_primary\]/);
        assert.equal((await at("refused", "a")).lastEpoch, 1);
      },
      "the first move fails": async () => {
        writeFileSync(file("first-b.fail"), "");
        const { exit, stderr } = await drill("first");
        assert.equal(exit, 5, stderr);
        assert.match(
          stderr,
          /the move to b did not succeed: .*exit code 1.*\nfirst is primary at a, as before the drill/,
        );
      },
      "the second move fails": async () => {
        writeFileSync(file("second-a.fail"), "");
        const { exit, stdout, stderr } = await drill("second", ["--json"]);
        const { code, primary, there, back } = JSON.parse(stdout).error;
        assert.deepEqual(
          [exit, code, primary, there.status, back.status],
          [5, "plan_failed", "b", "done", "rolled_back"],
        );
        assert.match(
          stderr,
          /second is primary at b\. To move it back: pointsman switchover second --to a --wait/,
        );
      },
      "somebody else moves the group": async () => {
        const ended = drill("overtaken", ["--stay", "5m"]);
        await at("overtaken", "b");
        await until("bob moves it", () =>
          client.switchover({ group: "overtaken", to: "a", reason: "urgent" }),
        );
        const { exit, stderr } = await ended;
        assert.equal(exit, 5, stderr);
        assert.match(stderr, /switchover to a began meanwhile, .*urgent.*\[drill_overtaken\]/s);
        assert.equal((await at("overtaken", "a")).lastEpoch, 3);
      },
      "somebody else puts the group on hold": async () => {
        const ended = drill("held", ["--stay", "5m"]);
        await at("held", "b");
        await client.hold({ group: "held", reason: "freeze" });
        const { exit, stderr } = await ended;
        assert.equal(exit, 5, stderr);
        assert.match(stderr, /put on hold meanwhile .*freeze.*primary at b.*pointsman resume held/s);
      },
      "Ctrl-C leaves the running switch alone, and begins no other": async () => {
        writeFileSync(file("stopped-b.hold"), "");
        const { exit, stderr } = await drill("stopped", [], { enough: (out) => out.includes("moving") });
        assert.equal(exit, 4, stderr);
        assert.match(
          stderr,
          /to b is under way.*\nTo move it back afterwards: .* --to a --wait \[drill_interrupted\]/,
        );
        rmSync(file("stopped-b.hold"));
        assert.equal((await at("stopped", "b")).lastEpoch, 2);
      },
      "the way back waits until the old site is up again": async () => {
        writeFileSync(file("waits-b.hold"), "");
        const restart = (out: string): false => {
          if (/waiting .* to move back: /.test(out)) rmSync(file("waits.fenced"), { force: true });
          return false;
        };
        const [{ exit, stdout, stderr }] = await Promise.all([
          drill("waits", [], { enough: restart }),
          fenced("waits"),
        ]);
        assert.equal(exit, 0, stderr);
        assert.match(stdout, /waiting for up to .*\nmoving waits from b to a/);
      },
      "the old site does not come back": async () => {
        writeFileSync(file("stuck-b.hold"), "");
        const [{ exit, stderr }] = await Promise.all([
          drill("stuck", ["--wait-timeout", "20s"]),
          fenced("stuck"),
        ]);
        assert.equal(exit, 5, stderr);
        assert.match(
          stderr,
          /not possible within 20 s .*site a is down.*\nstuck is primary at b.*\[drill_no_way_back\]/s,
        );
      },
    };
    const waiting = Object.entries(ways).reverse();
    const work = async (): Promise<void> => {
      for (let way = waiting.shift(); way !== undefined; way = waiting.shift()) await t.test(...way);
    };
    await Promise.all([work(), work()]);

    await t.test("the leader is killed during the first move", async () => {
      writeFileSync(file("leader-b.hold"), "");
      const leader = await cluster.leader();
      const ended = drill("leader", ["--json"]);
      await until("site b is being promoted", () => existsSync(file("leader-b.began")));
      await cluster.kill(leader);
      rmSync(file("leader-b.hold"));
      const { exit, stdout, stderr } = await ended;
      assert.equal(exit, 0, stderr);
      const { there, back } = JSON.parse(stdout) as DrillResult;
      assert.deepEqual([there.epoch, there.to, back.epoch, back.to], [2, "b", 3, "a"]);
      // The promote hook alone takes 300 ms.
      for (const { outageMs, outage } of [there, back])
        assert.ok(outageMs !== null && outageMs >= 300 && outageMs === outage?.upToMs);
    });
  });
});
