/**
 * A site whose servers elect a leader among themselves, as Patroni's do. Only the leader has a log, which an
 * election hands on.
 */
import type { DataJob } from "../../src/core/agent/database/job.js";
import type { DataFacts } from "../../src/core/model/database/data.js";
import type { Database } from "./database.js";
import { DatabaseJobs, until, type Work } from "./database-jobs.js";

/** Longer than a failover between sites takes to begin. Unit: ms. */
const ELECTION_MS = 2000;
const LOOK_MS = 100;

/** What the members of one site share. */
interface Store {
  leader: MemberJobs;
  isDrained: boolean;
}

export class MemberJobs extends DatabaseJobs {
  /** The writes that it lacks if it is elected. */
  lag = 0;
  readonly #store: Store;
  readonly #hasAgent: () => boolean;
  /** The `promote` job that allows its election. */
  #permit: { readonly holdCommits: boolean } | null = null;
  #leaderlessMs = 0;

  /** `other`: any member of the site; the first one leads. */
  constructor(database: Database, other: MemberJobs | undefined, hasAgent: () => boolean) {
    super(database);
    this.#store = other === undefined ? { leader: this, isDrained: false } : other.#store;
    this.#hasAgent = hasAgent;
    if (other !== undefined) this.#giveUpLog();
    this.#look();
  }

  override get isLeader(): boolean {
    return this.#store.leader === this;
  }

  get #hasLeader(): boolean {
    const { state, upstream } = this.#store.leader.database;
    return state === "primary" || (state === "standby" && upstream !== null);
  }

  override read(): DataFacts {
    const whyAsynchronous = "its site elects its own leader";
    if (this.isLeader) return { ...super.read(), member: "leader", whyAsynchronous };
    const { database } = this.#store.leader;
    const { timeline, position, following } = database.read();
    return {
      role: "standby",
      member: this.#hasLeader ? "spare" : "leaderless",
      timeline,
      position,
      history: { branches: database.branches() },
      ...(following && { following }),
      startsWritable: database.upstream === null,
      whyAsynchronous,
    };
  }

  protected override *work(job: DataJob): Work {
    const store = this.#store;
    if (job.kind === "stop") this.#permit = null;
    if (job.kind === "promote") {
      if (this.database.leftMs <= 0) return "this host has no lease";
      this.#permit = job;
      if (job.isOrdered || this.isLeader) store.isDrained = false;
    }
    if (this.isLeader) {
      if (job.kind === "drain" || job.kind === "rejoin") store.isDrained = job.kind === "drain";
      return yield* super.work(job);
    }
    if (job.kind !== "promote") return null;
    return yield* until(
      () => store.leader.database.state === "primary",
      "no leader was elected",
      2 * ELECTION_MS,
    );
  }

  #look(): void {
    const { agenda, isAsleep } = this.database.machine;
    agenda.in(LOOK_MS, () => this.#look());
    this.#leaderlessMs = this.#hasLeader || this.isLeader ? 0 : this.#leaderlessMs + LOOK_MS;
    const { leader, isDrained } = this.#store;
    const { log, isHalfBuilt, upstream, startsWritable } = leader.database;
    if (this.#leaderlessMs < ELECTION_MS || isAsleep() || isDrained || leader.isBusy) return;
    if (log.length === 0 || isHalfBuilt || startsWritable) return;
    // A real member has a log of its own, which the leader's restore does not touch.
    if (leader.database.isRestored) return;
    const permit = upstream === null && this.database.leftMs > 0 ? this.#permit : null;
    if (permit === null && (leader.#hasAgent() || !this.#hasAgent())) return;
    Object.assign(this.database, {
      log: log.slice(0, log.length - this.lag),
      upstream,
      diverged: leader.database.diverged,
    });
    leader.#giveUpLog();
    this.#store.leader = this;
    this.database.start("agent");
    if (permit === null) return;
    this.database.holdsCommits = permit.holdCommits;
    this.database.promotesAtMs = agenda.nowMs;
  }

  #giveUpLog(): void {
    if (this.isLeader) this.database.kill();
    Object.assign(this.database, { state: "stopped", log: [], startsWritable: false });
  }
}
