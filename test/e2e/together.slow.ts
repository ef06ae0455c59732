/** Groups that move together, and `pointsman drain-site`, as they are typed and with real witnesses. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { DrainResult } from "../../src/cli/render/drain-site.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { type Cluster, withCluster } from "./harness/cluster.js";
import { command, type Ended } from "./harness/command.js";
import type { Section, SiteName } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** Writes its name down; waits while `NAME.hold` is there, and fails while `NAME.fail` is. */
const HOOK = `#!/bin/sh
name=$POINTSMAN_GROUP-$POINTSMAN_STEP; cd "$(dirname "$0")"
echo "$name" >> journal
while [ -e "$name.hold" ]; do sleep 0.05; done
[ ! -e "$name.fail" ]
`;

interface Scene {
  readonly cluster: Cluster;
  readonly client: AdminClient;
  /** Services that answer with an error: `web/a`. */
  readonly down: Set<string>;
  readonly file: (name: string) => string;
  /** The steps that have begun since it was last asked: `web-promote`. */
  readonly journal: () => string[];
  readonly run: (...words: string[]) => Promise<Ended>;
}

async function withGroups(
  t: TestContext,
  links: Readonly<Record<string, Section>>,
  play: (scene: Scene) => Promise<void>,
): Promise<void> {
  const directory = scratchDirectory(t, "together");
  const file = (name: string): string => join(directory, name);
  writeFileSync(file("hook"), HOOK, { mode: 0o755 });
  writeFileSync(file("journal"), "");
  const down = new Set<string>();
  const service = createServer(({ url = "" }, response) => {
    const name = url.slice(1);
    if (name.endsWith("-verify")) writeFileSync(file("journal"), `${name}\n`, { flag: "a" });
    response.writeHead(down.has(name) || existsSync(file(`${name}.hold`)) ? 503 : 200).end();
  }).listen(0, "127.0.0.1");
  await once(service, "listening");
  t.after(() => service.close().closeAllConnections());
  const base = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  // The next leader waits for all of this time, if a killed one had begun the hook.
  const hook = { exec: [file("hook")], timeout: "5s" };
  const groupOf = (name: string): Section => ({
    sites: Object.fromEntries(
      ["a", "b"].map((site) => [site, { targets: { up: { http: `${base}/${name}/${site}` } } }]),
    ),
    ...{ stability: "500ms", holdDown: "0s", retry: { limit: 3, backoff: "100ms" } },
    ...{
      drain: hook,
      fence: hook,
      promote: hook,
      announce: [hook],
      route: [{ exec: { command: hook.exec, timeout: hook.timeout } }],
    },
    // Preflight checks send no POST, so the journal shows only the step.
    verify: { probe: { http: { url: `${base}/${name}-verify`, method: "POST" } }, timeout: "5s" },
    ...links[name],
  });
  const options = {
    machines: ON_LOOPBACK,
    groups: Object.fromEntries(Object.keys(links).map((name) => [name, groupOf(name)])),
    startServices: false,
    extra: { probes: { interval: "500ms", timeout: "2s" } },
  };
  await withCluster(options, async (cluster) => {
    let read = 0;
    const journal = (): string[] => {
      const lines = readFileSync(file("journal"), "utf8").split("\n").slice(read, -1);
      read += lines.length;
      return lines;
    };
    const run = (...words: string[]): Promise<Ended> => command([...words, ...cluster.addressWords]);
    const client = new AdminClient({ address: cluster.adminAddresses, by: "e2e" });
    await play({ cluster, client, down, file, journal, run });
  });
}

/** Waits until all groups rest at the site, and could move. */
async function allAt({ client }: Scene, site: SiteName, code = "ready"): Promise<void> {
  await until(
    `all groups rest at ${site}`,
    async () => {
      const { groups } = await client.status({ linearizable: true });
      const rests = groups.every(({ group }) => group.ticket.site === site && group.plan?.status === "done");
      return groups.length > 0 && rests && groups.every(({ readiness }) => readiness?.state === code);
    },
    { everyMs: 200 },
  );
}

/** Each group has verified its switch before the next one is promoted. */
function assertOrder(steps: readonly string[]): void {
  for (const [earlier, later] of [
    ["database", "api"],
    ["api", "web"],
  ])
    assert.ok(
      steps.includes(`${earlier}-verify`) &&
        steps.lastIndexOf(`${earlier}-verify`) < steps.indexOf(`${later}-promote`),
      steps.join(" "),
    );
}

const CHAIN = { web: { after: "api" }, api: { after: ["database"] }, database: {} };

test("three groups that depend on each other", async (t) => {
  await withGroups(t, CHAIN, async (scene) => {
    const { cluster, client, down, file, journal, run } = scene;
    await allAt(scene, "a");

    await act(
      t,
      "one plan shows all of them, and a switchover stops them from the last to the first",
      async () => {
        const { stdout } = await run("plan", "api", "--to", "b");
        assert.match(
          stdout,
          /^database, api, web move together.*switchover of database from a to b.*of api from.*gets b after database.*of web from.*gets b after api.*it would start now/s,
        );
        journal();
        const { exit, stderr } = await run("switchover", "api", "--to", "b", "--wait");
        assert.equal(exit, 0, stderr);
        await allAt(scene, "b");
        const steps = journal();
        assert.deepEqual(
          steps.slice(0, 6),
          ["web", "api", "database"].flatMap((name) => [`${name}-drain`, `${name}-fence`]),
        );
        assertOrder(steps);
      },
    );

    let home: SiteName = "b";
    for (const step of [
      "decision",
      "web-fence",
      "database-promote",
      "database-route",
      "api-verify",
      "api-announce",
    ])
      await act(t, `they fail over together, with the leader killed at ${step}`, async () => {
        const to = home === "a" ? "b" : "a";
        const leader = await cluster.leader();
        const { lastEpoch } = await cluster.group(leader, "web");
        const steps: string[] = [];
        writeFileSync(file(`${step}.hold`), "");
        down.add(`database/${home}`);
        await until(
          `${step} has begun`,
          async () => {
            steps.push(...journal());
            return step === "decision"
              ? (await cluster.group(leader, "web")).lastEpoch > lastEpoch
              : steps.includes(step);
          },
          { everyMs: 5 },
        );
        await cluster.kill(leader);
        rmSync(file(`${step}.hold`));
        await allAt(scene, to, "not_ready");
        assertOrder([...steps, ...journal()]);
        const { groups } = await client.status({ linearizable: true });
        assert.deepEqual(
          groups.map(({ group }) => [group.lastEpoch, group.plan?.kind]),
          Array(3).fill([lastEpoch + 1, "failover"]),
        );
        down.clear();
        await cluster.startWitness(leader);
        await allAt(scene, to);
        home = to;
      });

    await act(t, "if one cannot go, `plan` and `status` say so, and none moves", async () => {
      down.add("web/a");
      await allAt(scene, "b", "not_ready");
      const plan = async (): Promise<string> => (await run("plan", "database", "--to", "a")).stdout;
      // The groups are also not ready while the witnesses still disagree about the site.
      await until("a majority sees the site down", async () => /site a is down/.test(await plan()));
      assert.match(
        await plan(),
        /web cannot move now: site a is down.*it would be refused now: database moves together with web/s,
      );
      down.add("database/b");
      const code = async (): Promise<string> => (await client.explain({ group: "api" })).report.standing.code;
      await until("it is told why", async () => (await code()) === "all_down");
      assert.match(
        (await run("status", "api")).stdout,
        /with database, web.*a lacks up of web; b lacks up of database/s,
      );
      assert.deepEqual(journal(), []);
    });

    await act(t, "if one fails on the way, those after it wait until a person has resumed it", async () => {
      writeFileSync(file("api-promote.fail"), "");
      down.delete("web/a");
      const places = async (): Promise<string> =>
        (await client.status({ linearizable: true })).groups
          .map(({ group }) => `${group.id} ${group.plan?.status} ${group.mode}`)
          .join(", ");
      await until(
        "the switch has failed",
        async () => (await places()) === "web failed automatic, api failed hold, database done automatic",
      );
      assert.ok(!journal().includes("web-promote"));
      rmSync(file("api-promote.fail"));
      down.clear();
      await client.resume({ group: "api" });
      await allAt(scene, "a");
      assert.ok(
        !journal().some((step) => /^database-(fence|promote)/.test(step)),
        "the database was moved again",
      );
    });

    await act(t, "`abort` for a group that only waits for another one stops all", async () => {
      writeFileSync(file("web-verify.hold"), "");
      journal();
      await client.switchover({ group: "database", to: "b" });
      await until("web is verified", () => journal().includes("web-verify"));
      await client.abort({ group: "database" });
      await until(
        "web has been stopped",
        async () => (await cluster.group("w-c", "web")).plan?.kind === "rollback",
      );
      rmSync(file("web-verify.hold"));
      await allAt(scene, "a");
    });

    await act(t, "if one fails in a switchover, all go back", async () => {
      writeFileSync(file("web-route.fail"), "");
      assert.equal((await run("switchover", "database", "--to", "b", "--wait")).exit, 5);
      rmSync(file("web-route.fail"));
      await allAt(scene, "a");
      for (const group of Object.keys(CHAIN))
        assert.equal((await cluster.group("w-c", group)).plan?.kind, "rollback");
    });
  });
});

test("drain-site and back with 20 groups, one of which cannot move", async (t) => {
  const names = Array.from({ length: 17 }, (_, at) => `g${at + 1}`);
  const failback = { failback: { automatic: "1s" } };
  await withGroups(
    t,
    { ...Object.fromEntries(names.map((name) => [name, name === "g1" ? failback : {}])), ...CHAIN },
    async (scene) => {
      const { client, down, journal, run } = scene;
      await allAt(scene, "a");
      down.add("g9/b");
      await until(
        "g9 cannot move",
        async () => (await client.plan({ group: "g9", to: "b" })).refusal !== null,
      );
      journal();

      const refused = await run("drain-site", "a");
      assert.equal(refused.exit, 1, refused.stderr);
      assert.match(
        refused.stdout,
        /^While the hosts.*\n.*\n +g9: it stays at a.*\n +group .*\n +g9 .*cannot move: site b is down.*\n +g1 +a +b .*can move\n/,
      );
      assert.deepEqual(
        [journal(), (await client.status({ linearizable: true })).maintenance],
        [[], undefined],
      );

      const { exit, stdout } = await run("drain-site", "a", "--partial", "--reason", "new switches");
      t.diagnostic(stdout);
      assert.equal(exit, 5);
      assert.match(
        stdout,
        /^While the hosts.*\n.*\n +g9: it stays at a.*\ng9 cannot move: site b is down.*\n1\/17 g1: moved to b, up to [\d.]+ m?s without service\n/,
      );
      assert.equal(stdout.match(/^ +\w+ +a +b +[\d.]+ m?s +up to [\d.]+ m?s +moved$/gm)?.length, 19);
      assert.match(stdout, /19 of 20 groups moved away from a\. It is under maintenance, but NOT empty/);
      assertOrder(journal());
      assert.match(
        (await run("status")).stdout,
        /site a has been under maintenance since .*no group fails over to it/,
      );
      const { group, standing } = (await client.explain({ group: "g1" })).report;
      assert.deepEqual([group.ticket.site, standing.code], ["b", "failback_waits"]);

      down.clear();
      await until(
        "g9 can move",
        async () => (await client.plan({ group: "g9", to: "b" })).refusal?.remedy !== "repair",
      );
      const rest = await run("drain-site", "a");
      assert.deepEqual(
        [rest.exit, /1 of 1 group moved away from a\. No group fails over/.test(rest.stdout)],
        [0, true],
        rest.stdout,
      );

      const back = await run("drain-site", "a", "--back", "--json");
      assert.equal(back.exit, 0, back.stdout);
      const result = JSON.parse(back.stdout) as DrainResult;
      assert.equal(
        result.groups.filter(
          ({ outcome, to, outageMs }) => outcome === "moved" && to === "a" && (outageMs ?? 0) > 0,
        ).length,
        20,
      );
      await allAt(scene, "a");
      assert.match((await run("drain-site", "a", "--back")).stderr, /site a is not under maintenance/);
    },
  );
});
