/** Watches Patroni and the site's other members in the background, so that a dead one never delays a reading. */
import type { HostPort } from "../../../io/net/host-port.js";
import { Session } from "../postgresql/session.js";
import { isRefusal, RECEIVED } from "../postgresql/streams.js";
import type { View } from "./cluster.js";
import type { Member } from "./member.js";

const PEER_MS = 1500;
/** The position of a running peer that does not tell: it may have more log than any other. */
const UNKNOWN = Number.MAX_VALUE;

class Latest<T> {
  value: T | null = null;
  readonly #ask: () => Promise<T | null>;
  #pending: Promise<void> | null = null;
  #atMs = Number.NEGATIVE_INFINITY;

  constructor(ask: () => Promise<T | null>) {
    this.#ask = ask;
  }

  async refresh(maxAgeMs = 0): Promise<T | null> {
    if (performance.now() - this.#atMs >= maxAgeMs)
      this.#pending ??= this.#ask()
        .catch(() => null)
        .then((value) => {
          [this.value, this.#atMs, this.#pending] = [value, performance.now(), null];
        });
    await this.#pending;
    return this.value;
  }
}

export class Survey {
  /** Null: Patroni is not running. */
  readonly view: Latest<View | Error>;
  /** The end of each peer's log; infinite if it is writable. */
  readonly #peers: readonly { address: HostPort; session: Session; position: Latest<number> }[];

  constructor(member: Member) {
    this.view = new Latest<View | Error>(() =>
      member.cluster.view().catch((error: Error) => (error.message.includes("ECONNREFUSED") ? null : error)),
    );
    this.#peers = member.peers.map((address) => {
      const session = new Session("a member", member, async () => ({ conninfo: member.conninfo(address) }));
      const sql = `SELECT CASE WHEN pg_is_in_recovery() THEN ${RECEIVED} ELSE 'Infinity' END`;
      return {
        address,
        session,
        position: new Latest(() =>
          session
            .run(sql, undefined, PEER_MS)
            .then(Number, (error: Error) => (isRefusal(error) ? UNKNOWN : null)),
        ),
      };
    });
  }

  get hasWritablePeer(): boolean {
    return this.peerBeyond(UNKNOWN) !== undefined;
  }

  peerBeyond(position: number): HostPort | undefined {
    return this.#peers.find((peer) => (peer.position.value ?? 0) > position)?.address;
  }

  async askPeers(maxAgeMs = 0): Promise<void> {
    await Promise.all(this.#peers.map(({ position }) => position.refresh(maxAgeMs)));
  }

  close(): void {
    for (const { session } of this.#peers) session.end();
  }
}
