/**
 * For the package's preinst: ends with 1, and says why, unless every process that this machine can see is of 0.5.0 or
 * later. New witnesses and agents refuse older ones, so an upgrade beside one could stop a primary.
 *
 * The compiled file is pasted into preinst, and runs before anything is unpacked. So it has only Node.js's own modules,
 * and the command and modules of the installed release, which must be 0.5.0 or this one.
 */
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type * as memberFiles from "../agent/members-file.js";
import type * as agentFiles from "../config/agent-file.js";
import type { MembersReport, StatusReport } from "../core/model/admin.js";
import type * as transports from "../protocol/transport/agent-transport.js";
import type * as tlsFiles from "../runtime/tls.js";

const FLOOR = { release: "0.5.0", logVersion: 15, older: /^0\.[1-4]\./ } as const;
/** An agent that has not reported for this long is silent. Unit: ms. */
const SILENT_MS = 10_000;
/** Long enough for a process that has just started to connect, and for one that has stopped to be silent. Unit: ms. */
const PATIENCE_MS = 12_000;

/** How long an agent's witness may take to answer. Unit: ms. */
const ANSWER_MS = 3000;

const REMEDY = [
  "There are two ways on:",
  `1. Without downtime: install ${FLOOR.release} on every machine first, one at a time. Where it is installed already,`,
  "   restart the witness, or reload the agent: systemctl reload pointsman-agent",
  "2. With downtime: stop the witnesses on ALL machines, and then ALL agents. Install this release everywhere.",
  "   Run `pointsman agent units` on the agents' hosts, start the agents, and then the witnesses.",
  `If you are sure that nothing older than ${FLOOR.release} runs on any machine, you can also stop this machine's witness,`,
  "or a standby's agent, and then install.",
];

/** A witness or an agent that runs from the package. */
interface Running {
  readonly pid: string;
  readonly kind: "witness" | "agent";
  readonly words: readonly string[];
}

function findRunning(pid: string): Running[] {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
    // Options of Node.js may precede the script.
    const verb = words.filter((word) => !word.startsWith("-"))[2];
    if (words[0] !== process.execPath || (verb !== "run" && verb !== "agent")) return [];
    // A process with several ids is in a container, which has its own package.
    if (/^NSpid:\t\d+\t/m.test(readFileSync(`/proc/${pid}/status`, "utf8"))) return [];
    return [{ pid, kind: verb === "run" ? "witness" : "agent", words }];
  } catch {
    // The process has ended.
    return [];
  }
}

function pointsman(...words: string[]): string {
  // The caller's environment may name another cluster, or a login.
  const options = { env: {}, stdio: "pipe", encoding: "utf8", maxBuffer: Infinity, timeout: 60_000 } as const;
  return execFileSync("/usr/bin/pointsman", words, options);
}

function installed<Module>(path: string): Promise<Module> {
  return import(`/usr/lib/pointsman/package/dist/src/${path}`);
}

/** The path that a flag of the process names. */
function pathOf({ pid, words }: Running, flag: string, usual: string): string {
  const given = new RegExp(`\\0${flag}[\\0=]([^\\0]+)`).exec(words.join("\0"))?.[1];
  return resolve(`/proc/${pid}/cwd`, given ?? usual);
}

/** What the witness knows of older processes, and of those that may be older. */
function askWitness(running: Running): string[] {
  const flags = ["--json", "--address", `unix:${pathOf(running, "--data", "/var/lib/pointsman")}/admin.sock`];
  const status: StatusReport = JSON.parse(pointsman("status", ...flags));
  // Only processes of 0.5.0 or later report their runtime.
  const current = new Set(status.runtimes?.map(({ name }) => name));
  if (!current.has(`witness/${status.witness}`))
    return [`witness ${status.witness} on this machine still runs a release before ${FLOOR.release}`];

  const found: string[] = [];
  const { logVersion }: MembersReport = JSON.parse(pointsman("members", ...flags));
  // The log has that version only if every member can read it, even one that is down.
  if (!(logVersion >= FLOOR.logVersion)) {
    for (const { member } of status.members)
      if (!current.has(`witness/${member.witness}`))
        found.push(`witness ${member.witness} runs a release before ${FLOOR.release}, or does not answer`);
    if (found.length === 0) found.push(`the witnesses have not yet agreed that all run ${FLOOR.release}`);
  }
  const heard = status.agents.flatMap(({ agent, ageMs }) => (ageMs < SILENT_MS ? [agent] : []));
  // A primary's agent may get its lease through another witness. A silent standby's has nothing to lose.
  const holders = status.groups.flatMap(({ group: { ticket } }) =>
    ticket.status === "held" ? (ticket.lease?.agents ?? []) : [],
  );
  for (const agent of new Set([...heard, ...holders])) {
    if (current.has(`agent/${agent}`)) continue;
    found.push(
      heard.includes(agent)
        ? `agent ${agent} runs a release before ${FLOOR.release}`
        : `agent ${agent} is at a primary site and does not answer, so its release is unknown`,
    );
  }
  return found;
}

/** An agent has no login for `status`, so this greets each witness in its name, as `agent check` does. */
async function askAsAgent(running: Running): Promise<string[]> {
  if (readlinkSync(`/proc/${running.pid}/exe`).endsWith(" (deleted)"))
    return ["the agent on this machine was not reloaded after the last upgrade, so its release is unknown"];
  const { loadAgentConfig } = await installed<typeof agentFiles>("config/agent-file.js");
  const { loadMembers } = await installed<typeof memberFiles>("agent/members-file.js");
  const { openAgentTls } = await installed<typeof tlsFiles>("runtime/tls.js");
  const { openAgentTransport } = await installed<typeof transports>("protocol/transport/agent-transport.js");
  const file = pathOf(running, "--config", "/etc/pointsman/agent.yaml");
  const loaded = await loadAgentConfig(file, "start");
  if (loaded.kind === "refused") return [`${file} has errors, so the witnesses cannot be asked`];
  const { cluster, agent, site } = loaded.config;
  const { witnesses } = (await loadMembers(loaded.config)) ?? loaded.config;
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  const tls = await openAgentTls(loaded.config, log);

  const [older, silent]: [string[], string[]] = [[], []];
  const greet = async (witness: (typeof witnesses)[number]): Promise<void> => {
    let [hasAnswered, isCurrent] = [false, false];
    const transport = openAgentTransport({
      ...{ cluster, agent, site, incarnation: 0, witnesses: [witness], tls, log },
      onReply: () => undefined,
      // Only witnesses of 0.5.0 or later name their ports, and they do so in their first answer.
      onPorts: () => {
        isCurrent = true;
      },
      // The transport would go on to the other members, whose answers would pass for this one's.
      onMembers: () => {
        hasAnswered = true;
        transport.close();
      },
    });
    for (
      const endMs = performance.now() + ANSWER_MS;
      !hasAnswered && performance.now() < endMs;
      await sleep(50)
    )
      hasAnswered ||= transport.contacts().some(({ isUp }) => isUp);
    transport.close();
    if (!isCurrent) (hasAnswered ? older : silent).push(witness.witness);
  };
  await Promise.all(witnesses.map(greet));
  const unknown = 2 * silent.length < witnesses.length ? [] : silent;
  return [
    ...older.map((name) => `witness ${name} runs a release before ${FLOOR.release}`),
    ...unknown.map((name) => `witness ${name} does not answer this agent, so its release is unknown`),
  ];
}

async function obstaclesOf(running: Running): Promise<string[]> {
  try {
    return running.kind === "witness" ? askWitness(running) : await askAsAgent(running);
  } catch {
    return [`the ${running.kind} on this machine (process ${running.pid}) cannot be asked what runs`];
  }
}

async function obstacles(): Promise<string[]> {
  const version = pointsman("--version").trim();
  const endMs = performance.now() + PATIENCE_MS;
  for (; ; await sleep(2000)) {
    const running = readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name))
      .flatMap(findRunning);
    if (FLOOR.older.test(version))
      return running.map(({ kind, pid }) => `the ${kind} on this machine (process ${pid}) runs ${version}`);
    const found: string[] = [];
    // In turn, because a greeting in an agent's name shows up in a witness's status.
    for (const one of running) found.push(...(await obstaclesOf(one)));
    if (found.length === 0 || performance.now() > endMs) return found;
  }
}

const found = await obstacles().catch(() => ["the installed command fails, so what runs here is unknown"]);
if (found.length > 0) {
  const head = `This release runs only beside ${FLOOR.release} or later. It was not installed, and nothing was stopped, because:`;
  for (const line of [head, ...found.map((one) => `- ${one}`), ...REMEDY])
    console.error(`pointsman: ${line}`);
}
process.exit(found.length === 0 ? 0 : 1);
