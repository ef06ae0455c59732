/**
 * `npm run changes`: random changes by `pointsman config apply` on a real cluster with a real BIND, while one group
 * fails over again and again and leaders are killed in the middle of a change. Ends with 1 if a change is lost or made
 * twice, a group moves without a cause, a name is wrong, or the witnesses differ. The last line is JSON.
 *
 *   --changes N   default 100
 *   --seed N      of the choices; default 1
 *   --groups N    instead: how long it takes to apply a document of so many groups
 */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Document, parse, stringify } from "yaml";
import { readOptions } from "../../sim/command-line.js";
import { Dice } from "../../sim/dice.js";
import { digShort, startNameServer } from "../support/name-servers.js";
import { type Cluster, withCluster } from "./cluster.js";
import { config, edited } from "./config-file.js";
import { GROUP, SITES, type SiteName, WITNESSES, ZONE } from "./document.js";
import { LOOPBACK } from "./machine.js";
import { until } from "./until.js";

const options = readOptions(import.meta.url, {
  changes: { type: "string", default: "100" },
  seed: { type: "string", default: "1" },
  groups: { type: "string", default: "0" },
});

const UPDATED = "servers.test";
const SECRET = "POINTSMAN_TEST_TSIG";
/** It does not watch the service that is killed, so it has no cause to move. */
const STILL = "still";
const MACHINES = { "w-a": LOOPBACK, "w-b": LOOPBACK, "w-c": LOOPBACK };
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
  let count = 0;
  for (let site: SiteName = "a"; !isOver(); count++) {
    const other: SiteName = site === "a" ? "b" : "a";
    await cluster.kill(`${site}/web`);
    await until(
      `${GROUP} moves to ${other}`,
      async () => {
        const { ticket, plan } = await Promise.any(WITNESSES.map((id) => cluster.group(id)));
        return ticket.site === other && plan?.status === "done";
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
  const [dice, count] = [new Dice(Number(options.seed), "changes"), Number(options.changes)];
  let file = await edited(cluster, cluster.configFile, (document) => {
    for (const site of SITES) document.deleteIn(["groups", STILL, "sites", site, "targets", "web"]);
  });
  await until("it is adopted", async () => (await config(cluster, ["adopt"])).exit === 0);
  assert.equal((await config(cluster, ["apply", file, "--yes"])).exit, 0);
  for (const group of [GROUP, STILL]) await cluster.settled("w-a", "a", group);
  let [isOver, killed, repeated] = [false, 0, 0];
  const failingOver = keepFailingOver(cluster, () => isOver);
  failingOver.catch(() => undefined);
  let usualMs = 1000;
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
    for (let tries = 0; [3, 4].includes(ended.exit ?? 0) && tries < 3; tries++, repeated++)
      ended = await config(cluster, words);
    assert.equal(ended.exit, 0, `change ${number}: ${ended.stdout}${ended.stderr}`);
  }
  isOver = true;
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
    falseMoves: 0,
    lost: 0,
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
    groups: { [GROUP]: group(), [STILL]: group() },
    names: { [GROUP]: nameOf(GROUP), [STILL]: nameOf(STILL) },
    environment: { [SECRET]: secret.toString("base64") },
  };
  return withCluster(cluster, (running) => change(running, (id) => digShort(bind, nameOf(id), "A"))).finally(
    () => bind.close(),
  );
}

/** Groups of two sites with three checks each, routed by the witnesses' own name server. */
function timeLargeDocument(count: number): Promise<object> {
  const ids = Array.from({ length: count }, (_, at) => `g${at}`);
  const cluster = {
    machines: MACHINES,
    embeddedDns: true,
    groups: Object.fromEntries(ids.map((id) => [id, { route: [{ embedded: ZONE }] }])),
    names: Object.fromEntries(ids.map((id) => [id, `${id}.${ZONE}`])),
    extra: { timings: { profile: "wan" }, probes: { interval: "60s", rise: 1 } },
  };
  return withCluster(cluster, async (running) => {
    await until("it is adopted", async () => (await config(running, ["adopt"])).exit === 0, {
      everyMs: 1000,
    });
    const areAllPlaced = async () =>
      (await running.status("w-a")).groups.every(({ group }) => group.plan?.status === "done");
    await until("every group has a primary", areAllPlaced, { everyMs: 5000, timeoutMs: 300_000 });
    const document = parse(await readFile(running.configFile, "utf8"));
    const seconds = async (edit: () => void): Promise<number> => {
      edit();
      const file = `${running.configFile}.next`;
      await writeFile(file, stringify(document, { aliasDuplicateObjects: false }));
      const fromMs = performance.now();
      const { exit, stdout, stderr } = await config(running, ["apply", file, "--yes"]);
      assert.equal(exit, 0, stdout + stderr);
      return Math.round((performance.now() - fromMs) / 100) / 10;
    };
    const addCheck = (id: string): void => {
      const { targets } = document.groups[id].sites.a;
      targets[`more-${Object.keys(targets).length}`] = targets.web;
    };
    return {
      groups: count,
      oneGroupChangedSeconds: await seconds(() => addCheck("g0")),
      allGroupsChangedSeconds: await seconds(() => ids.forEach(addCheck)),
    };
  });
}

const fromMs = performance.now();
const result = await (options.groups === "0"
  ? changeUnderFailovers()
  : timeLargeDocument(Number(options.groups)));
process.stdout.write(
  `${JSON.stringify({ ...result, seconds: Math.round((performance.now() - fromMs) / 1000) })}\n`,
);
