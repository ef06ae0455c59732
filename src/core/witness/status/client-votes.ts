/**
 * What the witnesses' opinions of a group's `client` check say, taken alone.
 *
 * With a leader, it takes a majority of all witnesses to begin or end "not served". Without one, a witness cannot tell
 * a lost site from a broken link. It then speaks only for itself, and only if nothing points to a fault of its own.
 */

import type { WitnessId } from "../../base/ids.js";
import type { ClientWatch, Detector } from "../../health/health.js";
import type { GroupConfig } from "../../model/config.js";
import { probeText } from "../../model/config.js";
import { lookup } from "../../model/group.js";
import {
  blamedPart,
  type ClientStatus,
  clientKey,
  EXPECTED_FAILURES,
  failureText,
} from "../../model/status/clients.js";
import type { ClientProbes } from "../views/client-probes.js";
import type { Observer } from "../views/observer.js";
import type { Views } from "../views/views.js";
import type { WitnessContext } from "../witness-context.js";

interface Votes {
  readonly up: WitnessId[];
  readonly down: WitnessId[];
  /** One answer that passed, and one that failed. */
  readonly texts: { up: string; down: string };
}

export class ClientVotes {
  readonly #context: WitnessContext;
  readonly #probes: ClientProbes;
  readonly #views: Pick<Views, "observationOf">;
  readonly #detector: Pick<Detector, "reaches">;
  readonly #isRestarting: (group: GroupConfig) => boolean;
  /** The checks that failed here while the cluster saw them pass, and have not passed since. */
  readonly #outvoted = new WeakSet<ClientWatch>();

  constructor(
    context: WitnessContext,
    { clientProbes, views, detector }: Observer,
    isRestarting: (group: GroupConfig) => boolean,
  ) {
    this.#context = context;
    this.#probes = clientProbes;
    this.#views = views;
    this.#detector = detector;
    this.#isRestarting = isRestarting;
  }

  update(hasLeader: boolean): void {
    for (const [id, { watch }] of this.#probes.all) {
      if (watch.opinion === "up") this.#outvoted.delete(watch);
      if (lookup(this.#context.state.groups, id)?.notServed !== undefined) continue;
      if (watch.opinion === "down" && hasLeader && this.on(id).up.length > 0) this.#outvoted.add(watch);
    }
  }

  /** Undefined: the group has no client check. */
  of(id: string, isLocal: boolean): ClientStatus | undefined {
    const probed = this.#probes.all.get(id);
    if (probed === undefined) return undefined;
    const { watch } = probed;
    const { self, state, moment } = this.#context;
    const { up: passing, down: failing, texts } = this.on(id);
    const measured = watch.measurement(moment.nowMs - moment.monoMs);
    const facts = { check: probeText(watch.check), passing, failing, isLocal, ...(measured && { measured }) };
    const ownMs = Math.round(moment.monoMs - watch.sinceMs);
    const noted = lookup(state.groups, id)?.notServed;
    if (
      noted !== undefined &&
      !isLocal &&
      (blamedPart(noted) === undefined || failing.length > passing.length)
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
        : { ...unknown, expected, message: `${message}, but ${EXPECTED_FAILURES[expected]}` };
    }
    const failure = failureText(failing, texts.down);
    if (!isLocal && this.#isRestarting(probed.group))
      return { ...unknown, expected: "restart", message: `${failure}, but ${EXPECTED_FAILURES.restart}` };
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

  on(group: string): Votes {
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
