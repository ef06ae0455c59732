/**
 * `pointsman config apply` under strain: random changes on a cluster with a real BIND, while one group fails over again
 * and again and leaders are killed in the middle of a change; and very large documents.
 */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Document, parse } from "yaml";
import { Dice } from "../../../sim/dice.js";
import { applyLargeDocuments } from "../../bench/changes/large-documents.js";
import { digShort, skipNameServer, startNameServer } from "../../support/name-servers.js";
import { PLAYS_ALL, TEST_SEED } from "../../support/rotation.js";
import { until } from "../../support/until.js";
import { type Cluster, withCluster } from "../harness/cluster.js";
import { config, edited } from "../harness/config-file.js";
import { GROUP, SITES, type SiteName, WITNESSES } from "../harness/document.js";
import { LOOPBACK } from "../harness/machine.js";
import { STEADY_LEADER } from "./patience.js";

const UPDATED = "servers.test";
const SECRET = "POINTSMAN_TEST_TSIG";
/** It does not watch the service that is killed, so it has no cause to move. */
const STILL = "still";
const MACHINES = { "w-a": LOOPBACK, "w-b": LOOPBACK, "w-c": LOOPBACK };
const CHANGES = PLAYS_ALL ? 100 : 30;
const GROUPS = PLAYS_ALL ? 1000 : 200;
const nameOf = (group: string): string => `${group}.${UPDATED}`;

/** One valid change; `number` makes it differ from all before it. */
function drawEdit(dice: Dice, number: number): (document: Document) => void {
  const group = ["groups", dice.pick([GROUP, STILL])];
  const site = [...group, "sites", dice.pick(SITES)];
  const extra = [...site, "targets", "extra"];
  return dice.pick<(document: Document) => void>([
    (document) => document.setIn([...group, "route", 0, "rfc2136", "ttl"], `${10 + number}s`),
    (document) =>
      document.setIn(
        [...site, "records", nameOf(group[1] ?? ""), "A"],
        `10.9.${number >> 8}.${number % 256}`,
      ),
    (document) => document.setIn([...site, "targets", "api", "interval"], `${201 + number}ms`),
    (document) => document.setIn([...group, "stability"], `${301 + number}ms`),
    (document) =>
      document.deleteIn(extra) ||
      document.setIn(extra, { http: document.getIn([...site, "targets", "db", "http"]) }),
  ]);
}

/** Kills the primary's web service, waits for the failover, and starts it again, until `isOver`. Gives the count. */
async function keepFailingOver(cluster: Cluster, isOver: () => boolean): Promise<number> {
  let [count, epoch] = [0, (await cluster.group("w-a")).lastEpoch];
  for (let site: SiteName = "a"; !isOver(); count++) {
    const other: SiteName = site === "a" ? "b" : "a";
    await cluster.kill(`${site}/web`);
    epoch = await until(
      `${GROUP} moves to ${other}`,
      async () => {
        const { ticket, plan, lastEpoch } = await Promise.any(WITNESSES.map((id) => cluster.group(id)));
        // A witness that has just started may still tell of an earlier move to that site.
        return lastEpoch > epoch && ticket.site === other && plan?.status === "done" && lastEpoch;
      },
      { everyMs: 300 },
    );
    await cluster.startService(`${site}/web`);
    site = other;
    await sleep(2000);
  }
  return count;
}

async function change(cluster: Cluster, dig: (group: string) => readonly string[]): Promise<object> {
  const [dice, count] = [new Dice(TEST_SEED, "changes"), CHANGES];
  let file = await edited(cluster, cluster.configFile, (document) => {
    for (const site of SITES) document.deleteIn(["groups", STILL, "sites", site, "targets", "web"]);
  });
  await until("it has a configuration", async () => (await config(cluster, ["show"])).exit === 0);
  assert.equal((await config(cluster, ["apply", file, "--yes"])).exit, 0);
  for (const group of [GROUP, STILL]) await cluster.settled("w-a", "a", group);
  let [isOver, killed, repeated] = [false, 0, 0];
  const failingOver = keepFailingOver(cluster, () => isOver);
  failingOver.catch(() => undefined);
  let usualMs = 1000;
  try {
    for (let number = 1; number <= count; number++) {
      file = await edited(cluster, file, drawEdit(dice, number));
      const words = ["apply", file, "--yes", "--json", "--reason", `change ${number}.`];
      const leader = number % 10 === 5 ? await cluster.leader() : null;
      const fromMs = performance.now();
      const applying = config(cluster, words, dice.shuffled(WITNESSES));
      if (leader !== null) {
        // Most of the time before that goes into starting the command and reading the document.
        await sleep(dice.between(usualMs * 0.5, usualMs) | 0);
        await cluster.kill(leader);
        await cluster.startWitness(leader);
        killed++;
      }
      let ended = await applying;
      if (leader === null) usualMs = Math.round(performance.now() - fromMs);
      // As a pipeline does: 3 says that nothing was done, 4 that it is not known, and the same document counts once.
      for (let tries = 0; [3, 4].includes(ended.exit ?? 0) && tries < 10; tries++, repeated++)
        ended = await config(cluster, words);
      assert.equal(ended.exit, 0, `change ${number}: ${ended.stdout}${ended.stderr}`);
    }
  } finally {
    isOver = true;
    // It would otherwise start a service after the cluster is gone.
    await failingOver.catch(() => undefined);
  }
  const failovers = await failingOver;
  const leader = await cluster.leader(WITNESSES);
  for (const id of WITNESSES) {
    await until(
      `${id} has the last version`,
      async () => (await cluster.status(id)).configVersion === count + 2,
    );
    assert.equal(
      (await config(cluster, ["diff", file, "--exit-code"], [id])).exit,
      0,
      `the document at ${id}`,
    );
  }
  const history = await cluster.history(leader);
  const applied = history.flatMap(({ message }) => /: change (\d+)\.$/.exec(message)?.[1] ?? []).map(Number);
  assert.deepEqual(
    applied,
    Array.from({ length: count }, (_, at) => at + 1),
    "each change once, in order",
  );
  const moves = (id: string): number =>
    history.filter(({ kind, group }) => kind === "decision" && group === id).length - 1;
  assert.deepEqual([moves(GROUP), moves(STILL)], [failovers, 0], "moves");
  const { groups } = parse(await readFile(file, "utf8"));
  for (const id of [GROUP, STILL]) {
    const { site } = (await cluster.group(leader, id)).ticket;
    const wanted = groups[id].sites[site ?? ""].records[nameOf(id)].A;
    await until(`${nameOf(id)} is ${wanted}`, () => dig(id).join() === wanted);
  }
  const updates = history.filter(({ message }) => message.includes("are updated")).length;
  return {
    changes: count,
    leadersKilled: killed,
    repeated,
    failovers,
    recordUpdates: updates,
  };
}

async function changeUnderFailovers(): Promise<object> {
  const bind = await startNameServer("bind", { zone: UPDATED });
  const { name, algorithm, secret } = bind.key;
  const group = () => ({
    holdDown: "0s",
    stability: "300ms",
    route: [
      { rfc2136: { zone: UPDATED, server: bind.address, key: { name, algorithm, secretEnv: SECRET } } },
    ],
  });
  const cluster = {
    machines: MACHINES,
    // The trial of a changed check must not time out on a busy machine.
    extra: { probes: { interval: "200ms", timeout: "3s" } },
    groups: { [GROUP]: group(), [STILL]: group() },
    names: { [GROUP]: nameOf(GROUP), [STILL]: nameOf(STILL) },
    environment: { [SECRET]: secret.toString("base64") },
  };
  return withCluster(cluster, (running) => change(running, (id) => digShort(bind, nameOf(id), "A"))).finally(
    () => bind.close(),
  );
}

test("no change is lost or made twice, and none moves a group, while leaders die and a group fails over", {
  skip: skipNameServer("bind"),
}, async (t) => {
  t.diagnostic(JSON.stringify(await changeUnderFailovers()));
});

test("40,000 unknown keys are refused, and hundreds of new groups each get a primary", async (t) => {
  const costs = await applyLargeDocuments(GROUPS, STEADY_LEADER, { timeout: "5s" });
  t.diagnostic(JSON.stringify(costs));
});
