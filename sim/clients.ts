/**
 * Clients send requests at any moment to any witness, and keep each request with its times and answers. Whether the
 * answers are true is checked by checks/answers.ts and checks/history.ts.
 *
 * A patient client gives its write a name (state-machine/sessions.ts) and repeats it, at any witness, until it has a
 * certain answer; some repeat it once more after that. An impatient one asks once.
 */
import { siteId, witnessId } from "../src/core/base/ids.js";
import type { AdminRequest, AdminResponse } from "../src/core/model/admin.js";
import { isSafeToRetry } from "../src/core/model/code.js";
import type { WitnessConfig } from "../src/core/model/config.js";
import { logVersionOf } from "../src/core/model/log-version.js";
import { type ConfigEdit, configWriteOf } from "./config-edits.js";
import { Dice } from "./dice.js";
import type { Process, World } from "./world.js";

export interface ClientRequest {
  readonly wish:
    | "hold"
    | "resume"
    | "switchover"
    | "force failover"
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
    | "begin maintenance"
    | "end maintenance"
    | "apply";
  /** What is changed in the configuration. */
  readonly edit?: ConfigEdit;
  readonly group: string;
  /** The site, or the witness that shall lead, that is lost, that is new; the token or certificate. */
  readonly to?: string;
  /** What the clock of whoever revokes a certificate shows. */
  readonly wallMs?: number;
  /** Whom it is asked of first. */
  readonly at: string;
  readonly patient: boolean;
  /** So long after it was asked for, it is regretted: the plan shall be stopped. */
  readonly regretMs?: number;
}

/** One thing asked. */
export interface AskedRequest {
  /** Stands in the audit record that a write causes. */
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
  /** When the first certain answer came; null: it is not known what became of it. */
  answeredAtMs: number | null;
}

/** A patient client hangs up after at most so long without an answer. */
const HANG_UP_MS = 1500;
/** Between two tries. */
const PAUSE_MS = 300;

export class Clients {
  readonly asked: AskedRequest[] = [];
  /** So many will still take back what they asked for. */
  regretsAhead = 0;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Asks; nothing happens when that witness is down and the client has no patience. */
  ask(wish: ClientRequest): void {
    const process = this.#world.process(wish.at);
    if (process.witness === null && !wish.patient) return;
    // The first release has no such call.
    if ((wish.wish === "grant" || wish.wish === "revoke") && process.release.logVersion === 0) return;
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

  /** Null: that witness cannot show the configuration, or the cluster cannot take changes yet. */
  #changeOf(
    { edit = "ttl", group, to: site = "" }: ClientRequest,
    { witness }: Process,
    by: string,
    named: object,
  ): AdminRequest | null {
    const state = witness?.state;
    // Somebody who insists would wait for ever for a member that is never upgraded.
    if (state?.config == null || logVersionOf(state) < 5) return null;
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
      // One in four is not sure that it heard well; a refusal is never taken for anything else.
      if (!isTold || (answer.kind !== "refused" && dice.chance(0.25))) again();
    });
    agenda.in(dice.between(1, HANG_UP_MS), () => {
      if (!waits) return;
      waits = false;
      this.#world.abandon(process, id);
      again();
    });
  }

  /** Takes an answer; false when it leaves open what became of the request. */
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
  { wish, group, to = "", wallMs = 0 }: ClientRequest,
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
      return { kind: "hold", group, by, reason: by, ...named };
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
    case "revoke":
      return { kind: "access_revoke", name: to, untilWallMs: wallMs, by, ...named };
    case "force failover":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", primaryDown: true, ...named };
    case "switchover":
      return { kind: "switchover", group, to: siteId(to), by, reason: "", ...named };
  }
}

/** Under its own name, where it was, whatever it seems to do. */
const REPLACED = { successor: null, site: null, peers: [], admin: null, dns: null, force: true } as const;

/** What a document, or a person, says of a witness that joins. */
export function newcomer(id: string): WitnessConfig {
  return { id: witnessId(id), site: null, peers: ["192.0.2.99:7400"], admin: "192.0.2.99:7401", dns: null };
}
