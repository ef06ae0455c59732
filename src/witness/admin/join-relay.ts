/**
 * Passes messages between `pointsman join` and the `pointsman invite` that polls this witness. It cannot forge them.
 *
 * A message is kept only as long as its call, and only for a caller who has the pass of a pending invitation.
 */
import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Invitation, isPending } from "../../core/model/access.js";
import { type Refusal, refuse } from "../../core/model/admin.js";
import type { State } from "../../core/model/state.js";
import { JOINS_MAX, JOINS_PER_INVITATION_MAX } from "../../io/limits/tcp-ports.js";
import type { Proof } from "../../io/tls/certificate-policy.js";
import type { Logins } from "../../io/tls/logins.js";
import { isRefusal, readQuery } from "../../protocol/admin/requests.js";
import {
  invitationId,
  type JoinDelivery,
  joinRequest,
  NO_BODY,
  relayJoinRequest,
} from "../../protocol/admin/wire-join.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";

interface Waiting {
  readonly id: string;
  readonly tag: number;
  readonly source: string;
  readonly body: Uint8Array;
  isTaken: boolean;
  /** Ticks since `invite` last called. */
  silence: number;
  answer: Uint8Array | null;
}

/** Waits are counted in ticks, so that a pause of this process does not count against `invite`. */
const TICK_MS = 50;
const POLL_TICKS = 20;
const SILENCE_TICKS = 100;

export class JoinRelay {
  readonly #backend: { state(): State };
  readonly #logins: Logins;
  readonly #proofOf: (remote: string) => Proof | null;
  readonly #waiting = new Set<Waiting>();

  constructor(backend: { state(): State }, logins: Logins, proofOf: (remote: string) => Proof | null) {
    this.#backend = backend;
    this.#logins = logins;
    this.#proofOf = proofOf;
  }

  /** The call Join, from `address:port`. */
  async join(wire: WireObject, remote: string, signal: AbortSignal): Promise<JoinDelivery | Refusal> {
    const source = remote.replace(/:\d+$/, "").replace(/^::ffff:(?=\d+\.)/, "");
    const reject = (refusal: Refusal): Refusal =>
      this.#logins.reject({ port: "admin", address: source }, refusal);
    if ((this.#proofOf(remote)?.kind ?? "plain") === "plain")
      return reject(refuse("tls_required", "an invitation works only with TLS: use `pointsman join`"));
    const request = readQuery(joinRequest, wire);
    if (isRefusal(request)) return reject(request);
    const id = invitationId(request.pass);
    const invitation = this.#find(id);
    if (invitation === undefined) return reject(refuse("no_identity", "the invitation is not known"));
    const deliver = (body: Uint8Array): JoinDelivery => ({
      ...(this.#find(id) ?? invitation),
      body,
      tag: 0,
      source,
    });
    // The caller still gets the stage, which tells it why.
    if (!isPending(invitation))
      reject(refuse("no_identity", `the invitation for ${invitation.name} has ended (${invitation.stage})`));
    if (!isPending(invitation) || request.body.length === 0) return deliver(NO_BODY);
    if (this.#waiting.size >= JOINS_MAX || this.#waitingFor(id).length >= JOINS_PER_INVITATION_MAX)
      return reject(refuse("busy", "too many machines are joining at once; try again"));
    // Random, so that an answer from before a restart matches nothing.
    const tag = randomInt(1, 2 ** 47);
    const message: Waiting = {
      id,
      tag,
      source,
      body: request.body,
      isTaken: false,
      silence: 0,
      answer: null,
    };
    this.#waiting.add(message);
    while (message.answer === null && message.silence++ < SILENCE_TICKS && !signal.aborted)
      await sleep(TICK_MS);
    this.#waiting.delete(message);
    return signal.aborted
      ? refuse("busy", "`pointsman invite` gave no answer in time")
      : deliver(message.answer ?? NO_BODY);
  }

  /** The call RelayJoin. */
  async relay(wire: WireObject, signal: AbortSignal): Promise<JoinDelivery | Refusal> {
    const request = readQuery(relayJoinRequest, wire);
    if (isRefusal(request)) return request;
    const { id, tag, body } = request;
    for (let ticks = 0; ; ticks++) {
      const invitation = this.#find(id);
      if (invitation === undefined)
        return refuse("not_ready", "this witness has not heard of the invitation");
      const own = this.#waitingFor(id);
      for (const message of own) {
        message.silence = 0;
        if (message.tag === tag) message.answer = body;
      }
      if (tag !== 0 || ticks === POLL_TICKS || signal.aborted || !isPending(invitation))
        return { ...invitation, body: NO_BODY, tag: 0, source: "" };
      const next = own.find(({ isTaken }) => !isTaken);
      if (next !== undefined) {
        next.isTaken = true;
        return { ...invitation, ...next };
      }
      await sleep(TICK_MS);
    }
  }

  #find(id: string): Invitation | undefined {
    return this.#backend.state().access?.invitations?.find((one) => one.id === id);
  }

  #waitingFor(id: string): Waiting[] {
    return [...this.#waiting].filter((one) => one.id === id);
  }
}
