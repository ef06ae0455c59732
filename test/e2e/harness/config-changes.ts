/**
 * `npm run bench -- changes`: random changes by `pointsman config apply` on a real cluster with a real BIND, while one
 * group fails over again and again and leaders are killed in the middle of a change. Ends with 1 if a change is lost or
 * made twice, a group moves without a cause, a name is wrong, or the witnesses differ. The last line is JSON.
 *
 *   --changes N   default 100
 *   --seed N      of the choices; default 1
 *   --groups N    instead: how long it takes to apply so many new groups, then one change to them, and to refuse
 *                 40,000 unknown keys
 */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Document, parse, stringify } from "yaml";
import { readOptions } from "../../../sim/command-line.js";
import { Dice } from "../../../sim/dice.js";
import { cpuSeconds } from "../../bench/load.js";
import { digShort, startNameServer } from "../../support/name-servers.js";
import { until } from "../../support/until.js";
import { type Cluster, withCluster } from "./cluster.js";
import { config, edited } from "./config-file.js";
import { GROUP, NAME, SITES, type SiteName, WITNESSES, ZONE } from "./document.js";
import { LOOPBACK } from "./machine.js";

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
const UNKNOWN_KEYS = 40_000;
const BRIEF = { briefAbove: 1 };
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

/** The highest Raft term: each election raises it. */
async function termOf(cluster: Cluster): Promise<number> {
  const ask = (id: string) => cluster.ask(id, { kind: "status", linearizable: false, filter: BRIEF });
  // A witness that is busy with a large change may miss the deadline of a request.
  const answers = await until("every witness answers", () => Promise.all(WITNESSES.map(ask)));
  return Math.max(...answers.map((answer) => (answer.kind === "status" ? answer.status.raft.term : 0)));
}

/** What `config apply` of the document costs; it must end with `exit`. */
async function timeApply(cluster: Cluster, document: object, exit = 0): Promise<object> {
  const file = `${cluster.configFile}.next`;
  const text = stringify(document, { aliasDuplicateObjects: false });
  await writeFile(file, text);
  // The time of a child counts when it has ended: the command for this process, the reader for its witness.
  const pids = [process.pid, ...WITNESSES.map((id) => cluster.pid(id))];
  const cpu = async () => (await Promise.all(pids.map(cpuSeconds))).reduce((sum, one) => sum + one);
  const fromTerm = await termOf(cluster);
  const [fromCpu, fromMs] = [await cpu(), performance.now()];
  const ended = await config(cluster, ["apply", file, "--yes", "--wait", "5m"]);
  const [seconds, spent] = [(performance.now() - fromMs) / 1000, (await cpu()) - fromCpu];
  const output = ended.stdout + ended.stderr;
  assert.equal(ended.exit, exit, output);
  const cost = {
    kilobytes: Math.round(text.length / 1000),
    seconds: Number(seconds.toFixed(1)),
    cpuSeconds: Number(spent.toFixed(1)),
    elections: (await termOf(cluster)) - fromTerm,
    // On a screen of 80 columns.
    lines: output
      .trimEnd()
      .split("\n")
      .reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / 80)), 0),
  };
  process.stderr.write(`${output}${JSON.stringify(cost)}\n`);
  return cost;
}

/**
 * A cluster of one group gets `count` groups of two sites with three checks each, routed by the witnesses' own name
 * server. All of them ask the same six services, which the trial asks once each.
 */
function timeLargeDocuments(count: number): Promise<object> {
  const ids = Array.from({ length: count }, (_, at) => `g${at}`);
  const cluster = {
    machines: MACHINES,
    embeddedDns: true,
    // The three witnesses and the services share one machine, which their routine probes must not fill.
    extra: { timings: { profile: "wan" }, probes: { interval: "5m", rise: 1 } },
  };
  return withCluster(cluster, async (running) => {
    await running.leader();
    await until("it is adopted", async () => (await config(running, ["adopt"])).exit === 0);
    const document = parse(await readFile(running.configFile, "utf8"));
    const strange = Object.fromEntries(Array.from({ length: UNKNOWN_KEYS }, (_, at) => [`k${at}`, 1]));
    const unknownKeys = await timeApply(running, { ...document, ...strange }, 78);
    const pattern = JSON.stringify(document.groups[GROUP]);
    for (const id of ids) document.groups[id] = JSON.parse(pattern.replaceAll(NAME, `${id}.${ZONE}`));
    const newGroups = await timeApply(running, document);
    // Until then the witnesses are busy with the first probes of all new checks.
    const isPlaced = async (): Promise<boolean> => {
      const answer = await running.ask("w-c", { kind: "status", linearizable: false, filter: BRIEF });
      return (
        answer.kind === "status" &&
        answer.status.groups.length > count &&
        answer.status.groups.every(({ group }) => group.plan?.status === "done")
      );
    };
    await until("every group has a primary", isPlaced, { everyMs: 5000, timeoutMs: 600_000 });
    const { targets } = document.groups["g0"].sites.a;
    targets.more = targets.web;
    const oneChange = await timeApply(running, document);
    return { groups: count, unknownKeys, newGroups, oneChange };
  });
}

const fromMs = performance.now();
const result = await (options.groups === "0"
  ? changeUnderFailovers()
  : timeLargeDocuments(Number(options.groups)));
process.stdout.write(
  `${JSON.stringify({ ...result, seconds: Math.round((performance.now() - fromMs) / 1000) })}\n`,
);
