/** What the failover benchmark needs of a product that moves an address between two hosts. */
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Phases } from "../../e2e/harness/tickets/acts.js";
import type { HostName } from "../../e2e/harness/tickets/network.js";
import type { Watched } from "../../e2e/harness/tickets/watched.js";
import type { Span } from "../../e2e/harness/tickets/witnessed.js";

export interface Contestant {
  readonly watched: Watched;
  /** Holds its logs. */
  readonly directory: string;
  /** A common multiple of its timers' intervals, over which the faults are spread. Unit: ms. */
  readonly periodMs: number;
  /** Waits until one host serves and the other could take over. */
  calm(): Promise<unknown>;
  /** Moves the leader, if the product has one. */
  lead?(place: HostName | "c"): Promise<void>;
  killService(host: HostName): Promise<void>;
  startService(host: HostName): void;
  /** Asks for a planned move. */
  moveFrom(host: HostName): Promise<unknown>;
  /** The phases of the first move decided after `sinceMs`, as far as they lie in `span`. */
  phases?(sinceMs: number, span: Span): Promise<Phases | null>;
  destroy(): Promise<void>;
}

/** Copies a directory's logs to the folder `name` in POINTSMAN_E2E_KEEP, if that is set. */
export function keepLogs(directory: string, name: string): void {
  const keep = process.env["POINTSMAN_E2E_KEEP"];
  if (keep === undefined) return;
  for (const file of readdirSync(directory))
    if (file.endsWith(".log")) cpSync(join(directory, file), join(keep, name, file));
}
