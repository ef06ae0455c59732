/**
 * Which log version each member can read, and the leader's part in an upgrade (model/log/log-version.ts).
 *
 * Each message states what its sender can read. The leader raises the log version when every member was heard from
 * recently and can read the next one: this includes learners, and a member that is down blocks the upgrade, because it
 * may come back with its former release. This is kept in memory only: a new leader hears from everyone within a moment.
 */
import { type NodeId, nodeId, type WitnessId } from "../../base/ids.js";
import { type Refusal, refuse } from "../../model/admin.js";
import type { Command } from "../../model/log/command.js";
import { logVersionOf } from "../../model/log/log-version.js";
import type { Member } from "../../model/members.js";
import type { WitnessContext } from "../witness-context.js";

interface Heard {
  readonly disk: string;
  readonly logVersion: number;
  readonly atMonoMs: number;
}

type Reader = Pick<Member, "witness" | "node" | "disk">;

export class Upgrade {
  readonly #context: WitnessContext;
  readonly #heard = new Map<WitnessId, Heard>();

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
    this.#context.propose("upgrade", { kind: "upgrade", version, nodes: readers.map(({ node }) => node) });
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

  /** The members that are known not to read that log version. Any witness can tell. */
  olderThan(version: number): readonly WitnessId[] {
    return this.#readers().flatMap((reader) =>
      (this.#versionOf(reader) ?? version) < version ? [reader.witness] : [],
    );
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

  /** The refusal of a witness that cannot read the log any more; null: it can. */
  refusalOfPeer(witness: WitnessId, logVersion: number): string | null {
    const needed = logVersionOf(this.#context.state);
    return logVersion >= needed
      ? null
      : `${witness} runs an older release, which cannot read the log any more (log version ${needed}; it reads up to ${logVersion}): install the release of the other witnesses there; its data directory can stay`;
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
