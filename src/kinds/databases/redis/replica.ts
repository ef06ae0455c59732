/**
 * Who streams from the primary. A clone of a replica has its login and announces its address, so the primary's list is
 * compared with what the server at that address says itself.
 */
import { isIP } from "node:net";
import type { SiteId } from "../../../core/base/ids.js";
import type { Follower, Impostor } from "../../../core/model/database/data.js";
import { withDeadline } from "../../../io/deadline.js";
import { replicaUser, type Server } from "./server.js";
import { type Info, isRefused, type Session } from "./session.js";

const FIRST_ANSWER_MS = 300;
/** Replicas confirm every second. */
const LIVE_SECONDS = 2;
/** After this time, a connection that the replica has left behind no longer looks live. */
const SUSPECT_MS = 4000;

interface Streams {
  readonly follower?: Follower;
  readonly impostor?: Impostor;
}

/** One other site's replica, as the primary's agent sees it. */
export class Replica {
  readonly #server: Server;
  readonly #site: SiteId;
  readonly #signal: AbortSignal;
  #session: Session | null = null;
  #asking: Promise<void> | null = null;
  /** The replica's last answer. Null: it is not running. Undefined: it has not answered yet. */
  #answer: Info | null | undefined;
  #isSilent = false;
  #suspectSinceMs: number | null = null;

  constructor(server: Server, site: SiteId, signal: AbortSignal) {
    this.#server = server;
    this.#site = site;
    this.#signal = signal;
  }

  /** `session` and `info` are the primary's. */
  async read(session: Session, info: Info): Promise<Streams> {
    const site = this.#site;
    const listed = this.#server.listed(info, site).filter(({ isOnline }) => isOnline);
    if (listed.length === 0) {
      [this.#answer, this.#isSilent, this.#suspectSinceMs] = [undefined, false, null];
      return {};
    }
    // Later readings use the previous answer, so that a slow link does not delay them.
    this.#asking ??= this.#ask().finally(() => (this.#asking = null));
    if (this.#answer === undefined && !this.#isSilent)
      await withDeadline(this.#asking, FIRST_ANSWER_MS, undefined);
    const answer = this.#answer;
    const position = Math.max(...listed.map((one) => one.position));
    const live = listed.filter(({ lagSeconds }) => lagSeconds <= LIVE_SECONDS).length;
    const isLinked = answer?.isLinked === true && answer.timeline === info.timeline;
    let confirmed = isLinked ? Math.min(position, answer.position) : null;
    // A replica takes a minute to notice a cut link, but markers would arrive every second.
    const isCutOff =
      Number(answer?.fields["master_last_io_seconds_ago"]) > LIVE_SECONDS && confirmed !== position;
    let mayBeLive = answer === undefined || answer?.isCopying === true || (isLinked && !isCutOff);
    if (this.#isSilent) {
      const { all, foreign } = await this.#origins(session);
      mayBeLive = foreign.length === 0 || !isIP(this.#server.address(site).host);
      if (listed.length === 1 && all.length === 1 && foreign.length === 0) confirmed = position;
    }
    const streams: Streams = confirmed === null ? {} : { follower: { site, position: confirmed } };
    const nowMs = performance.now();
    this.#suspectSinceMs = live > (mayBeLive ? 1 : 0) ? (this.#suspectSinceMs ?? nowMs) : null;
    if (nowMs - (this.#suspectSinceMs ?? nowMs) < SUSPECT_MS) return streams;
    const { all, foreign } = await this.#origins(session);
    const address = (foreign.length > 0 ? foreign : all).slice(-2).join(" or ") || "an unknown address";
    return { ...streams, impostor: { site, position, address } };
  }

  async #ask(): Promise<void> {
    try {
      this.#session ??= await this.#server.connect(this.#signal, this.#server.address(this.#site), 2000);
      this.#answer = await this.#session.info();
      this.#isSilent = false;
    } catch (error) {
      const wasConnected = this.#session !== null;
      this.#session?.end();
      this.#session = null;
      // Only a new connection tells a stopped server from a silent one.
      if (wasConnected) return;
      this.#isSilent = !isRefused(error);
      if (isRefused(error)) this.#answer = null;
    }
  }

  /** Where the connections with the replica's login come from. `foreign`: not from its address in `hosts`. */
  async #origins(session: Session): Promise<Record<"all" | "foreign", string[]>> {
    const { host } = this.#server.address(this.#site);
    const all = (await session.call("CLIENT", "LIST", "TYPE", "replica"))
      .split("\n")
      .filter((line) => line.includes(` user=${replicaUser(this.#site)} `))
      .flatMap((line) => / addr=(\S+)/.exec(line)?.[1] ?? []);
    return { all, foreign: all.filter((address) => address.replace(/^\[|\]?:\d+$/g, "") !== host) };
  }
}
