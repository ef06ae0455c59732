/**
 * State shared by all components of a witness: its identity, the time, its log, its role and the list of effects.
 *
 * Each component (membership, leadership transfer, request handler, …) keeps its own state and reads this. Effects are
 * emitted in the order in which they are added. Only witness.ts writes time, role and log. A component that is tested
 * in isolation declares what it uses in its constructor (`Pick<WitnessContext, …>`), so its test provides only that.
 */
import { assert } from "../base/assert.js";
import { type Term, term, type WitnessId } from "../base/ids.js";
import { encodeUtf8 } from "../base/utf8.js";
import type { AdminResponse } from "../model/admin.js";
import type { ClusterConfig } from "../model/config.js";
import { type Command, isMemberCommand } from "../model/log/command.js";
import { logVersionOf, type Release, THIS_RELEASE } from "../model/log/log-version.js";
import type { SessionKey, State } from "../model/state.js";
import type { StateType } from "../raft/types.js";
import { confChangeOf } from "../state-machine/apply-members.js";
import type { Effect, PeerMessage } from "./contract.js";
import { ClusterClock } from "./replica/cluster-clock.js";
import { ANY_DECISION, ANY_REQUEST, Proposals } from "./replica/proposals.js";
import type { Replica } from "./replica/replica.js";

export interface WitnessOptions {
  readonly self: WitnessId;
  /** The configuration file of this witness, and its hash. */
  readonly config: ClusterConfig;
  readonly configHash: string;
  readonly seed: number;
  /** Log compaction limits; absent: the defaults. */
  readonly limits?: { readonly snapshotBytes: number; readonly keepEntries: number };
  /** Maximum observations in a view that is sent whole; absent: the default. */
  readonly smallView?: number;
  /** Interval between preflight checks of a healthy group; absent: the default. Unit: ms. */
  readonly preflightMs?: number;
  /** The release that this witness emulates, for tests and the simulator; absent: this one. */
  readonly release?: Release;
  /** A random number that identifies this process and changes on every start. */
  readonly incarnation: number;
}

export interface Moment {
  readonly monoMs: number;
  /** Cluster time. */
  readonly nowMs: number;
}

/** This witness's role in the current term, and the leader. */
export interface Role {
  readonly term: Term;
  readonly state: StateType;
  readonly leader: WitnessId | null;
}

export class WitnessContext {
  readonly options: WitnessOptions;
  readonly clock = new ClusterClock();
  /** What this leader has proposed and not yet seen applied. */
  readonly proposals = new Proposals();
  /** Null until the disk was read. */
  replica: Replica | null = null;
  role: Role = { term: term(0), state: "StateFollower", leader: null };
  monoMs = 0;
  /** Does not advance while the machine sleeps. */
  awakeMs = 0;
  wallMs = 0;
  /** As of the last tick. */
  openWindows?: readonly string[] | undefined;
  /** Now, or in the last few seconds. */
  isShortOfCpu = false;
  /** This witness was asked to stop, and hands over first. */
  isStopping = false;
  #effects: Effect[] = [];

  constructor(options: WitnessOptions) {
    this.options = options;
  }

  get self(): WitnessId {
    return this.options.self;
  }

  get timings(): ClusterConfig["timings"] {
    return this.options.config.timings;
  }

  /** The other readiness intervals are fractions of this one. Unit: ms. */
  get preflightMs(): number {
    return this.options.preflightMs ?? 30_000;
  }

  get release(): Release {
    return this.options.release ?? THIS_RELEASE;
  }

  get raft(): Replica {
    assert(this.replica !== null, "the first input is `restored`");
    return this.replica;
  }

  get state(): State {
    return this.raft.state;
  }

  get moment(): Moment {
    return { monoMs: this.monoMs, nowMs: this.clock.now(this.monoMs) };
  }

  get isLeader(): boolean {
    return this.role.state === "StateLeader";
  }

  /** A leader that has applied an entry of its own term knows all that was decided before it. */
  get hasCaughtUp(): boolean {
    return this.isLeader && this.state.appliedTerm === this.role.term;
  }

  /** The log is older than any release that may run. A leader raises it, and does nothing else until then. */
  get isLogOutdated(): boolean {
    return logVersionOf(this.state) < this.release.oldestLogVersion;
  }

  /** This witness leads, and may decide. */
  get isReady(): boolean {
    return this.hasCaughtUp && !this.isLogOutdated;
  }

  /** Adds effects, after all that were added before. */
  emit(...effects: readonly Effect[]): void {
    this.#effects.push(...effects);
  }

  send(to: WitnessId, message: PeerMessage): void {
    this.emit({ kind: "send", to, message, urgent: true });
  }

  /** Answers a client of this witness. */
  reply(id: string, response: AdminResponse): void {
    this.emit({ kind: "reply", id, response });
  }

  publish(event: Extract<Effect, { kind: "publish" }>["event"]): void {
    this.emit({ kind: "publish", event });
  }

  warn(code: string, message: string): void {
    this.publish({ kind: "warning", code, message });
  }

  /** Whether every member can read the command, as far as the log says. */
  isReadable(command: Command): boolean {
    const inForce = logVersionOf(this.state);
    return this.release.versionOf(command, inForce) <= inForce;
  }

  /** Returns the effects that were added, and begins a new list. */
  takeEffects(): Effect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /**
   * Asks a quorum to confirm that this witness leads (ReadIndex). The answer comes to `Witness.onRead` under that name,
   * with the index up to which the state must be applied.
   */
  readIndex(name: string): void {
    this.raft.node.readIndex(encodeUtf8(name));
  }

  /** Whether a command with that key has been proposed and not yet applied. */
  isProposed(key: string): boolean {
    return this.proposals.has(key);
  }

  /**
   * Proposes a command under a key; false when Raft does not accept it now, or when not every member could read it.
   * `request`: the request that waits for it; `session`: the name that its client gave it.
   */
  propose(key: string, command: Command, request: string | null = null, session?: SessionKey): boolean {
    if (command.kind !== "upgrade" && !this.isReadable(command)) return false;
    const envelope = {
      atMs: this.clock.issue(this.monoMs),
      wallMs: this.wallMs,
      leader: this.self,
      request,
      ...(session === undefined ? {} : { session }),
      command,
    };
    const changes = isMemberCommand(command) ? confChangeOf(this.state, command) : [];
    const result =
      changes.length === 0 ? this.raft.propose(envelope) : this.raft.proposeChange(envelope, changes);
    if (result.kind === "refused") return false;
    this.proposals.add(key, result.index);
    if (request !== null && command.kind !== "noop") this.proposals.add(ANY_REQUEST, result.index);
    if (command.kind === "decide") this.proposals.add(ANY_DECISION, result.index);
    return true;
  }
}
