/**
 * What witnesses and agents really say, write and hold, recorded in the simulator: the honest part of damaged inputs.
 *
 * The same runs each time, when they are first asked for: of small clusters with agents and short logs, until the rarer
 * kinds of message were seen. Of each kind the first are kept and then one of many, so that the common ones do not
 * crowd out the rare.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { deserialize, serialize } from "node:v8";
import fc from "fast-check";
import { SMALL_CLUSTER } from "../../sim/document.js";
import type { Plan } from "../../sim/fault-plan.js";
import { drawPlan } from "../../sim/random-plan.js";
import { runSimulation } from "../../sim/run.js";
import type { World } from "../../sim/world.js";
import type { AgentReply, AgentReport } from "../../src/core/model/agents/agent.js";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import type { PeerMessage } from "../../src/core/witness/contract.js";

interface Recording {
  readonly messages: readonly PeerMessage[];
  readonly reports: readonly AgentReport[];
  readonly replies: readonly AgentReply[];
  readonly states: readonly State[];
  /** The data of log entries that hold commands. */
  readonly entries: readonly Uint8Array[];
}

/** What not every run comes to. */
const RARE = ["MsgReadIndex", "MsgTimeoutNow", "forwarded"];
const RUNS_MAX = 10;
/** The end of a storm is like its beginning. */
const STORM_MS_MAX = 5000;
const KEPT = 60;

class Sample<T> {
  readonly #kinds = new Map<string, T[]>();
  #seen = 0;

  add(kind: string, item: T): void {
    const kept = this.#kinds.get(kind) ?? [];
    this.#kinds.set(kind, kept);
    this.#seen++;
    if (kept.length < KEPT) kept.push(item);
    else if (this.#seen % 97 === 0) kept[this.#seen % KEPT] = item;
  }

  has(kind: string): boolean {
    return this.#kinds.has(kind);
  }

  get all(): readonly T[] {
    return [...this.#kinds.values()].flat();
  }
}

let recorded: Recording | null = null;

/** Where the processes of one run of the harness keep it for each other (`trial.ts`); absent: each makes its own. */
const SHARED = process.env["POINTSMAN_FUZZ_SHARED"];

function recording(): Recording {
  recorded ??= shared() ?? record();
  return recorded;
}

function shared(): Recording | null {
  if (SHARED === undefined || !existsSync(SHARED)) return null;
  return deserialize(readFileSync(SHARED)) as Recording;
}

function record(): Recording {
  const messages = new Sample<PeerMessage>();
  const reports = new Sample<AgentReport>();
  const replies = new Sample<AgentReply>();
  const states = new Sample<State>();
  const entries = new Sample<Uint8Array>();
  const hear = (message: PeerMessage): void => {
    messages.add(message.kind === "raft" ? message.message.type : message.kind, message);
    if (message.kind !== "raft") return;
    for (const { type, data } of message.message.entries)
      if (type === "EntryNormal" && data.length > 0) entries.add("entry", data);
  };
  for (let seed = 1; seed <= RUNS_MAX && !RARE.every((kind) => messages.has(kind)); seed++) {
    const attach = (world: World): void => {
      world.watch({
        onEffect: (_, effect) => {
          if (effect.kind === "send") hear(effect.message);
          if (effect.kind === "agent_reply") replies.add("reply", effect.reply);
        },
        onDurable: (_, { release }) => {
          for (const { message } of release) hear(message);
        },
        onInput: (_, input) => {
          if (input.kind === "agent_report") reports.add("report", input.report);
        },
        onState: ({ witness }) => states.add("state", witness?.state ?? EMPTY_STATE),
      });
    };
    const drawn = drawPlan(seed);
    const plan: Plan = {
      ...drawn,
      cluster: { ...SMALL_CLUSTER, agents: 1, smallLogs: true },
      stormMs: Math.min(drawn.stormMs, STORM_MS_MAX),
      ending: { kind: "none" },
    };
    runSimulation({ plan }, { attach });
  }
  const made: Recording = {
    messages: messages.all,
    reports: reports.all,
    replies: replies.all,
    states: states.all,
    entries: entries.all,
  };
  if (SHARED !== undefined) {
    const draft = `${SHARED}.${process.pid}`;
    writeFileSync(draft, serialize(made));
    renameSync(draft, SHARED);
  }
  return made;
}

/** One of what was recorded of that kind. */
export function oneRecorded<K extends keyof Recording>(kind: K): fc.Arbitrary<Recording[K][number]> {
  return fc.nat(0xffff).map((n) => {
    const all = recording()[kind];
    return all[n % all.length] as Recording[K][number];
  });
}
