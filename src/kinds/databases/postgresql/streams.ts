/**
 * Tells a site's managed standby from a server that only uses its name or slot, such as a clone of it.
 *
 * Addresses cannot show that, because of NAT. So the server that `hosts` names is asked whether it has what the stream
 * has confirmed, until it has shown that for log newer than the stream. Only without an answer does the address
 * decide.
 */
import { lookup } from "node:dns/promises";
import type { SiteId } from "../../../core/base/ids.js";
import type { DataFacts, Follower } from "../../../core/model/database/data.js";
import { withDeadline } from "../../../io/deadline.js";
import type { HostPort } from "../../../io/net/host-port.js";
import type { Server } from "./server.js";
import { slotOf } from "./settings.js";

/** SQL. After a restart, the received position falls back to the start of a segment. */
export const RECEIVED = "(greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')";
/**
 * SQL: a list of `Stream`. pg_basebackup borrows a slot, but replays nothing. A diverged standby streams for instants,
 * but has replayed more than it was sent.
 */
export const STREAMS = `(SELECT coalesce(json_agg(s), '[]') FROM (SELECT pid || ' ' || backend_start AS id, application_name AS name,
    (SELECT min(slot_name::text) FROM pg_replication_slots WHERE active_pid = pid) AS slot, reply_time AS replied, sync_priority > 0 AS awaited,
    coalesce(host(client_addr), 'a local socket') AS address, flush_lsn - '0/0' AS position, pg_current_wal_flush_lsn() - '0/0' AS written
  FROM pg_stat_replication WHERE state = 'streaming' AND flush_lsn > '0/0'
    AND coalesce(replay_lsn <= sent_lsn, application_name ~* '^pointsman_')) s)`;

const ANSWER_MS = 3000;
const ASK_EVERY_MS = 1000;
/** For how long a reading waits for the first answer about a stream. */
const WAIT_MS = 100;

export interface Stream {
  readonly id: string;
  readonly name: string;
  readonly slot: string | null;
  readonly address: string;
  readonly replied: string | null;
  readonly awaited: boolean;
  /** The position that the stream's receiver has confirmed. */
  readonly position: number;
  /** The end of the primary's log. */
  readonly written: number;
}

/** Whether a server is the stream's receiver. Of a site's answers, the first in this order counts. */
const ANSWERS = ["yes", "refuses logins", "unreachable", "no"] as const;
type HostReply = (typeof ANSWERS)[number];

/** What is known about the stream that has a site's slot. */
interface Inquiry {
  readonly first: Stream;
  /** Null: the site has not answered yet. */
  answer: HostReply | null;
  /** The position that the last answer was about. */
  position: number;
  isFromListedHost: boolean;
  askAtMs: number;
  firstAnswer?: Promise<void>;
  /** The stream when it was first read as a suspect. */
  suspect: Stream | null;
}

type Evaluated = Pick<DataFacts, "impostors"> & { readonly followers: readonly Follower[] };

/** Whether a session failed although the server runs. Its own messages begin with a severity, in any language. */
export function isRefusal({ message }: Error): boolean {
  return /^\S+$/.test(message.split(": ")[1] ?? "");
}

export class Streams {
  readonly #server: Server;
  readonly #inquiries = new Map<SiteId, Inquiry>();
  /** The addresses from which each site's standby has streamed. */
  readonly #addresses = new Map<SiteId, Set<string>>();

  constructor(server: Server) {
    this.#server = server;
  }

  /** Evaluates the streams as a reading does, but on the connection of jobs. */
  async read(signal: AbortSignal, waitMs = WAIT_MS): Promise<Evaluated> {
    return this.evaluate(JSON.parse(await this.#server.sql.run(`SELECT ${STREAMS}`, signal)), waitMs);
  }

  async isFollower(site: SiteId, signal: AbortSignal): Promise<boolean> {
    return (await this.read(signal, 2 * ANSWER_MS)).followers.some((one) => one.site === site);
  }

  async evaluate(streams: readonly Stream[], waitMs = WAIT_MS): Promise<Evaluated> {
    const all = await Promise.all(
      this.#server.others.flatMap((site) =>
        streams.map(async (stream) => ({ ...stream, site, role: await this.#roleOf(stream, site, waitMs) })),
      ),
    );
    const followers = all.flatMap(({ role, site, position }) =>
      role === "follower" ? { site, position } : [],
    );
    const impostors = all.flatMap(({ role, site, position, address }) =>
      role === "impostor" ? { site, position, address } : [],
    );
    return { followers, ...(impostors.length > 0 && { impostors }) };
  }

  /** Null: the stream has nothing to do with that site, or that is not known yet. */
  async #roleOf(stream: Stream, site: SiteId, waitMs: number): Promise<"follower" | "impostor" | null> {
    const hasSlot = stream.slot === slotOf(site);
    // Patroni's members stream under their own names. PostgreSQL ignores the case of a name.
    const hasName = this.#server.isUnderPatroni ? hasSlot : stream.name.toLowerCase() === slotOf(site);
    if (!hasSlot || !hasName) return hasSlot || hasName ? "impostor" : null;
    const inquiry = this.#inquiryAbout(site, stream);
    const wasAnswered = inquiry.answer !== null;
    const asked = this.#askIfDue(site, stream, inquiry);
    inquiry.firstAnswer ??= asked;
    await withDeadline(inquiry.firstAnswer, waitMs, null);
    if (this.#isManaged(site, inquiry)) {
      inquiry.suspect = null;
      return "follower";
    }
    // The connection of a standby that has died lingers, but sends no reply after the answer.
    if (wasAnswered) inquiry.suspect ??= stream;
    if (inquiry.suspect !== null && stream.replied !== inquiry.suspect.replied) return "impostor";
    // Whatever releases commits must be reported, so that the standby is compared with it before a promotion.
    return stream.awaited ? "follower" : null;
  }

  #inquiryAbout(site: SiteId, first: Stream): Inquiry {
    const known = this.#inquiries.get(site);
    if (known?.first.id === first.id) return known;
    const inquiry: Inquiry = {
      first,
      answer: null,
      position: 0,
      isFromListedHost: false,
      askAtMs: 0,
      suspect: null,
    };
    this.#inquiries.set(site, inquiry);
    return inquiry;
  }

  #isManaged(site: SiteId, { answer, first, isFromListedHost }: Inquiry): boolean {
    if (answer === "yes" || answer === "no" || answer === null) return answer === "yes";
    const addresses = this.#addresses.get(site);
    // A firewall may admit connections in only one direction.
    if (answer === "unreachable") return isFromListedHost && addresses === undefined;
    return isFromListedHost || (addresses?.has(first.address) ?? true);
  }

  async #askIfDue(site: SiteId, { position, address }: Stream, inquiry: Inquiry): Promise<void> {
    const isSettled =
      inquiry.answer === "yes" && (inquiry.position > inquiry.first.written || inquiry.position === position);
    if (isSettled || performance.now() < inquiry.askAtMs) return;
    inquiry.askAtMs = Infinity;
    const answers = await Promise.all(
      this.#server.membersAt(site).map(async (server) => {
        const listed = await lookup(server.host, { all: true }).catch(() => []);
        inquiry.isFromListedHost ||= listed.some((one) => one.address === address);
        return this.#ask(server, site, position);
      }),
    );
    const answer = ANSWERS.find((one) => answers.includes(one)) ?? "no";
    inquiry.askAtMs = performance.now() + ASK_EVERY_MS;
    if (answer === "yes") this.#addresses.set(site, new Set(this.#addresses.get(site)).add(address));
    // Silence does not undo what the server has said.
    const isClear = (one: HostReply | null): boolean => one === "yes" || one === "no";
    if (isClear(answer) || !isClear(inquiry.answer)) [inquiry.answer, inquiry.position] = [answer, position];
  }

  async #ask(address: HostPort, site: SiteId, position: number): Promise<HostReply> {
    const sql = `SELECT current_setting('primary_slot_name') = '${slotOf(site)}' AND ${RECEIVED} >= ${position} FROM pg_stat_wal_receiver`;
    try {
      const text = await this.#server.remote(address, (session) => session.run(sql, undefined, ANSWER_MS));
      return text === "t" ? "yes" : "no";
    } catch (error) {
      if (isRefusal(error as Error)) return "refuses logins";
      return (error as Error).message.includes("Connection refused") ? "no" : "unreachable";
    }
  }
}
