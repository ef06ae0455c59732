/**
 * Says whether clients are served, from the witnesses' opinions of a group's `client` check. A primary database
 * that takes no writes overrules them, because a check may only connect.
 *
 * With a leader, it takes a majority of all witnesses to begin or end "not served", and the leader writes both to the
 * log. Without one, a witness cannot tell a lost site from a broken link. It then speaks only for itself, and only if
 * nothing points to a fault of its own.
 */
import type { WitnessId } from "../../base/ids.js";
import { memoize } from "../../base/memoize.js";
import type { ClientWatch, DataWatch, Detector } from "../../health/health.js";
import {
  type ClientStatus,
  clientKey,
  type ExpectedFailure,
  failureText,
  unwritableText,
  WRITES_CHECK,
} from "../../model/clients.js";
import { majority, probeText } from "../../model/config.js";
import type { LiveStatus } from "../../model/failsafe-status.js";
import { lookup } from "../../model/group.js";
import type { State } from "../../model/state.js";
import type { ClientProbes } from "../views/client-probes.js";
import type { HeldRestarts } from "../views/held-restarts.js";
import type { Views } from "../views/views.js";
import type { WitnessContext } from "../witness-context.js";
import { WriteOutages } from "./write-outages.js";

/** Longer than an election takes. Unit: ms. */
const ALONE_MS = 10_000;
const COUNT_EVERY_MS = 500;
/** A lost site may take a thousand groups with it, and their failovers need the log first. */
const NOTES_AT_ONCE = 50;

const EXPECTED: Readonly<Record<ExpectedFailure, string>> = {
  move: "a planned move is running",
  ttl: "caches may still hold the old address",
  start: "the group is starting",
};

const unservedAmong = memoize((groups: State["groups"]): readonly string[] =>
  Object.values(groups).flatMap(({ id, notServed }) => (notServed === undefined ? [] : [id])),
);

interface Votes {
  readonly up: WitnessId[];
  readonly down: WitnessId[];
  /** One answer that passed, and one that failed. */
  readonly texts: { up: string; down: string };
}

export class ClientStatuses {
  readonly #context: WitnessContext;
  readonly #probes: ClientProbes;
  readonly #views: Pick<Views, "observationOf">;
  readonly #detector: Pick<Detector, "ownProbes" | "reaches">;
  readonly #writeOutages: WriteOutages;
  readonly #restarts: HeldRestarts;
  /** The checks that failed here while the cluster saw them pass, and have not passed since. */
  readonly #outvoted = new WeakSet<ClientWatch>();
  #silentMs = 0;
  #countedAtMonoMs = Number.NEGATIVE_INFINITY;
  #notedAtMonoMs = Number.NEGATIVE_INFINITY;

  constructor(
    context: WitnessContext,
    probes: ClientProbes,
    views: Pick<Views, "observationOf">,
    detector: Pick<Detector, "ownProbes" | "reaches">,
    data: DataWatch,
    restarts: HeldRestarts,
  ) {
    this.#context = context;
    this.#probes = probes;
    this.#views = views;
    this.#restarts = restarts;
    this.#detector = detector;
    this.#writeOutages = new WriteOutages(context, data);
  }

  /** `silentMs`: how long this witness has listened without hearing a leader. */
  onTick(silentMs: number): void {
    const { state, monoMs } = this.#context;
    this.#silentMs = silentMs;
    if (monoMs - this.#countedAtMonoMs < COUNT_EVERY_MS) return;
    this.#countedAtMonoMs = monoMs;
    this.#writeOutages.update(this.#hasLeader);
    for (const [id, { watch }] of this.#probes.all) {
      if (watch.opinion === "up") this.#outvoted.delete(watch);
      if (lookup(state.groups, id)?.notServed !== undefined) continue;
      if (watch.opinion === "down" && this.#hasLeader && this.#votesOn(id).up.length > 0)
        this.#outvoted.add(watch);
    }
  }

  /** On the leader: writes what a majority has come to see. */
  propose(): void {
    const context = this.#context;
    const { state, monoMs } = context;
    if (state.config === null || monoMs - this.#notedAtMonoMs < COUNT_EVERY_MS) return;
    this.#notedAtMonoMs = monoMs;
    this.#proposeWriteOutages();
    let left = NOTES_AT_ONCE;
    for (const group of new Set([...this.#probes.all.keys(), ...unservedAmong(state.groups)])) {
      if (this.#writeOutages.all.has(group) && lookup(state.groups, group)?.notServed !== undefined) continue;
      const { watch, group: config } = this.#probes.all.get(group) ?? {};
      const change = lookup(state.groups, group)?.notServed === undefined ? "down" : "up";
      const { [change]: witnesses, texts } = this.#votesOn(group);
      const key = `clients ${group}`;
      if ((watch !== undefined && witnesses.length < majority(state.config)) || context.isProposed(key))
        continue;
      if (change === "down" && config !== undefined && this.#restarts.isRestarting(config)) continue;
      const forMs = watch?.opinion === change ? Math.round(monoMs - watch.sinceMs) : 0;
      context.propose(key, {
        kind: "clients",
        group,
        isServed: change === "up",
        witnesses,
        text: texts[change],
        forMs,
      });
      if (--left === 0) return;
    }
  }

  #proposeWriteOutages(): void {
    const context = this.#context;
    this.#writeOutages.update(true);
    for (const [group, { database, text, sinceMonoMs }] of this.#writeOutages.all) {
      const key = `clients ${group}`;
      if (lookup(context.state.groups, group)?.notServed !== undefined || context.isProposed(key)) continue;
      const forMs = Math.round(context.monoMs - sinceMonoMs);
      context.propose(key, { kind: "clients", group, isServed: false, witnesses: [], text, forMs, database });
    }
  }

  /** The groups that have a status. */
  get #watched(): ReadonlySet<string> {
    return new Set([...this.#probes.all.keys(), ...this.#writeOutages.all.keys()]);
  }

  /** What the groups' reports gain. */
  live(): NonNullable<LiveStatus["live"]> {
    const { state, role } = this.#context;
    const isOld = role.leader === null || !this.#hasLeader;
    const watched = this.#watched;
    const groups = state.config?.groups.filter(({ id }) => isOld || watched.has(id)) ?? [];
    return Object.fromEntries(
      groups.map((group) => {
        const clients = this.of(group.id);
        return [
          group.id,
          {
            ...(clients && { clients }),
            ...(isOld && { ownProbes: this.#detector.ownProbes(state, group) }),
          },
        ];
      }),
    );
  }

  /** The groups that this witness has to report itself, because there is no log to do it. */
  unservedHere(): readonly string[] {
    if (this.#silentMs < ALONE_MS) return [];
    return [...this.#watched].filter((id) => this.of(id)?.state === "not_served");
  }

  /** Undefined: the group has no client check, and no database that is known to take no writes. */
  of(id: string): ClientStatus | undefined {
    const checked = this.#byCheck(id);
    const outage = this.#writeOutages.all.get(id);
    if (outage === undefined) return checked;
    const { passing = [], failing = [], measured } = checked ?? {};
    const isSourceless = lookup(this.#context.state.groups, id)?.source === undefined;
    return {
      state: "not_served",
      forMs: Math.round(this.#context.monoMs - outage.sinceMonoMs),
      check: WRITES_CHECK,
      message: unwritableText(isSourceless ? null : outage.database, outage.text),
      passing,
      failing,
      isLocal: this.#silentMs >= ALONE_MS,
      ...(measured && { measured }),
    };
  }

  #byCheck(id: string): ClientStatus | undefined {
    const probed = this.#probes.all.get(id);
    if (probed === undefined) return undefined;
    const { watch } = probed;
    const { self, state, moment } = this.#context;
    const { up: passing, down: failing, texts } = this.#votesOn(id);
    const measured = watch.measurement(moment.nowMs - moment.monoMs);
    const isLocal = this.#silentMs >= ALONE_MS;
    const facts = { check: probeText(watch.check), passing, failing, isLocal, ...(measured && { measured }) };
    const ownMs = Math.round(moment.monoMs - watch.sinceMs);
    const noted = lookup(state.groups, id)?.notServed;
    if (
      noted !== undefined &&
      !isLocal &&
      (noted.database === undefined || failing.length > passing.length)
    ) {
      const still = [...new Set([...noted.witnesses, ...failing])].filter((one) => !passing.includes(one));
      const message = failureText(still.length === 0 ? noted.witnesses : still, texts.down || noted.text);
      // A leader that started during the outage did not see it begin.
      const seenMs = watch.opinion === "down" && !this.#outvoted.has(watch) ? ownMs : 0;
      return {
        ...facts,
        state: "not_served",
        failing: still,
        forMs: Math.max(seenMs, moment.nowMs - noted.sinceMs),
        message,
      };
    }
    if (passing.length > 0 && passing.length >= failing.length) {
      const but = failing.length === 0 ? "" : `, but fails at ${failing.join(", ")} (${texts.down})`;
      const message = `the client check passes at ${passing.join(", ")} (${texts.up})${but}`;
      return { ...facts, state: "served", forMs: watch.opinion === "up" ? ownMs : null, message };
    }
    const unknown = { ...facts, state: "unknown", forMs: null } as const;
    if (failing.length === 0) {
      const expected = this.#probes.awaitsNames(probed) ? "start" : watch.expected;
      const message = `the client check does not pass at ${self} (${watch.text})`;
      return expected === null
        ? { ...unknown, message }
        : { ...unknown, expected, message: `${message}, but ${EXPECTED[expected]}` };
    }
    const failure = failureText(failing, texts.down);
    if (!isLocal && this.#restarts.isRestarting(probed.group))
      return { ...unknown, message: `${failure}, but its database was stopped under a hold` };
    if (!isLocal || passing.length > 0 || watch.opinion !== "down")
      return { ...unknown, message: `${failure}, but no majority has confirmed that` };
    if (noted === undefined && this.#outvoted.has(watch))
      return { ...unknown, message: `${failure}, as it did while other witnesses saw it pass` };
    if (!this.#detector.reaches(probed.group))
      return {
        ...unknown,
        message: `${failure}, but no site passes a check at ${self}, so its own network may be the cause`,
      };
    const caveat = `${self} hears no leader, so if it is merely cut off, clients elsewhere may still be served`;
    return { ...facts, state: "not_served", forMs: ownMs, message: `${failure}; ${caveat}` };
  }

  get #hasLeader(): boolean {
    return this.#silentMs < this.#context.timings.electionMinMs;
  }

  #votesOn(group: string): Votes {
    const {
      self,
      monoMs,
      state: { config },
    } = this.#context;
    const votes: Votes = { up: [], down: [], texts: { up: "", down: "" } };
    if (config === null) return votes;
    // A learner is not among the witnesses, but reports what it sees itself.
    for (const id of new Set([...config.witnesses.map((one) => one.id), self])) {
      const seen =
        id === self
          ? this.#probes.observationsOf(group)[0]
          : this.#views.observationOf(id, clientKey(group), config, monoMs);
      if (seen === undefined || seen.opinion === "unknown") continue;
      votes[seen.opinion].push(id);
      if (id === self || votes.texts[seen.opinion] === "") votes.texts[seen.opinion] = seen.evidence.text;
    }
    return votes;
  }
}
