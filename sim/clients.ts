/**
 * Clients send requests at any moment to any witness, and keep each request with its times and answers. Whether the
 * answers are true is checked by checks/answers.ts and checks/history.ts.
 *
 * A patient client names its write (state-machine/sessions.ts) and repeats it, at any witness, until it has a definite
 * answer; some repeat it once more after that. An impatient client asks once.
 */

import { siteId, witnessId } from "../src/core/base/ids.js";
import type { Invitation } from "../src/core/model/access.js";
import type { AdminRequest, AdminResponse } from "../src/core/model/admin.js";
import { isSafeToRetry } from "../src/core/model/code.js";
import type { WitnessConfig } from "../src/core/model/config.js";
import { type ConfigEdit, configWriteOf } from "./config-edits.js";
import { Dice } from "./dice.js";
import type { Process, World } from "./world.js";

export interface ClientRequest {
  readonly wish:
    | "hold"
    | "resume"
    | "switchover"
    | "force failover"
    | "primary off"
    | "despite checks"
    | "planned despite checks"
    | "discard"
    | "accept restore"
    | "approve"
    | "reject"
    | "abort"
    | "transfer"
    | "status"
    | "replace"
    | "add"
    | "promote"
    | "remove"
    | "grant"
    | "revoke"
    | "invite"
    | "begin maintenance"
    | "end maintenance"
    | "apply";
  /** What is changed in the configuration. */
  readonly edit?: ConfigEdit;
  readonly group: string;
  /** The site; the witness that is to lead, is lost, or is new; or the token or certificate. */
  readonly to?: string;
  /** The wall clock of the client that revokes a certificate. */
  readonly wallMs?: number;
  /** The stage that an `invite` records. */
  readonly invitation?: Invitation;
  /** The hold ends by itself after this long. */
  readonly holdMs?: number;
  /** The witness that is asked first. */
  readonly at: string;
  readonly patient: boolean;
  /** The client aborts the plan this long after the request. */
  readonly regretMs?: number;
}

/** One request and its answers. */
export interface AskedRequest {
  /** Appears in the audit record that a write causes. */
  readonly name: string;
  readonly wish: ClientRequest;
  readonly request: AdminRequest;
  readonly askedAtMs: number;
  /** The first witness asked, and the incarnation that it was in. */
  readonly process: Process;
  readonly incarnation: number;
  tries: number;
  /** Every answer, in order. */
  readonly answers: AdminResponse[];
  /** When the first definite answer came; null while the outcome is unknown. */
  answeredAtMs: number | null;
}

/** Maximum time that a patient client waits for an answer before it hangs up. */
const HANG_UP_MS = 1500;
/** Between two tries. */
const PAUSE_MS = 300;

export class Clients {
  readonly asked: AskedRequest[] = [];
  /** The number of aborts still to be sent. */
  regretsAhead = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Sends a request; does nothing if the witness is down and the client is impatient. */
  ask(wish: ClientRequest): void {
    const process = this.#world.process(wish.at);
    if (process.witness === null && !wish.patient) return;
    const name = `client-${String(this.asked.length).padStart(5, "0")}`;
    const session = wish.patient ? { session: { id: `session-of-${name}`, sequence: 1 } } : {};
    const request =
      wish.wish === "apply" ? this.#changeOf(wish, process, name, session) : requestOf(wish, name, session);
    if (request === null) return;
    const asked: AskedRequest = {
      name,
      wish,
      request,
      askedAtMs: this.#world.agenda.nowMs,
      process,
      incarnation: process.incarnation,
      tries: 0,
      answers: [],
      answeredAtMs: null,
    };
    this.asked.push(asked);
    const { regretMs, ...regret } = wish;
    if (regretMs !== undefined) {
      this.regretsAhead++;
      this.#world.agenda.in(regretMs, () => {
        this.regretsAhead--;
        this.ask({ ...regret, wish: "abort" });
      });
    }
    const dice = new Dice(this.#world.options.seed, `patience of ${name}`);
    if (wish.patient) this.#insist(asked, process, dice);
    else this.#once(asked, process);
  }

  /** Null if that witness has no configuration to show, or the cluster cannot accept changes yet. */
  #changeOf(
    { edit = "ttl", group, to: site = "" }: ClientRequest,
    { witness }: Process,
    by: string,
    named: object,
  ): AdminRequest | null {
    const state = witness?.state;
    if (state?.config == null) return null;
    const write = configWriteOf(
      { ...state, config: state.config },
      { edit, group, site },
      by,
      this.asked.length,
    );
    return { ...write, ...named };
  }

  #once(asked: AskedRequest, process: Process): void {
    asked.tries++;
    this.#world.request(process, asked.request, (answer) => this.#hear(asked, answer));
  }

  #insist(asked: AskedRequest, process: Process, dice: Dice): void {
    const { agenda, processes } = this.#world;
    const again = (): void =>
      agenda.in(dice.between(1, PAUSE_MS), () => this.#insist(asked, dice.pick(processes), dice));
    if (process.witness === null) return again();
    asked.tries++;
    let waits = true;
    const id = this.#world.request(process, asked.request, (answer) => {
      waits = false;
      const isTold = this.#hear(asked, answer);
      // One client in four repeats a successful request; refusals are never repeated.
      if (!isTold || (answer.kind !== "refused" && dice.chance(0.25))) again();
    });
    agenda.in(dice.between(1, HANG_UP_MS), () => {
      if (!waits) return;
      waits = false;
      this.#world.abandon(process, id);
      again();
    });
  }

  /** Records an answer; returns false if it leaves the outcome unknown. */
  #hear(asked: AskedRequest, answer: AdminResponse): boolean {
    asked.answers.push(answer);
    const isOpen =
      answer.kind === "refused" &&
      (answer.code === "unknown_outcome" || (asked.wish.patient && isSafeToRetry(answer.code)));
    if (!isOpen) asked.answeredAtMs ??= this.#world.agenda.nowMs;
    return !isOpen;
  }
}

function requestOf(
  { wish, group, to = "", wallMs = 0, holdMs, invitation }: ClientRequest,
  by: string,
  named: { readonly session?: { readonly id: string; readonly sequence: number } },
): AdminRequest | null {
  switch (wish) {
    // It depends on what the witness shows.
    case "apply":
      return null;
    case "status":
      return { kind: "status", linearizable: true };
    case "hold":
      return {
        kind: "hold",
        group,
        by,
        reason: by,
        ...(holdMs === undefined ? {} : { forMs: holdMs }),
        ...named,
      };
    case "resume":
      return { kind: "resume", group, by, ...named };
    case "approve":
      return { kind: "approve", group, to: to === "" ? null : siteId(to), by, reason: "", ...named };
    case "reject":
    case "abort":
      return { kind: wish, group, by, reason: "seen", ...named };
    case "begin maintenance":
    case "end maintenance":
      return {
        kind: "maintenance",
        site: siteId(to),
        active: wish === "begin maintenance",
        by,
        reason: "",
        ...named,
      };
    case "transfer":
      return { kind: "transfer", to: witnessId(to) };
    case "replace":
      return { ...REPLACED, kind: "member_replace", witness: witnessId(to), by, ...named };
    case "add":
      return { ...newcomer(to), kind: "member_add", witness: witnessId(to), by, ...named };
    case "promote":
      return { kind: "member_promote", witness: witnessId(to), by, ...named };
    case "remove":
      return { kind: "member_remove", witness: witnessId(to), force: false, by, ...named };
    case "grant":
      return { kind: "access_grant", name: to, role: "viewer", sha256: by, expiresWallMs: 1, by, ...named };
    case "invite":
      return invitation ? { kind: "access_invite", ...invitation, host: "", by, ...named } : null;
    case "revoke":
      return { kind: "access_revoke", name: to, untilWallMs: wallMs, by, ...named };
    case "force failover":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", primaryDown: true, ...named };
    case "primary off":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", primaryOff: true, ...named };
    case "despite checks":
      return { ...FORCED, kind: "switchover", group, to: siteId(to), by, reason: "", ...named };
    case "planned despite checks":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", despiteChecks: true, ...named };
    case "accept restore":
      return { kind: "rejoin", group, site: siteId(to), acceptRestore: true, by, ...named };
    case "discard":
      return { kind: "rejoin", group, site: siteId(to), discard: true, by, ...named };
    case "switchover":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", ...named };
  }
}

const FORCED = { despiteChecks: true, primaryDown: true } as const;

/** A forced replacement under the same name and at the same addresses. */
const REPLACED = { successor: null, site: null, peers: [], admin: null, dns: null, force: true } as const;

/** The configuration of a joining witness, as a file or an operator gives it. */
export function newcomer(id: string): WitnessConfig {
  return { id: witnessId(id), site: null, peers: ["192.0.2.99:7400"], admin: "192.0.2.99:7401", dns: null };
}
