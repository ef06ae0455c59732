/** What a witness asks of the agent on a balancer's host, what that answers, and what the agent's file says. */

import { DriverError } from "../../io/driver-error.js";

/** One query or change. Each may be repeated. */
export interface BalancerOrder {
  /**
   * `check`: could a switch to `site` under `epoch` be made? `drain`: no new session goes anywhere. `switch`: sessions
   * go to `site`. `verify`: the same, no other server can get them, and one of its own accepts a connection.
   */
  readonly action: "check" | "drain" | "switch" | "verify";
  readonly group: string;
  readonly site: string;
  readonly epoch: number;
}

export interface BalancerAnswer {
  /** `ok`, or one of `BALANCER_CODES`, or `stale_epoch` or `foreign_change`. */
  readonly code: string;
  /** After a `check` that is `ok`, further lines hold its findings (findings.ts). */
  readonly message: string;
  /** The order changed something. */
  readonly changed: boolean;
  /** After `drain`: the sessions that are still open at other sites than the order's. */
  readonly sessions: number;
}

/** Asks one agent. Null: it gave no answer. `isSent`: it may have got the order. Never rejects. */
export type AskBalancer = (
  agent: string,
  order: BalancerOrder,
  limits: { readonly timeoutMs: number; readonly signal: AbortSignal },
) => Promise<{ readonly answer: BalancerAnswer | null; readonly isSent: boolean }>;

export const BALANCER_CODES = {
  balancer_unreachable: "the agent on a balancer's host is not connected to this witness, or does not answer",
  balancer_not_configured: "the agent's file lacks the group, or the servers of one of its sites",
  balancer_down: "nginx is not running",
  balancer_failed: "nginx or ipvsadm refused the change",
  balancer_not_ready: "no server of the new site accepts a connection from the balancer's host",
  balancer_ineffective: "a server or setting that the agent does not manage keeps clients from the new site",
  balancer_at_risk:
    "a warning: a switch of the balancer may fail, or miss some clients; the message says why",
} as const;

/** A fault that does not keep the agent from changing the balancer. */
export interface BalancerFinding {
  readonly code: keyof typeof BALANCER_CODES;
  readonly message: string;
}

/** What keeps an order from being carried out; the message names the remedy. */
export class BalancerError extends DriverError<keyof typeof BALANCER_CODES> {
  override readonly name = "BalancerError";

  constructor(message: string, code: BalancerError["code"] = "balancer_failed") {
    super(code, message);
  }
}

export interface Server {
  readonly site: string;
  /** An IP address, without brackets. */
  readonly host: string;
  /** 0: IPVS keeps the port that the client asked for. */
  readonly port: number;
  /** As in nginx: `weight=2`, `backup`. IPVS knows only the weight. */
  readonly parameters: readonly string[];
}

/** What the settings of every kind have: the group whose balancer it is, and its servers. */
export interface BalancerBase {
  readonly group: string;
  readonly servers: readonly Server[];
}

/** The last order that a balancer took. `site` null: it was drained under that epoch. */
export interface Setting {
  readonly group: string;
  readonly epoch: number;
  readonly site: string | null;
}

export interface Sessions {
  readonly count: number;
  /** Why the count may be too high. */
  readonly warning?: string;
}

/** One kind of balancer. Every method rejects with `BalancerError`. */
export interface Balancer {
  /** Whether its servers can be tried with a TCP connection. */
  readonly isTcp: boolean;
  /** Whether it tries the next server when one refuses a client. */
  readonly skipsDeadServers: boolean;
  /** Whether it combines the changes of several groups, which then need not wait for each other. */
  readonly batchesChanges: boolean;
  /** A command that prints the settings that a reboot loses; null: it loses none. */
  readonly volatileSettings: string | null;
  /** Makes what the balancer needs before the first order. */
  prepare(): Promise<void>;
  /** `setting` null: it never took an order. `isInForce` false: the setting was lost, or never took effect. */
  read(): Promise<{ readonly setting: Setting | null; readonly isInForce: boolean }>;
  /** Rejects if the file of `set` could not be written; changes nothing. */
  tryWrite(): Promise<void>;
  /**
   * Looks at the whole balancer for what defeats a switch to `site` (null: to any site). Rejects if the change itself
   * would fail; changes nothing.
   */
  inspect(site: string | null): Promise<BalancerFinding[]>;
  /** Resolves when it is in force. */
  set(setting: Setting): Promise<void>;
  /** What is still open at these servers while a drain is in force. */
  sessions(servers: readonly Server[]): Promise<Sessions>;
}
