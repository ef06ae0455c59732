/**
 * Updates of several groups for one zone, sent as one: a name server carries out the updates of a zone one after
 * another, and waits for its disk after each.
 *
 * The first update leaves at once; those that become ready while it is under way leave together after it. A joint
 * update has the prerequisites of all its parts, so it changes nothing that one of them alone could not. Unless it
 * succeeds, each part is sent alone: what is wrong with one group fails no other.
 */
import { DnsError } from "../../../io/dns/error.js";
import { awaitReply } from "../../../io/dns-client/channel.js";
import type { AskContext } from "../../../io/dns-client/exchange.js";
import { type DnsUpdate, sendUpdate } from "../../../io/dns-client/update.js";
import { Deadline } from "../../../io/net/deadline.js";

/** What a new TCP connection sends without waiting for an answer; some 40 groups of one name. Unit: bytes. */
const JOINT_BYTES_MAX = 14_000;
/** Maximum wait for the previous update, which may have lost a packet. Unit: ms. */
const GATHER_MS = 50;
/** Then the parts go alone: they fit into UDP packets, which may pass where a long message does not. Unit: ms. */
const JOINT_MS = 1000;

/** An update that waits to be sent. */
interface Part {
  readonly update: DnsUpdate;
  readonly context: AskContext;
  /** Ends the message that carries it; null: none does yet. */
  stop: AbortController | null;
  readonly resolve: (result: Result) => void;
}

/** `alone`: nobody shares a message with it. An error: what became of the joint update. */
type Result = "done" | "alone" | DnsError;

export class JointUpdates {
  /** What waits, by server, zone and key; there for as long as an update to them is under way. */
  readonly #waiting = new Map<string, Set<Part>>();
  readonly #timeoutMs: number;

  /** `timeoutMs`: how long a joint update may be unanswered. */
  constructor(timeoutMs = JOINT_MS) {
    this.#timeoutMs = timeoutMs;
  }

  /** As `sendUpdate`. */
  async send(update: DnsUpdate, context: AskContext): Promise<void> {
    const { channel, key } = context;
    const lane = [
      channel.server.text,
      update.zone,
      key?.name,
      key?.algorithm,
      key?.secret.toString("hex"),
    ].join(" ");
    const waiting = this.#waiting.get(lane);
    if (waiting === undefined) {
      const sent = sendUpdate(update, context);
      void this.#sendAfter(sent, lane);
      return sent;
    }
    const result = await waitIn(waiting, update, context);
    if (result === "done") return;
    try {
      await sendUpdate(update, context);
    } catch (error) {
      if (result === "alone" || !result.maybeDone || !(error instanceof DnsError)) throw error;
      // The caller checks whether the SERVFAIL really left the zone unchanged, which settles both.
      if (result.code === "dns_servfail" && result.copies === 1 && error.code === result.code) throw error;
      throw error.about({ maybeDone: true, copies: error.copies + result.copies });
    }
  }

  /** Sends what gathers while `first` is under way, and so on until nothing waits. */
  async #sendAfter(first: Promise<unknown>, lane: string): Promise<void> {
    const waiting = new Set<Part>();
    this.#waiting.set(lane, waiting);
    await settledOrTimeout(first);
    while (waiting.size > 0) {
      const messages = pack(waiting);
      waiting.clear();
      await settledOrTimeout(Promise.all(messages.map((parts) => sendJointly(parts, this.#timeoutMs))));
    }
    this.#waiting.delete(lane);
  }
}

function settledOrTimeout(work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, GATHER_MS);
    const end = (): void => {
      clearTimeout(timer);
      resolve();
    };
    work.then(end, end);
  });
}

/** Throws `DnsError` at the update's own deadline or cancel; no copy of it is sent after that. */
function waitIn(waiting: Set<Part>, update: DnsUpdate, context: AskContext): Promise<Result> {
  let part: Part | undefined;
  const isSent = (): boolean => (part?.stop ?? null) !== null;
  return awaitReply<Result>(context.deadline, context.signal, context.channel.server, isSent, (resolve) => {
    const own: Part = { update, context, stop: null, resolve };
    part = own;
    waiting.add(own);
    return () => {
      waiting.delete(own);
      own.stop?.abort();
    };
  });
}

/** The parts of each message. */
function pack(waiting: Iterable<Part>): Part[][] {
  const messages: { readonly parts: Part[]; readonly names: Set<string>; bytes: number }[] = [];
  for (const part of waiting) {
    const records = [...part.update.prerequisites, ...part.update.changes];
    const bytes = records.reduce((sum, { name, rdata }) => sum + name.length + 12 + rdata.length, 0);
    let message = messages.at(-1);
    // All prerequisites are checked before any change: of two updates of one name the older could win.
    const isShared = records.some(({ name }) => message?.names.has(name));
    if (message === undefined || isShared || message.bytes + bytes > JOINT_BYTES_MAX) {
      message = { parts: [], names: new Set(), bytes: 0 };
      messages.push(message);
    }
    message.parts.push(part);
    message.bytes += bytes;
    for (const { name } of records) message.names.add(name);
  }
  return messages.map(({ parts }) => parts);
}

/** Over the connection of the first part, which is open already. Never rejects. */
async function sendJointly(parts: readonly Part[], timeoutMs: number): Promise<void> {
  const [first] = parts;
  if (first === undefined || parts.length === 1) return first?.resolve("alone");
  const stop = new AbortController();
  for (const part of parts) part.stop = stop;
  const update = {
    zone: first.update.zone,
    prerequisites: parts.flatMap((part) => part.update.prerequisites),
    changes: parts.flatMap((part) => part.update.changes),
  };
  // Half of each part's time is kept for going alone.
  const deadline = Deadline.in(Math.min(timeoutMs, ...parts.map((part) => part.context.deadline.leftMs / 2)));
  const result = await sendUpdate(update, { ...first.context, deadline, signal: stop.signal }).then(
    (): Result => "done",
    // An update that cannot be encoded was not sent; its owner gets the error when it is tried alone.
    (error: unknown): Result => (error instanceof DnsError ? error : "alone"),
  );
  for (const part of parts) part.resolve(result);
}
