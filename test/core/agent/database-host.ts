/**
 * A model of the host and the leader around one `Database`, with the inputs that database-states.test.ts explores. It
 * judges the agent only by its effects, so that its checks do not depend on the states that they test.
 */
import assert from "node:assert/strict";
import { AgentContext } from "../../../src/core/agent/agent-context.js";
import { Database } from "../../../src/core/agent/database/database.js";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { type DataFacts, NOTHING_EXPECTED } from "../../../src/core/model/database/data.js";
import type { StepOutcome } from "../../../src/core/model/state.js";

const [HERE, THERE] = [siteId("a"), siteId("b")];
const LEASE_MS = 5000;
/** The length of the newest data. An older copy has less. */
const FULL = 100;
const DONE: StepOutcome = { kind: "done", code: "ok", message: "", retriable: false, detail: "" };
const FAILED: StepOutcome = { ...DONE, kind: "failed", code: "database_failed", retriable: true };

export class Host {
  monoMs = 1;
  role: DataFacts["role"];
  length = FULL;
  following = false;
  /** Somebody has made the server writable since the last job began. */
  wasMadeWritable = false;
  /** Who holds the ticket, under which epoch, and whose database the log names as the source. */
  ticket = { site: HERE, epoch: 1 };
  source = { site: HERE, epoch: 1 };
  hasData = true;
  isOrdered = false;
  isLeaving = false;
  leaseEndMonoMs = 0;
  own = 0;
  /** The host's deadline for the database; null: it has none. */
  deadline: number | null = null;
  /** The agent has given the database a deadline or a job, and has not released it since. */
  isManaged: boolean;
  job: { run: number; job: DataJob } | null = null;
  readonly context = new AgentContext();
  database: Database;
  /** Each change of state, as `BEFORE --> AFTER`, and the kind of each job. */
  readonly seen: Set<string>;
  #state = "";

  constructor(role: DataFacts["role"], isManaged: boolean, seen: Set<string>) {
    this.role = role;
    this.isManaged = isManaged;
    this.seen = seen;
    this.database = this.#newAgent();
  }

  #newAgent(): Database {
    const untilMonoMs = this.isManaged ? (this.deadline ?? 0) : Number.POSITIVE_INFINITY;
    const database = new Database({ group: "shop", site: HERE, incarnation: 1 }, untilMonoMs, this.context);
    this.#state = database.state.kind;
    this.job = null;
    return database;
  }

  get hasLease(): boolean {
    return this.isLeaving || (this.ticket.site === HERE && this.monoMs < this.leaseEndMonoMs);
  }

  get facts(): DataFacts {
    const { role, length } = this;
    if (role === "stopped") return { role, timeline: "", position: 0 };
    const history = { branches: [{ id: "1", length }] };
    return { role, timeline: "1", position: length, history, ...(this.following && { following: THERE }) };
  }

  restartAgent(): void {
    const { leave } = this.database;
    this.database = this.#newAgent();
    this.leaseEndMonoMs = 0;
    if (leave !== null) this.database.beginLeave(this.monoMs, leave.baseline);
    this.read();
  }

  read(): void {
    this.database.onRead(this.facts, this.monoMs);
    this.update();
  }

  reply(): void {
    const { ticket, source } = this;
    const reading = { epoch: epoch(source.epoch), incarnation: 2, seq: this.monoMs, timeline: "1" };
    const data = {
      isSynchronous: false,
      isLeaving: false,
      isOnHold: false,
      source: { site: source.site, epoch: epoch(source.epoch), synced: [], token: 1 },
      expected: {
        ...NOTHING_EXPECTED,
        reached: [{ id: "1", length: FULL }],
        confirmed: [{ site: HERE, position: FULL }],
      },
      ...(source.site === THERE && {
        reading: { ...reading, position: FULL, followers: [], ageMs: 0, unreadMs: 0 },
      }),
    };
    const held = ticket.site === HERE ? epoch(ticket.epoch) : null;
    this.own = held ?? this.own;
    const reply = { group: "shop", held, over: epoch(ticket.epoch - 1), coming: null, primary: ticket.site };
    this.database.onReply({ ...reply, serve: !this.isOrdered, ...(this.hasData && { data }) }, this.monoMs);
    this.update();
  }

  endJob(isDone: boolean): void {
    const { run, job } = this.job ?? assert.fail("no job is running");
    this.job = null;
    // The host refuses a promotion after its deadline.
    const works = isDone && (job.kind !== "promote" || this.monoMs < (this.deadline ?? 0));
    if (works) this.#carryOut(job);
    this.database.onDone(run, works ? DONE : FAILED, this.facts, this.monoMs);
    this.update();
  }

  #carryOut({ kind }: DataJob): void {
    if (kind === "promote") [this.role, this.following] = ["primary", false];
    if (kind === "rejoin") [this.role, this.following, this.length] = ["standby", true, FULL];
    if ((kind === "start" || kind === "inspect") && this.role === "stopped") this.role = "standby";
    if (kind === "stop" && this.role === "primary") this.role = "stopped";
    if (kind === "stop") this.deadline = null;
  }

  update(): void {
    const { database, monoMs, ticket } = this;
    const key = { group: "shop", epoch: epoch(ticket.epoch), step: "promote", attempt: 1 } as const;
    this.#noteState();
    if (this.isLeaving) database.updateLeave(monoMs, true);
    else
      database.update(monoMs, {
        leaseEndMonoMs: this.hasLease ? this.leaseEndMonoMs : null,
        leaseMs: LEASE_MS,
        own: epoch(this.own),
        serving: null,
        order: this.isOrdered ? { key, to: HERE } : undefined,
      });
    this.#noteState();
    for (const effect of this.context.takeEffects()) {
      if (effect.kind === "data_deadline") this.#onDeadline(effect.untilMonoMs);
      if (effect.kind === "data_job") this.#onJob(effect.run, effect.job);
    }
    if (this.isManaged && database.isFenced) {
      assert.notEqual(this.role, "primary", "a writable database counts as fenced");
      assert.equal(this.deadline, null, "a database that may be promoted counts as fenced");
    }
    const isOverdue = this.isManaged && this.role === "primary" && monoMs >= (this.deadline ?? 0);
    if (isOverdue) assert.ok(this.job?.job.kind === "stop" || database.state.kind === "stopping");
  }

  #noteState(): void {
    const { kind } = this.database.state;
    if (kind !== this.#state) this.seen.add(`${this.#state} --> ${kind}`);
    this.#state = kind;
  }

  #onDeadline(untilMonoMs: number): void {
    this.isManaged = untilMonoMs !== Number.POSITIVE_INFINITY;
    this.deadline = this.isManaged ? untilMonoMs : null;
    if (!this.isManaged || this.isLeaving) return;
    assert.ok(this.hasLease && untilMonoMs <= this.leaseEndMonoMs, "a deadline outlasts the lease");
    const isRebuilding = this.job?.job.kind === "rejoin" && !this.wasMadeWritable;
    assert.ok(!isRebuilding, "the host would stop a database during its rebuild");
  }

  #onJob(run: number, job: DataJob): void {
    this.seen.add(job.kind);
    assert.ok(this.job === null || job.kind === "stop", "two jobs overlap");
    this.job = { run, job };
    this.wasMadeWritable = false;
    if (job.kind === "release") {
      assert.ok(!this.hasData || this.isLeaving, "a managed database is released");
      if (this.isLeaving) assert.equal(this.length, FULL, "an older copy is released");
      return;
    }
    assert.ok(this.isManaged || this.hasData || this.isLeaving, "a database without `data` gets a job");
    this.isManaged = true;
    if (job.kind === "promote") {
      assert.ok(this.hasLease && this.monoMs < (this.deadline ?? 0), "a promotion without a lease");
      assert.equal(this.length, FULL, "an older copy is promoted");
      assert.ok(job.holdCommits || this.source.site === HERE, "a new primary acknowledges at once");
    }
    if (job.kind === "rejoin") {
      assert.ok(this.ticket.site === THERE && this.source.site === THERE, "a rebuild from a mere standby");
      assert.ok(this.deadline === null && this.role !== "primary", "a rebuild of a writable database");
    }
  }
}

interface Input {
  readonly when?: (host: Host) => boolean;
  readonly play: (host: Host) => void;
}

export const INPUTS = {
  "a lease is granted": {
    when: ({ ticket, isLeaving }) => ticket.site === HERE && !isLeaving,
    play(host) {
      host.leaseEndMonoMs = host.monoMs + LEASE_MS;
      host.reply();
    },
  },
  "the lease runs out": {
    play(host) {
      host.monoMs += LEASE_MS;
      host.update();
    },
  },
  "the other site takes over": {
    when: ({ isLeaving }) => !isLeaving,
    play(host) {
      if (host.ticket.site === HERE) host.ticket = { site: THERE, epoch: host.ticket.epoch + 1 };
      [host.source, host.isOrdered, host.leaseEndMonoMs] = [host.ticket, false, 0];
      host.reply();
    },
  },
  "a plan orders the promotion": {
    when: ({ ticket }) => ticket.site === THERE,
    play(host) {
      [host.ticket, host.isOrdered] = [{ site: HERE, epoch: host.ticket.epoch + 1 }, true];
      host.reply();
    },
  },
  "the group loses or regains its data": {
    when: ({ isOrdered }) => !isOrdered,
    play(host) {
      host.hasData = !host.hasData;
      host.reply();
    },
  },
  "the job succeeds": { when: ({ job }) => job !== null, play: (host) => host.endJob(true) },
  "the job fails": { when: ({ job }) => job !== null, play: (host) => host.endJob(false) },
  "the server crashes": {
    when: ({ role }) => role !== "stopped",
    play(host) {
      [host.role, host.following] = ["stopped", false];
      host.read();
    },
  },
  "an older copy is restored": {
    // The check precedes the promotion, so it cannot see a restore in the middle of one.
    when: ({ length, job }) => length === FULL && job?.job.kind !== "promote",
    play(host) {
      [host.role, host.following, host.length] = ["standby", false, FULL - 1];
      host.read();
    },
  },
  "somebody makes it writable": {
    when: ({ role }) => role !== "primary",
    play(host) {
      [host.role, host.following, host.wasMadeWritable] = ["primary", false, true];
      host.read();
    },
  },
  "the agent restarts": { play: (host) => host.restartAgent() },
  "the host reboots": {
    play(host) {
      [host.role, host.following, host.deadline] = ["stopped", false, null];
      host.restartAgent();
    },
  },
  "the group leaves": {
    when: (host) =>
      !host.isLeaving && host.hasLease && host.hasData && host.job === null && !host.database.blocksClients,
    play(host) {
      host.isLeaving = true;
      host.database.beginLeave(host.monoMs);
      host.update();
    },
  },
} satisfies Record<string, Input> as Readonly<Record<string, Input>>;
