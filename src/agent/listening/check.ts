/**
 * Finds servers that run on this host, but would not listen at a group's moving address once it arrives.
 *
 * A port without any socket is no finding: that server is down, which the site's checks show, or starts only at the
 * primary. A finding is a fault only if clients are known to use the port at that address, and nothing can change where
 * their connections end up. Otherwise it is a caution, because a fault notifies people.
 */
import type { GroupPorts } from "../../config/endpoints.js";
import type { GroupResources, HostConfig } from "../../config/host-config.js";
import { dial } from "../../io/net/dial.js";
import { readRedirections } from "../host/nftables/redirections.js";
import type { GroupFault } from "../host/preflight-checks.js";
import { type Candidate, candidatesOf } from "./candidates.js";
import { faultsOf, uncheckedCautions } from "./faults.js";
import { boundSockets, type Destination, isMissed, keyOf } from "./sockets.js";

/** Maximum number of connections to moving addresses per run. */
const DIALS_MAX = 32;
/** The time for each, which allows for one lost packet. Unit: ms. */
const DIAL_MS = 1500;

/** What a connection to a moving address showed, wherever that address was. */
interface Dialled {
  /** Null: there has been no answer yet. */
  readonly isAccepted: boolean | null;
  /** `performance.now()` */
  readonly at: number;
}

export class ListeningCheck {
  readonly #site: string;
  readonly #groups: readonly GroupResources[];
  readonly #checked = new Map<string, GroupPorts>();
  #dialled = new Map<string, Dialled>();

  constructor({ site, groups }: Pick<HostConfig, "site" | "groups">) {
    this.#site = site;
    this.#groups = groups;
  }

  /** Until then only the file's ports are known. A witness that has yet to learn of a group takes nothing away. */
  onPorts(ports: readonly GroupPorts[]): void {
    for (const one of ports) this.#checked.set(one.group, one);
  }

  /** Rejects when inconclusive. */
  async faults(): Promise<GroupFault[]> {
    const candidates = this.#groups.flatMap((one) =>
      candidatesOf(one, this.#site, this.#checked.get(one.group)),
    );
    if (candidates.length === 0) return [];
    const sockets = await boundSockets();
    if (sockets === null) return uncheckedCautions(candidates);
    const missed = candidates.filter((one) => isMissed(one, sockets));
    await this.#dial(missed.filter(({ isUsed, protocol }) => !isUsed && protocol === "tcp"));
    // What the primary refuses as well is no difference: such a port is only for checks, or lies behind a proxy.
    const suspects = missed.filter((one) => this.#isUsed(one) !== false);
    if (suspects.length === 0) return [];
    const isRedirected = await readRedirections();
    // The second look also clears a server that was just starting.
    const named = (await boundSockets(true)) ?? sockets;
    const findings = suspects
      .filter((one) => isMissed(one, named))
      .map((one) => ({ ...one, isUsed: this.#isUsed(one) === true, isRedirected: isRedirected(one) }));
    return faultsOf(findings, named);
  }

  #isUsed(one: Candidate): boolean | null {
    return one.isUsed || (this.#dialled.get(keyOf(one))?.isAccepted ?? null);
  }

  /**
   * Asks whether the primary accepts these connections. A yes is kept for as long as the finding lasts, so that it
   * outlives the primary, and costs its server a single empty connection.
   */
  async #dial(destinations: readonly Destination[]): Promise<void> {
    const lastOf = (one: Destination): Dialled =>
      this.#dialled.get(keyOf(one)) ?? { isAccepted: null, at: 0 };
    this.#dialled = new Map(destinations.map((one) => [keyOf(one), lastOf(one)]));
    const due = destinations
      .filter((one) => lastOf(one).isAccepted !== true)
      .sort((one, other) => lastOf(one).at - lastOf(other).at)
      .slice(0, DIALS_MAX);
    await Promise.all(
      due.map(async (one) => {
        const isAccepted = (await accepts(one)) ?? lastOf(one).isAccepted;
        this.#dialled.set(keyOf(one), { isAccepted, at: performance.now() });
      }),
    );
  }
}

/** Null: neither accepted nor refused. */
function accepts({ address: host, port }: Destination): Promise<boolean | null> {
  return new Promise((resolve) => {
    const cancel = dial({ to: { host, port }, timeoutMs: DIAL_MS }, (end) => {
      clearTimeout(timer);
      if (end instanceof Error)
        return resolve((end as NodeJS.ErrnoException).code === "ECONNREFUSED" ? false : null);
      end.destroy();
      resolve(true);
    });
    const timer = setTimeout(() => {
      cancel();
      resolve(null);
    }, DIAL_MS);
  });
}
