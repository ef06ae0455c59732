/**
 * One group's database server on a host: its log, the commits that wait, and its stream from another site.
 * Its writers are local, so no gate keeps them out. database-jobs.ts is what the agent does to it.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import {
  DATA_STOP_MS,
  type DataFacts,
  type Diverged,
  type Follower,
} from "../../src/core/model/database/data.js";
import {
  BRANCHES_MAX,
  type Branch,
  type DataHistory,
  newestOf,
  withFingerprint,
} from "../../src/core/model/database/history.js";
import type { Dice } from "../dice.js";
import type { Agenda } from "../world/agenda.js";
import type { MachineClock } from "../world/clock.js";
import type { Network } from "../world/network.js";

export const WRITE_BYTES = 100;
export const WRITERS_MAX = 14;
/** It writes, streams and looks at its deadline this often. Unit: ms. */
const PULSE_MS = 50;
/** For how long both ends believe in a stream that has fallen silent. Unit: ms. */
const SILENT_MS = 10_000;
const PAST = Number.NEGATIVE_INFINITY;

/** Two logs that share a write share all before it. */
export interface Write {
  /** Its index in the log. */
  readonly number: number;
  readonly timeline: string;
  /** The index of its timeline's first write. */
  readonly begin: number;
  readonly atMs: number;
}

/**
 * `hung`: it does nothing until it is killed. `unreadable`: it works, but does not answer the agent. `paused`: it
 * applies nothing. `idle`: nobody writes. `lowered`: its settings let only the agent start it read-only. The rest
 * describe its stream; only a `broken` one is closed.
 */
export const AILMENTS = [
  "hung",
  "unreadable",
  "paused",
  "idle",
  "lowered",
  "slow",
  "stalled",
  "broken",
] as const;
/**
 * `full`: its disk takes no client's write. `cramped`: it is nearly full. `refusing`: somebody has made it read-only.
 * `recovering`: it neither writes nor answers, and the agent can tell.
 */
export const WRITE_AILMENTS = ["full", "cramped", "refusing", "recovering"] as const;
/** `reader`: a query holds up a standby's replay. `backlog`: it has done so for too long. `untidy`: it needs upkeep. */
export const CHORE_AILMENTS = ["reader", "backlog", "untidy"] as const;
/** `frozen`: like `hung`, but the kernel accepts connections for it, so its check passes. */
export type Ailment = (typeof AILMENTS | typeof WRITE_AILMENTS | typeof CHORE_AILMENTS)[number] | "frozen";

export interface DatabaseMachine {
  readonly agenda: Agenda;
  readonly network: Network;
  readonly clock: MachineClock;
  readonly dice: Dice;
  isAsleep(): boolean;
  /** The group's databases, including this one. */
  peers(): readonly Database[];
}

const FIRST: Write = { number: 0, timeline: "1", begin: 0, atMs: 0 };

function fingerprintOf({ number, atMs }: Write): string {
  return `${number} ${atMs}`;
}

export class Database {
  readonly site: SiteId;
  readonly machine: DatabaseMachine;
  readonly ailments = new Set<Ailment>();
  state: "primary" | "standby" | "stopped" = "standby";
  log: Write[] = [FIRST];
  upstream: SiteId | null = null;
  waitsFor: readonly SiteId[] = [];
  holdsCommits = false;
  awaitsStandby = false;
  acknowledgedAtMs = PAST;
  startsWritable = false;
  /** A rewind or a copy has begun and not ended. */
  isHalfBuilt = false;
  diverged: Diverged | undefined;
  /** When the promotion that is under way takes effect, whatever becomes of its job. */
  promotesAtMs: number | null = null;
  writers: number;
  /** For how long a write that it has reported may be only in memory; 0: it reports only what is on disk. Unit: ms. */
  bufferMs = 0;
  /** Counts its stops. */
  stops = 0;
  /** Counts the losses of its directory, and its setbacks. */
  wipes = 0;
  /** When it was last restored, or an impostor last confirmed in its name. */
  setbackAtMs = PAST;
  /** Since its restore, it has neither been promoted nor followed a primary. */
  isRestored = false;
  /** A copy of this standby confirms everything in its name. `unnoticed`: the primary takes it for this one. */
  impostor: "recognised" | "unnoticed" | null = null;
  onAcknowledged: (write: Write) => void = () => undefined;
  onDiscarded: (writes: readonly Write[]) => void = () => undefined;
  onDeadline: () => void = () => undefined;
  /** What the agent can find out about the stopped server. */
  #stop: Pick<DataFacts, "whyStopped" | "isStartRefused" | "hasCrashed" | "isRestarting"> = {};
  #untilUptimeMs = Number.POSITIVE_INFINITY;
  readonly #stopMs: number;
  #waiting: Write[] = [];
  #clientWrites = 0;
  /** By follower: the length of log that it has confirmed, and when. */
  readonly #confirmed = new Map<SiteId, { readonly length: number; readonly atMs: number }>();
  #receivedAtMs = PAST;

  constructor(site: SiteId, machine: DatabaseMachine) {
    this.site = site;
    this.machine = machine;
    this.#stopMs = machine.dice.pick([0, DATA_STOP_MS - 2 * PULSE_MS]);
    this.writers = machine.dice.pick([2, 4, WRITERS_MAX]);
    machine.agenda.in(machine.dice.between(1, PULSE_MS), () => this.#pulse());
  }

  /** As an operator has set it up, before any agent. */
  setUp(primary: string): void {
    this.startsWritable = primary === this.site;
    this.state = this.startsWritable ? "primary" : "standby";
    this.upstream = this.startsWritable ? null : (primary as SiteId);
  }

  get isWorking(): boolean {
    return this.state !== "stopped" && !this.isHung && !this.machine.isAsleep();
  }

  get isHung(): boolean {
    return this.ailments.has("hung") || this.ailments.has("frozen");
  }

  get isAnswering(): boolean {
    return this.isWorking && !this.ailments.has("unreadable") && !this.ailments.has("recovering");
  }

  get refusesWrites(): boolean {
    return this.ailments.has("full") || this.ailments.has("refusing") || this.ailments.has("recovering");
  }

  get mayAcknowledge(): boolean {
    return this.state === "primary" && !this.holdsCommits && this.isWorking && !this.#isOverdue;
  }

  /** For how long its oldest commit has waited for a standby. */
  get commitWaitMs(): number {
    const { nowMs } = this.machine.agenda;
    return nowMs - (this.#waiting[0]?.atMs ?? nowMs);
  }

  get following(): SiteId | null {
    return this.machine.agenda.nowMs - this.#receivedAtMs < SILENT_MS ? this.upstream : null;
  }

  /** The time until its deadline. */
  get leftMs(): number {
    return this.#untilUptimeMs - this.machine.clock.uptimeMs(this.machine.agenda.nowMs);
  }

  set leftMs(ms: number) {
    this.#untilUptimeMs = this.machine.clock.uptimeMs(this.machine.agenda.nowMs) + ms;
  }

  get #isOverdue(): boolean {
    return this.#untilUptimeMs !== PAST && this.leftMs <= -this.#stopMs;
  }

  has(write: Write | undefined): boolean {
    return write === undefined || this.log[write.number] === write;
  }

  peer(site: SiteId | null): Database | undefined {
    return this.machine.peers().find((one) => one.site === site);
  }

  reaches(other: Database): boolean {
    return other.isWorking && !this.machine.network.isBlocked(`site ${this.site}`, `site ${other.site}`);
  }

  /** Every site that commits wait for has stored that much of the log. */
  isStored(length: number): boolean {
    if (this.awaitsStandby) return false;
    return this.waitsFor.every(
      (site) => this.peer(site)?.impostor != null || (this.#confirmed.get(site)?.length ?? 0) >= length,
    );
  }

  read(): DataFacts {
    const { state, log, diverged, following } = this;
    const silent = { timeline: "", position: 0, ...(diverged && { diverged }), ...this.#writeFacts };
    if (log.length === 0) return { ...silent, role: "empty" };
    if (state === "stopped")
      return { ...silent, ...this.#stop, role: state, startsWritable: this.startsWritable };
    if (this.ailments.has("recovering")) return { ...silent, role: "unknown", isRecovering: true };
    if (!this.isAnswering)
      return { ...silent, role: "unknown", problem: "no answer", ...(this.isHung && { isSilent: true }) };
    const end = { timeline: log.at(-1)?.timeline ?? "", position: log.length * WRITE_BYTES };
    const facts = {
      ...silent,
      ...end,
      ...this.#choreFacts,
      role: state,
      history: this.history(),
    };
    const problem = this.ailments.has("paused") ? { problem: "its replay is paused" } : {};
    if (state === "standby") return { ...facts, ...problem, ...(following && { following }) };
    const followers = [...this.#confirmed]
      .filter(([, { atMs }]) => this.machine.agenda.nowMs - atMs < SILENT_MS)
      .map(([site, { length }]) => ({ site, position: length * WRITE_BYTES }));
    const copies = (how: Database["impostor"]): Follower[] =>
      this.#impersonated.flatMap(({ site, impostor }) =>
        impostor === how ? { site, position: end.position } : [],
      );
    const unnoticed = copies("unnoticed");
    return {
      ...facts,
      history: withFingerprint(facts.history, fingerprintOf(log.at(-1) ?? FIRST)),
      followers: [
        ...followers.filter(({ site }) => !unnoticed.some((one) => one.site === site)),
        ...unnoticed,
      ],
      impostors: copies("recognised").map((one) => ({ ...one, address: `copy-of-${one.site}` })),
      activity: `${this.#clientWrites}`,
      waitsFor: this.waitsFor,
      holdsCommits: this.holdsCommits,
      awaitsStandby: this.awaitsStandby,
    };
  }

  get #writeFacts(): Pick<DataFacts, "writeFailure" | "disk"> {
    const { ailments } = this;
    if (ailments.has("full")) {
      const why = "its disk is full";
      return { writeFailure: { why, isStorage: true }, disk: { why, hasFailed: true } };
    }
    // An agent that is refused cannot see that the server is read-only.
    const isRefusing = ailments.has("refusing") && !ailments.has("unreadable");
    const cause = this.isHung ? "hung" : isRefusing && "refusing";
    return {
      ...(cause && this.state === "primary" && { writeFailure: { why: `it is ${cause}`, isStorage: false } }),
      ...(ailments.has("cramped") && { disk: { why: "its disk is nearly full", hasFailed: false } }),
    };
  }

  get #choreFacts(): Pick<DataFacts, "blockingReader" | "applyMs" | "needsUpkeep"> {
    return {
      ...(this.isBlocked && {
        blockingReader: "a report",
        applyMs: this.ailments.has("backlog") ? 60_000 : 0,
      }),
      ...(this.ailments.has("untidy") && { needsUpkeep: true }),
    };
  }

  get isBlocked(): boolean {
    return this.state === "standby" && (this.ailments.has("reader") || this.ailments.has("backlog"));
  }

  endReaders(): void {
    this.ailments.delete("reader");
    this.ailments.delete("backlog");
  }

  get #impersonated(): readonly Database[] {
    return this.machine.peers().filter((one) => one !== this && one.impostor !== null);
  }

  history(): DataHistory {
    const durable = this.bufferMs > 0 && { durable: newestOf({ branches: this.branches(this.#lastOnDisk) }) };
    return { branches: this.branches(), ...durable };
  }

  get #lastOnDisk(): Write | undefined {
    const beforeMs = this.machine.agenda.nowMs - this.bufferMs;
    return this.log.findLast(({ number, atMs }) => number === 0 || atMs <= beforeMs);
  }

  /** A power cut takes what the primary has only in memory. */
  loseBuffer(): void {
    const length = (this.#lastOnDisk?.number ?? -1) + 1;
    if (this.state !== "primary" || length === this.log.length) return;
    this.log = this.log.slice(0, length);
    this.setBack();
    this.isRestored = true;
  }

  branches(end = this.log.at(-1)): Branch[] {
    const branches: Branch[] = [];
    for (let last = end; last && branches.length < BRANCHES_MAX; last = this.log[last.begin - 1])
      branches.unshift({ id: last.timeline, length: (last.number + 1 - last.begin) * WRITE_BYTES });
    return branches;
  }

  /** Whether it has another write in the place of that branch's fingerprint. */
  hasRewritten({ id, fingerprint = "" }: Branch): boolean {
    const write = this.log[Number.parseInt(fingerprint, 10)];
    return write?.timeline === id && fingerprintOf(write) !== fingerprint;
  }

  /** Adds to the log without any client. */
  checkpoint(): void {
    this.#append(this.log.at(-1)?.timeline ?? "");
  }

  /** It may now lack writes that the log vouches for. */
  setBack(): void {
    this.wipes++;
    this.setbackAtMs = this.machine.agenda.nowMs;
  }

  start(by: "operator" | "agent" = "operator"): void {
    if (this.state !== "stopped" || this.log.length === 0 || this.isHalfBuilt) return;
    if (by === "operator" && this.ailments.has("lowered") && !this.startsWritable)
      this.#stop = { whyStopped: "a setting is too low", isStartRefused: true };
    else this.state = this.startsWritable ? "primary" : "standby";
  }

  /** `isRestarted`: its unit will start it again. */
  crash(isRestarted = false): void {
    const hasCrashed = this.state !== "stopped" && !isRestarted;
    this.kill();
    this.#stop = { whyStopped: "it has crashed", ...(hasCrashed && { hasCrashed }) };
  }

  /** The first half of `systemctl restart`; `start` is the second. */
  beginRestart(): void {
    this.kill();
    this.#stop = { isRestarting: true };
  }

  kill(): void {
    // A spare has no streams to end.
    if (!this.machine.peers().includes(this)) return;
    for (const peer of this.machine.peers())
      if (peer === this || (peer.upstream === this.site && this.reaches(peer))) peer.#disconnect();
    this.state = "stopped";
    this.#stop = {};
    this.stops++;
    this.promotesAtMs = null;
    this.ailments.delete("hung");
    this.ailments.delete("frozen");
    this.#waiting = [];
    this.#confirmed.clear();
  }

  /** Sends the rest of the log to the standbys that can take it, and stops. */
  shutDown(): void {
    for (const peer of this.machine.peers()) {
      const isQuick = !peer.ailments.has("slow") && !peer.ailments.has("stalled");
      if (isQuick && this.isWorking && this.reaches(peer) && peer.#canFollow(this)) peer.log = [...this.log];
    }
    this.kill();
  }

  /** Its directory is lost. */
  wipe(): void {
    this.kill();
    this.empty();
  }

  /** As on a new machine. */
  empty(): void {
    this.state = "stopped";
    this.wipes++;
    this.log = [];
    this.isHalfBuilt = false;
    this.diverged = undefined;
  }

  /** As on a clone of the other's machine, at its first boot. */
  copyFrom(original: Database): void {
    const { log, upstream, startsWritable, isHalfBuilt, diverged, waitsFor, holdsCommits } = original;
    Object.assign(this, {
      log: [...log],
      upstream,
      startsWritable,
      isHalfBuilt,
      diverged,
      waitsFor,
      holdsCommits,
    });
    this.state = "stopped";
    if (original.leftMs < Number.POSITIVE_INFINITY) this.#untilUptimeMs = PAST;
  }

  #pulse(): void {
    const { agenda, isAsleep } = this.machine;
    agenda.in(PULSE_MS, () => this.#pulse());
    if (isAsleep()) return;
    if (this.#isOverdue) {
      this.#untilUptimeMs = PAST;
      this.onDeadline();
      this.kill();
    }
    if (!this.isWorking) return;
    if (this.promotesAtMs !== null && this.promotesAtMs <= agenda.nowMs) this.#promote();
    if (this.state === "standby") return this.#stream();
    if (this.#waiting.length < this.writers && !this.ailments.has("idle") && !this.refusesWrites) {
      this.#waiting.push(this.#append(this.log.at(-1)?.timeline ?? ""));
      this.#clientWrites++;
    }
    this.#acknowledge();
  }

  #promote(): void {
    this.#disconnect();
    this.state = "primary";
    this.promotesAtMs = null;
    this.upstream = null;
    this.isRestored = false;
    this.diverged = undefined;
    this.#append(`${this.site}${this.machine.agenda.nowMs}`);
  }

  #append(timeline: string): Write {
    const [last, number] = [this.log.at(-1), this.log.length];
    const begin = last?.timeline === timeline ? last.begin : number;
    const write = { number, timeline, begin, atMs: this.machine.agenda.nowMs };
    this.log.push(write);
    return write;
  }

  #acknowledge(): void {
    if (!this.mayAcknowledge) return;
    const stored = this.#waiting.filter(({ number }) => this.isStored(number + 1));
    for (const write of this.#waiting.splice(0, stored.length)) {
      for (const peer of this.#impersonated) peer.setBack();
      this.acknowledgedAtMs = this.machine.agenda.nowMs;
      this.onAcknowledged(write);
    }
  }

  #canFollow(from: Database): boolean {
    const isSet = this.state === "standby" && this.upstream === from.site;
    return isSet && !this.ailments.has("broken") && from.has(this.log.at(-1));
  }

  #disconnect(): void {
    const from = this.peer(this.upstream);
    this.#receivedAtMs = PAST;
    if (from !== undefined && this.reaches(from)) from.#confirmed.delete(this.site);
  }

  /** One round trip. A standby also streams from another standby. */
  #stream(): void {
    const { agenda, network, dice } = this.machine;
    const from = this.peer(this.upstream);
    if (from?.isWorking !== true || this.ailments.has("stalled")) return;
    // The end of a fault may have started the database of a machine that has since been scrapped.
    if (!this.machine.peers().includes(this)) return;
    if (!this.#canFollow(from)) return this.#disconnect();
    const most = this.ailments.has("slow") ? Number(dice.chance(0.3)) : 12;
    const length = Math.min(from.log.length, this.log.length + most);
    const stops = this.stops + from.stops;
    const send = (sender: Database, receiver: Database, arrive: () => void): void => {
      const ms = network.travelMs(`site ${sender.site}`, `site ${receiver.site}`);
      if (ms === null) return;
      agenda.in(ms, () => {
        if (stops === this.stops + from.stops && receiver.isWorking && this.#canFollow(from)) arrive();
      });
    };
    send(from, this, () => {
      this.log.push(...from.log.slice(this.log.length, length));
      this.#receivedAtMs = agenda.nowMs;
      this.isRestored &&= from.state !== "primary";
      send(this, from, () => {
        const known = from.#confirmed.get(this.site)?.length ?? 0;
        from.#confirmed.set(this.site, { length: Math.max(known, length), atMs: agenda.nowMs });
        from.#acknowledge();
      });
    });
  }
}
