/** `config apply` of large documents on a real cluster: one that is refused, many new groups, and one change. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { parse, stringify } from "yaml";
import { type Cluster, withCluster } from "../../e2e/harness/cluster.js";
import { config } from "../../e2e/harness/config-file.js";
import { GROUP, NAME, type Section, WITNESSES, ZONE } from "../../e2e/harness/document.js";
import { LOOPBACK } from "../../e2e/harness/machine.js";
import { until } from "../../support/until.js";
import { cpuSeconds } from "../load.js";

const UNKNOWN_KEYS = 40_000;
const BRIEF = { briefAbove: 1 };

interface Cost {
  readonly kilobytes: number;
  readonly seconds: number;
  /** Of the command and all witnesses. */
  readonly cpuSeconds: number;
  readonly elections: number;
  /** Of the command's output. */
  readonly lines: number;
}

type Costs = Readonly<Record<"unknownKeys" | "newGroups" | "oneChange", Cost>>;

/** The highest Raft term: each election raises it. */
async function termOf(cluster: Cluster): Promise<number> {
  const ask = (id: string) => cluster.ask(id, { kind: "status", linearizable: false, filter: BRIEF });
  // A witness that is busy with a large change may miss the deadline of a request.
  const answers = await until("every witness answers", () => Promise.all(WITNESSES.map(ask)));
  return Math.max(...answers.map((answer) => (answer.kind === "status" ? answer.status.raft.term : 0)));
}

/** What `config apply` of the document costs; it must end with `exit`. */
async function timeApply(cluster: Cluster, document: object, exit = 0): Promise<Cost> {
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
  return {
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
}

/**
 * A cluster of one group gets `count` groups of two sites with three checks each, routed by the witnesses' own name
 * server. All of them ask the same six services, which the trial asks once each.
 */
export function applyLargeDocuments(count: number, timings: Section, probes: Section = {}): Promise<Costs> {
  const ids = Array.from({ length: count }, (_, at) => `g${at}`);
  const cluster = {
    machines: { "w-a": LOOPBACK, "w-b": LOOPBACK, "w-c": LOOPBACK },
    embeddedDns: true,
    // The three witnesses and the services share one machine, which their routine probes must not fill.
    extra: { timings, probes: { ...probes, interval: "5m", rise: 1 } },
  };
  return withCluster(cluster, async (running) => {
    await running.leader();
    await until("it has a configuration", async () => (await config(running, ["show"])).exit === 0);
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
    return { unknownKeys, newGroups, oneChange };
  });
}
