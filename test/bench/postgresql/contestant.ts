/** What the PostgreSQL benchmark needs of a product that keeps one of two servers writable at the virtual address. */
import type { Servers } from "../../e2e/harness/data/scene.js";
import type { Writers } from "../../e2e/harness/data/writers.js";
import type { HostName, TicketsNetwork } from "../../e2e/harness/tickets/network.js";

export interface Contestant {
  readonly network: TicketsNetwork;
  readonly servers: Servers;
  readonly writers: Writers;
  /** Starts the writers, and waits until new rows reach the standby and it could take over. Returns the primary. */
  settle(): Promise<HostName>;
  /** Asks for a planned move. */
  moveTo(site: HostName): Promise<void>;
  /** Replaces a plain kill, for a contestant that must be told of it. */
  killServer?(site: HostName): Promise<void>;
  /** Signals the process that manages a site's server. */
  signalManager(site: HostName, signal: NodeJS.Signals): void;
  /** The ends of the logs, for when something went wrong. */
  tails(): string;
  destroy(): Promise<void>;
}
