/** One member of a Patroni cluster. Each site has its own, and all but the primary site's are standby clusters. */
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts } from "../../../core/model/database/data.js";
import type { Branch, DataHistory } from "../../../core/model/database/history.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { withDeadline } from "../../../io/deadline.js";
import { oneLine } from "../../../io/log/printable.js";
import type { Change, Database, DatabasePlace, LeaveNotes } from "../contract.js";
import { Driver, type Report, silent } from "../driver.js";
import { DatabaseError } from "../error.js";
import { configFaults } from "../postgresql/config-errors.js";
import { writablePaths } from "../postgresql/driver.js";
import { inspect } from "../postgresql/history.js";
import { abandonedSlots, describeSlots } from "../postgresql/leave.js";
import { verify, WRITE } from "../postgresql/primary.js";
import { stopCommand } from "../postgresql/processes.js";
import { ProfileUpkeep } from "../postgresql/profile.js";
import { pathsForCopy } from "../postgresql/proof.js";
import { Reader } from "../postgresql/reading.js";
import { unblock } from "../postgresql/replay.js";
import { SlotUpkeep } from "../postgresql/slot-upkeep.js";
import { Streams } from "../postgresql/streams.js";
import { directories } from "../postgresql/writes.js";
import { check, whyUnusable } from "./check.js";
import { PAUSED, promotesAlone } from "./cluster.js";
import { findScript } from "./daemon.js";
import { type PatroniConfig, readPatroniFile } from "./file.js";
import { Member } from "./member.js";
import { drain, promote, release, setHold, stop } from "./primary.js";
import { Reconnects } from "./reconnects.js";
import { rejoin } from "./rejoin.js";
import { RewindUpkeep, restoration } from "./rewinds.js";
import { Survey } from "./survey.js";

/** Time for Patroni to point a spare at its leader, and for the spare to connect. */
const STREAM_MS = 15_000;

export class Patroni extends Driver implements Database {
  readonly whyAsynchronous = "Patroni chooses synchronous standbys only among its own members";
  readonly stopCommand: readonly string[];
  readonly #config: PatroniConfig;
  readonly #member: Member;
  readonly #streams: Streams;
  readonly #reader: Reader;
  readonly #profile: ProfileUpkeep;
  readonly #slots: SlotUpkeep;
  readonly #survey: Survey;
  readonly #reconnects: Reconnects;
  readonly #rewinds: RewindUpkeep;
  #isFirstReading = true;
  /** The site whose log a rejoin has compared with ours. Patroni's own test can miss a difference. */
  #joined: SiteId | undefined;
  /** When this member last rejoined, led its standby cluster, or streamed from the leader. */
  #attachedAtMs = 0;

  constructor(config: PatroniConfig, place: DatabasePlace) {
    super("PostgreSQL", place);
    this.stopCommand = stopCommand(config.data, `kill $(${findScript(config.config)}) 2>/dev/null; end`);
    this.#config = config;
    this.#member = new Member(config, readPatroniFile(config) ?? {}, place);
    this.#streams = new Streams(this.#member);
    this.#reader = new Reader(this.#member, this.#streams);
    this.#slots = new SlotUpkeep(this.#member, this.#reader.session);
    this.#profile = new ProfileUpkeep(this.#member);
    this.#survey = new Survey(this.#member);
    this.#reconnects = new Reconnects(this.#member);
    this.#rewinds = new RewindUpkeep(this.#member.cluster);
  }

  get writablePaths(): readonly string[] {
    return writablePaths(this.#config.data);
  }

  protected async readServer(isJobRunning: boolean): Promise<DataFacts> {
    const survey = this.#survey;
    const asked = Promise.all([survey.view.refresh(1000), survey.askPeers(400)]);
    const [{ following, startsWritable: _, ...read }] = await Promise.all([
      this.#reader
        .read(isJobRunning)
        .then((facts) => this.#profile.onRead(this.#slots.onRead(facts)))
        .catch((error: Error) => silent("unknown", oneLine(error.message, 300))),
      this.#isFirstReading && withDeadline(asked, 500, null),
    ]);
    this.#isFirstReading = false;
    const answer = survey.view.value;
    const view = answer instanceof Error ? null : answer;
    const facts = view === null ? read : await this.#rewinds.onRead(read);
    if (facts.role === "primary" || following !== undefined) this.#reconnects.onRead(false);
    else if (facts.role === "standby")
      this.#reconnects.onRead(view === null ? "unknown" : view.isStandby && view.lock === "ours");
    if (facts.role === "primary") return { ...facts, member: "leader" };
    const problem = answer instanceof Error ? answer.message : view?.isPaused && PAUSED;
    const reported = { ...(problem && { problem }), ...facts };
    if (view?.isStandby && !survey.hasWritablePeer) {
      if (view.lock === "ours" || (await this.#isStreaming(facts))) this.#attachedAtMs = performance.now();
      // Patroni does not rewind a spare that has diverged, so that spare needs another rejoin.
      if (performance.now() - this.#attachedAtMs > STREAM_MS) this.#joined = undefined;
      if (view.lock === "ours") return { ...reported, member: "leader", ...(following && { following }) };
      // A spare gets no rejoin, so a member that needs one is reported as leaderless.
      if (this.#joined === undefined) return { ...reported, member: "leaderless" };
      return { ...reported, member: "spare", ...(facts.role === "standby" && { following: this.#joined }) };
    }
    this.#joined = undefined;
    const [loaded, hasLed] = await Promise.all([this.#member.cluster.loaded(), this.#member.hasLed()]);
    return {
      ...reported,
      member: survey.hasWritablePeer
        ? "spare"
        : hasLed || this.#member.peers.length === 0
          ? "leader"
          : "leaderless",
      startsWritable: facts.role !== "empty" && promotesAlone(loaded),
    };
  }

  async #isStreaming({ role }: DataFacts): Promise<boolean> {
    const streams = "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')";
    return role === "standby" && this.#reader.session.holds(streams).catch(() => false);
  }

  protected override async upkeep(signal: AbortSignal): Promise<string> {
    const lines = await this.#slots.run(signal);
    await this.#profile.run();
    lines.push(...(await this.#rewinds.run(signal)));
    return lines.join("; ") || "nothing was due";
  }

  whyNoWrites(hasDiskFailed: boolean): Promise<string | null> {
    return this.#reader.writes.writeFailure(hasDiskFailed);
  }

  pathsForCopy(): Promise<readonly string[]> {
    return pathsForCopy(this.#member);
  }

  directories(): Promise<readonly string[]> {
    return directories(this.#member);
  }

  protected inspect(signal: AbortSignal, expected: readonly Branch[]): Promise<DataHistory> {
    return inspect(this.#member, expected, signal);
  }

  protected override unblock(signal: AbortSignal): Promise<string> {
    return unblock(this.#member.sql, signal);
  }

  protected staysReadOnly(): Promise<boolean> {
    return this.#member.staysReadOnly();
  }

  protected carryOut(job: Change, signal: AbortSignal, report: Report): Promise<string> {
    const change = (): Promise<string> => this.#change(job, signal, report);
    return job.kind === "stop" ? change() : this.#reconnects.whileUnchanged(change);
  }

  async #change(job: Change, signal: AbortSignal, report: Report): Promise<string> {
    const [member, survey] = [this.#member, this.#survey];
    const why = job.kind === "stop" ? null : await whyUnusable(member, this.#config);
    if (why !== null) throw new DatabaseError(why, "database_setup", false);
    switch (job.kind) {
      case "promote":
        return promote(member, survey, job, signal);
      case "sync":
        await setHold(member, false, signal);
        // This write returns once the checkpointer has released the commits.
        await member.sql.runSlow(WRITE, signal);
        return "commits wait for no other site";
      case "verify":
        return verify(member, signal);
      case "drain":
        return drain(member, this.#streams, job.to, signal);
      case "stop":
        return stop(member, job.graceMs, signal);
      case "start":
        return member.startReadOnly(signal).then(() => "PostgreSQL is running");
      case "rejoin": {
        const message = await rejoin(member, survey, job, signal, report);
        await survey.view.refresh();
        this.#joined = job.from;
        this.#attachedAtMs = performance.now();
        return message;
      }
      case "release":
        return release(member, signal);
    }
  }

  async check(): Promise<readonly HostFault[]> {
    const faults = await check(this.#member, this.#config, this.#reader.session);
    return [...(await configFaults(this.#member, this.#reader.session)), ...faults, ...this.#profile.faults];
  }

  describeLeave(_isPrimary: boolean, signal: AbortSignal): Promise<LeaveNotes> {
    return describeSlots(this.#member, signal);
  }

  async leave(_isPrimary: boolean, signal: AbortSignal): Promise<void> {
    const { cluster } = this.#member;
    // A standby that follows nobody gets no `release`. Without its DCS, it can still leave if nothing is suspended.
    const rewinds = restoration(await cluster.dynamic(signal).catch(() => cluster.loaded()));
    if (rewinds !== null) await cluster.patch(rewinds, signal);
    if ((await this.#member.role(signal)) !== "primary") return;
    // Patroni drops a slot that its configuration no longer names, and would create any other again.
    const slots = (await abandonedSlots(this.#member, signal)).map((name) => [name, null]);
    if (slots.length > 0) await cluster.patch({ slots: Object.fromEntries(slots) }, signal);
  }

  async close(): Promise<void> {
    this.#reader.session.end();
    this.#member.sql.end();
    this.#survey.close();
    await this.#reconnects.close();
  }
}
