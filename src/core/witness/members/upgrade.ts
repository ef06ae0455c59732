/**
 * Which log version each member can read, and the leader's part in an upgrade (model/log/log-version.ts).
 *
 * Each message states what its sender can read. The leader raises the log version when every member was heard from
 * recently and can read the next one: this includes learners, and a member that is down blocks the upgrade, because it
 * may come back with its former release. This is kept in memory only: a new leader hears from everyone within a moment.
 *
 * Witnesses older than the previous release are refused, so raising a log to that release's version waits for nobody.
 */
import { type NodeId, nodeId, type WitnessId } from "../../base/ids.js";
import { type Refusal, refuse } from "../../model/admin.js";
import type { Command } from "../../model/log/command.js";
import { logVersionOf, PREVIOUS_RELEASE } from "../../model/log/log-version.js";
import type { Member } from "../../model/members.js";
import type { WitnessContext } from "../witness-context.js";

/** Minimum interval between telling a witness why its messages are refused. */
export const REFUSAL_REPEAT_MS = 2_000;

interface Heard {
  readonly disk: string;
  readonly logVersion: number;
  readonly atMonoMs: number;
}

type Reader = Pick<Member, "witness" | "node" | "disk">;

export class Upgrade {
  readonly #context: WitnessContext;
  readonly #heard = new Map<WitnessId, Heard>();
  /** The witnesses whose last message was refused for its release, and when they were told so. */
  readonly #toldAtMonoMs = new Map<WitnessId, number>();

  constructor(context: WitnessContext) {
    this.#context = context;
  }

  /** A message came from a witness on that disk, which can read up to `logVersion`. */
  onHeard(witness: WitnessId, disk: string, logVersion: number): void {
    const { monoMs } = this.#context;
    const before = this.#heard.get(witness);
    // Of two messages close in time the older release wins: a late message may predate a downgrade.
    if (before?.disk === disk && logVersion > before.logVersion && this.#isRecent(before)) return;
    this.#heard.set(witness, { disk, logVersion, atMonoMs: monoMs });
  }

  /** Proposes, on the leader, the log version of the previous release. */
  raiseOutdatedLog(): void {
    if (!this.#context.isProposed("upgrade")) this.#propose(this.#context.release.oldestLogVersion);
  }

  /** Proposes, on the leader, the highest log version that every member can read. */
  update(): void {
    const { state, release } = this.#context;
    const before = logVersionOf(state);
    if (before >= release.logVersion || this.#context.isProposed("upgrade")) return;
    const readers = this.#readers();
    const version = Math.min(...readers.map((reader) => this.#versionOf(reader) ?? 0));
    if (readers.length === 0 || version <= before) return;
    // A member that is being added is not among the readers yet, and would be sent an entry that it may not know.
    if (this.#context.raft.changeRunning) return;
    this.#propose(version);
  }

  #propose(version: number): void {
    const nodes = this.#readers().map(({ node }) => node);
    this.#context.propose("upgrade", { kind: "upgrade", version, nodes });
  }

  /** Whether and why that member is blocking the upgrade to this leader's log version. */
  holdOf(node: NodeId): "older_release" | "not_heard" | null {
    const { state, release } = this.#context;
    const reader = this.#readers().find((each) => each.node === node);
    if (reader === undefined || logVersionOf(state) >= release.logVersion) return null;
    const version = this.#versionOf(reader);
    if (version === null) return "not_heard";
    return version < release.logVersion ? "older_release" : null;
  }

  /** The refusal of a command that not every member could read; null: all can. */
  refusalOf(command: Command): Refusal | null {
    if (this.#context.isReadable(command)) return null;
    const why = this.waitsFor(command) ?? "the last one was upgraded a moment ago: try again";
    return refuse(
      "older_release",
      `every member has to run the new release first (${why}); nothing was done`,
    );
  }

  /** The members that have to be upgraded before the command can be written, and how; null: none. */
  waitsFor(command: Command): string | null {
    if (this.#context.isReadable(command)) return null;
    const needed = this.#context.release.versionOf(command);
    const names = (isMeant: (version: number | null) => boolean): string =>
      this.#readers()
        .flatMap((reader) => (isMeant(this.#versionOf(reader)) ? [reader.witness] : []))
        .join(", ");
    const older = names((version) => version !== null && version < needed);
    const silent = names((version) => version === null);
    const reasons = [
      ...(older === "" ? [] : [`an older release runs at ${older}: upgrade it there`]),
      ...(silent === "" ? [] : [`nothing heard from ${silent}: start it with the new release, or remove it`]),
    ];
    return reasons.length === 0 ? null : reasons.join("; ");
  }

  /** Refuses a witness whose release is too old, and tells it why. Returns the reason; null: it is not refused. */
  refuse(witness: WitnessId, logVersion: number): string | null {
    const { monoMs } = this.#context;
    const message = this.#whyTooOld(witness, logVersion);
    const toldAtMonoMs = this.#toldAtMonoMs.get(witness);
    if (message === null) this.#toldAtMonoMs.delete(witness);
    else if (toldAtMonoMs === undefined || monoMs - toldAtMonoMs >= REFUSAL_REPEAT_MS) {
      this.#toldAtMonoMs.set(witness, monoMs);
      // An older release displays the message only if it knows the code.
      this.#context.send(witness, { kind: "refused", code: "no_member", message });
      if (toldAtMonoMs === undefined) this.#context.warn("older_release", message);
    }
    return message;
  }

  isRefused(node: NodeId): boolean {
    return this.#readers().some((reader) => reader.node === node && this.#toldAtMonoMs.has(reader.witness));
  }

  #whyTooOld(witness: WitnessId, logVersion: number): string | null {
    const needed = logVersionOf(this.#context.state);
    if (logVersion < this.#context.release.oldestLogVersion)
      return `${witness} runs a release older than ${PREVIOUS_RELEASE.version}, which cannot run beside this one: upgrade it; its data directory can stay`;
    return logVersion < needed
      ? `${witness} runs an older release, which cannot read the log any more (log version ${needed}; it reads up to ${logVersion}): install the release of the other witnesses there; its data directory can stay`
      : null;
  }

  /**
   * The members or, before the first configuration, the founders, since that configuration may itself need an upgrade.
   */
  #readers(): readonly Reader[] {
    const { state, raft } = this.#context;
    const { bootstrap, founders } = raft.adopted;
    return state.members.length > 0
      ? state.members
      : bootstrap.map((witness, at) => ({ witness, node: nodeId(at + 1), disk: founders?.[at] ?? null }));
  }

  /** The newest log version that the member can read; null: no recent message from it, or none from its own disk. */
  #versionOf({ witness, node, disk }: Reader): number | null {
    if (node === this.#context.raft.adopted.node) return this.#context.release.logVersion;
    const heard = this.#heard.get(witness);
    if (heard !== undefined && heard.disk === disk && this.#isRecent(heard)) return heard.logVersion;
    return this.#waitsToBegin() ? (heard?.logVersion ?? this.#context.release.logVersion) : null;
  }

  /**
   * The first configuration needs a newer log version. A founder that was lost meanwhile must not hold that up: before
   * there is a configuration, no member can be replaced or removed.
   */
  #waitsToBegin(): boolean {
    const { state, options } = this.#context;
    const { config, configHash: hash } = options;
    return state.config === null && !this.#context.isReadable({ kind: "configure", config, hash });
  }

  #isRecent({ atMonoMs }: Heard): boolean {
    return this.#context.monoMs - atMonoMs <= this.#context.timings.viewTimeoutMs;
  }
}
