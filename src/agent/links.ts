/**
 * An agent's links to witnesses and agents, which are opened before the rest of it runs.
 *
 * Dialling takes several round trips, and a new process runs its TLS code for the first time. After a restart the last
 * lease is running out meanwhile, so this overlaps with the work on the host, and in a reload precedes the handover.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../config/agent-file.js";
import type { GroupPorts } from "../config/endpoints.js";
import {
  type AgentTransport,
  type AgentTransportOptions,
  openAgentTransport,
} from "../protocol/transport/agent-transport.js";
import { type MemberList, tooOld } from "../protocol/transport/wire/agent-stream.js";

type Receiver = Required<
  Pick<
    AgentTransportOptions,
    | "onReply"
    | "onMessage"
    | "onReconnected"
    | "onPrompted"
    | "onOrder"
    | "onLeaveQuery"
    | "onBack"
    | "onMembers"
    | "onPorts"
  >
>;

/** How long a successor waits for witnesses that it has not reached, and how often it looks. Unit: ms. */
const REACH_MS = { limit: 1500, every: 10 } as const;

export class Links {
  readonly transport: AgentTransport;
  /** Null: whatever arrives is for the process that still runs, or will be repeated. */
  #receiver: Receiver | null = null;
  #members: MemberList | null = null;
  #ports: readonly GroupPorts[] = [];
  #allowListening = (): void => undefined;

  constructor(
    { cluster, agent, site, witnesses, listen }: AgentConfig,
    options: Pick<AgentTransportOptions, "incarnation" | "tls" | "pins" | "log" | "members">,
  ) {
    this.transport = openAgentTransport({
      cluster,
      agent,
      site,
      witnesses,
      listen,
      ...options,
      mayListen: new Promise((resolve) => {
        this.#allowListening = resolve;
      }),
      onReply: (reply, from) => this.#receiver?.onReply(reply, from),
      onMessage: (message, isDirect) => this.#receiver?.onMessage(message, isDirect),
      onReconnected: () => this.#receiver?.onReconnected(),
      onPrompted: () => this.#receiver?.onPrompted(),
      onOrder: async (order) => this.#receiver?.onOrder(order),
      onLeaveQuery: async (query) => this.#receiver?.onLeaveQuery(query),
      onMembers: (members) => {
        this.#members = members;
        this.#receiver?.onMembers(members);
      },
      onPorts: (ports) => {
        this.#ports = ports;
        this.#receiver?.onPorts(ports);
      },
      onBack: (from) => this.#receiver?.onBack(from),
    });
  }

  /**
   * Resolves when every witness has answered, or has had enough time. Rejects if one is too old for this release: the
   * running agent may depend on it.
   */
  async reached(): Promise<void> {
    const endMs = performance.now() + REACH_MS.limit;
    while (performance.now() < endMs && !this.transport.contacts().every(({ isUp }) => isUp))
      await sleep(REACH_MS.every);
    const old = this.transport.contacts().find(({ isTooOld }) => isTooOld);
    if (old === undefined) return;
    const message = `${tooOld("witness", old.witness)}: upgrade the witnesses first, and reload again; the agent keeps running`;
    throw Object.assign(new Error(message), { code: "reload_failed" });
  }

  /** From now on this process is the agent. */
  attach(receiver: Receiver): void {
    this.#receiver = receiver;
    if (this.#members !== null) receiver.onMembers(this.#members);
    receiver.onPorts(this.#ports);
    this.#allowListening();
  }
}
