/**
 * Witnesses that change from one build to the other, one after the other, each on its own data directory, as an
 * operator upgrades them; and what must hold meanwhile.
 */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import type { MembersReport } from "../../src/core/model/admin.js";
import { LOG_VERSION } from "../../src/core/model/log/log-version.js";
import { decodeState } from "../../src/core/model/log/snapshot.js";
import type { State } from "../../src/core/model/state.js";
import { queryDns } from "../../src/io/dns-client/query.js";
import type { Cluster } from "../e2e/harness/cluster.js";
import { ADDRESS, NAME, type SiteName, WITNESSES } from "../e2e/harness/document.js";
import { testimonies } from "../e2e/harness/testimony.js";
import type { Writers } from "../e2e/harness/writers.js";
import { until } from "../support/until.js";
import { commandIn } from "./packages.js";
import { installReleased, type Released } from "./released.js";
import { withoutTexts } from "./without-texts.js";

export type Build = "released" | "this";
/** What a witness is when its turn comes. */
export type Turn = "leader" | "follower";

/** The group that clients write to; its decisions wait for them. The others are free to move. */
export const WRITTEN = "notes";

/**
 * These tests assert that nothing moves, and who leads. On a busy machine a process can stand still for seconds, which
 * must pass neither for a failed service nor for a lost leader.
 */
export const CALM = {
  timings: { profile: "fast", electionMin: "3s", electionMax: "6s", viewTimeout: "15s" },
  probes: { interval: "250ms", timeout: "3s" },
} as const;

/** Waits until every witness's own name server gives the address of the site. */
export async function named(servers: readonly string[], site: SiteName): Promise<void> {
  for (const server of servers)
    await until(`${server} gives the address of site ${site}`, async () => {
      const { answers } = await queryDns(server, NAME, "A", { timeoutMs: 1000 });
      return answers.length === 1 && answers[0]?.value === ADDRESS[site];
    });
}

/** Puts this process's temporary directories into memory, so that other users of the disk do not slow a cluster. */
export function keepDataInMemory(): void {
  if (existsSync("/dev/shm")) process.env["TMPDIR"] = "/dev/shm";
}

/** Which build each witness of a cluster runs. */
export class Rolling {
  /** What is started from now on. */
  build: Build = "released";
  readonly release: Released;
  readonly roots: Readonly<Record<Build, string>>;
  readonly builds = new Map<string, Build>(WITNESSES.map((id) => [id, "released"]));

  readonly #tell: (line: string) => void;

  /** `current`: the root of this build. `tell` hears how long each restart took. */
  constructor(release: Released, current: string, tell: (line: string) => void) {
    this.release = release;
    this.roots = { released: installReleased(release).root, this: current };
    this.#tell = tell;
  }

  /** For `builtIn`. */
  readonly root = (): string => this.roots[this.build];

  /**
   * Restarts as many witnesses as there are turns on the other build. Each one is in the role of its turn: where nobody
   * is left that is, the lead is handed over first. Resolves when all follow one leader and have what it has.
   */
  async change(cluster: Cluster, to: Build, turns: readonly Turn[]): Promise<void> {
    await untilLogVersion(cluster, this.release.logVersion);
    for (const turn of turns) {
      const left = WITNESSES.filter((id) => this.builds.get(id) !== to);
      const leader = await cluster.leader();
      const fitting = left.filter((id) => (id === leader) === (turn === "leader"));
      const next = fitting[0] ?? left[0];
      assert.ok(next !== undefined, `all run ${to}`);
      if (fitting.length === 0)
        await handOver(cluster, turn === "leader" ? next : WITNESSES.find((id) => id !== next));
      const fromMs = performance.now();
      await this.restart(cluster, next, to);
      await this.#expectLogVersion(cluster);
      this.#tell(`${next}, a ${turn}, runs ${to} after ${Math.round(performance.now() - fromMs)} ms`);
    }
  }

  /** Restarts one witness on that build; resolves when it has caught up. */
  async restart(cluster: Cluster, id: string, to: Build): Promise<void> {
    this.expectBuild(cluster, id, this.builds.get(id) ?? "released");
    assert.deepEqual(await cluster.stop(id), { code: 0, signal: null });
    // What it misses it has to catch up with.
    await cluster.leader(WITNESSES.filter((other) => other !== id));
    this.build = to;
    this.builds.set(id, to);
    await cluster.startWitness(id);
    const leader = await cluster.leader(WITNESSES);
    const { raft } = await until(`${leader} answers`, () => cluster.status(leader));
    await until(`${id} has caught up`, async () => (await cluster.status(id)).raft.applied >= raft.commit);
    this.expectBuild(cluster, id, to);
  }

  /** Asks the kernel what a witness or an agent runs, because both builds may report the same versions. */
  expectBuild(cluster: Cluster, id: string, build: Build): void {
    const words = readFileSync(`/proc/${cluster.pid(id)}/cmdline`, "utf8").split("\0");
    assert.ok(words.includes(commandIn(this.roots[build])), `${id} runs ${words.join(" ")}`);
  }

  /**
   * While somebody runs the released build the log holds nothing that this one brought, and a leader of this build
   * names who keeps it from that. When nobody does any more, it follows by itself.
   */
  async #expectLogVersion(cluster: Cluster): Promise<void> {
    const old = WITNESSES.filter((id) => this.builds.get(id) === "released");
    if (old.length === WITNESSES.length) return;
    if (old.length === 0) return untilLogVersion(cluster, LOG_VERSION);
    const { logVersion } = this.release;
    for (const id of WITNESSES)
      assert.equal((await until(`${id} answers`, () => membersOf(cluster, id))).logVersion, logVersion, id);
    const holding = logVersion < LOG_VERSION ? old : [];
    await until(`the leader names ${holding.join(", ") || "nobody"} as older`, async () => {
      const leader = await cluster.leader();
      if (old.includes(leader)) return true;
      const { members } = await membersOf(cluster, leader);
      const older = members.filter(({ progress }) => progress?.holdsUpgrade === "older_release");
      return older.map(({ member }) => member.witness).join() === holding.join();
    });
  }
}

async function untilLogVersion(cluster: Cluster, version: number): Promise<void> {
  await until(`the log has version ${version} everywhere`, async () => {
    const reports = await Promise.all(WITNESSES.map((id) => membersOf(cluster, id)));
    return reports.every(({ logVersion }) => logVersion === version);
  });
}

async function membersOf(cluster: Cluster, id: string): Promise<MembersReport> {
  const answer = await cluster.ask(id, { kind: "members" });
  if (answer.kind !== "members") throw new Error(JSON.stringify(answer));
  return answer.report;
}

async function handOver(cluster: Cluster, to: string | undefined): Promise<void> {
  await until(`${to} leads`, async () => {
    if ((await cluster.leader()) === to) return true;
    await cluster.ask("w-a", { kind: "transfer", to: to as never });
    return false;
  });
}

/** Of each group: who is primary, under which epoch. */
export async function primaries(cluster: Cluster): Promise<Record<string, string>> {
  const { groups } = await until("the leader answers", async () => cluster.status(await cluster.leader()));
  return Object.fromEntries(
    groups.map(({ group: { id, ticket, lastEpoch, routed } }) => {
      return [
        id,
        `${ticket.status} by ${ticket.site}, epoch ${ticket.epoch} of ${lastEpoch}, names ${routed?.site}`,
      ];
    }),
  );
}

/** The whole replicated state of a witness, as its backup has it. */
async function stateOf(cluster: Cluster, id: string): Promise<State> {
  const connection = await cluster.connect(id);
  try {
    const parts: Uint8Array[] = [];
    for await (const chunk of connection.backup(5000)) if (chunk.kind === "part") parts.push(chunk.data);
    const state = decodeState(parts);
    if ("error" in state) throw new Error(`${id}: ${state.error}`);
    return state;
  } finally {
    connection.close();
  }
}

/** The same log has made the same state of every witness, whatever it runs. */
export async function expectSameStates(cluster: Cluster): Promise<void> {
  const [first, ...others] = await until("the witnesses are at the same place of the log", async () => {
    const states = await Promise.all(WITNESSES.map((id) => stateOf(cluster, id)));
    return new Set(states.map(({ appliedIndex }) => appliedIndex)).size === 1 ? states : null;
  });
  for (const other of others) assert.deepEqual(withoutTexts(other), withoutTexts(first));
}

/** Fewer acknowledged writes would prove little. */
const WRITES_MIN = 20;

/** Call it before the writers are stopped: how many writes fit into an upgrade depends on the machine. */
export async function untilEnoughWrites({ ledger }: Writers): Promise<void> {
  await until("enough writes are acknowledged", () => ledger.acknowledged > WRITES_MIN);
}

/** Every acknowledged write stands once in the history of every witness, and nothing was decided twice. */
export async function expectNothingLost(cluster: Cluster, writers: Writers): Promise<void> {
  const heard = await testimonies(cluster, WITNESSES);
  assert.deepEqual(writers.ledger.compare(heard, withoutTexts), []);
  assert.ok(writers.ledger.acknowledged > WRITES_MIN, writers.summary);
  await expectSameStates(cluster);
}

/** Each witness logged exactly the errors with the `expected` codes, apart from disk stalls on a busy machine. */
export async function expectNoErrors(cluster: Cluster, expected: readonly string[] = []): Promise<void> {
  for (const id of WITNESSES) {
    const errors = (await cluster.logLines(id)).filter(({ level }) => level === "error" || level === "fatal");
    const told = errors.filter(({ code }) => code !== "disk_stalled");
    assert.deepEqual(
      told.map(({ code }) => code),
      expected,
      `${id} logged ${JSON.stringify(told)}`,
    );
  }
}
