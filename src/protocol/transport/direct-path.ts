/**
 * The failsafe's direct path, which needs no witness: a holder dials the failsafe members, and a member answers
 * over the same streams (direct-port.ts).
 *
 * Invariant: lease requests leave, and promises arrive, only over connections that this agent has dialled. So an
 * agent's key alone, which cannot be revoked here, is not enough to promise in its name: that also takes its address.
 */
import type { FailsafeMessage } from "../../core/model/agents/failsafe.js";
import { DIRECT_FRAME_BYTES_MAX } from "../../io/limits/peers.js";
import { type HostPort, splitHostPort } from "../../io/net/host-port.js";
import type { TlsEndpoint } from "../../io/tls/certificate-policy.js";
import { TlsDialer } from "../../io/tls/dialer.js";
import { AgentLink, type AgentLinkOptions, type LinkContext } from "./agent-link.js";
import type { DirectPort } from "./direct-port.js";
import { DIRECT_STREAM_PATH } from "./wire/agent-stream.js";

export interface DirectOptions {
  /** Null: this agent dials others, but cannot be dialled. */
  readonly listen: HostPort | null;
  /** Resolves when the port may be bound. Absent: at once. */
  readonly mayListen?: Promise<void> | undefined;
  /** Absent: plain TCP. */
  readonly tls: TlsEndpoint | undefined;
  /** Called while a socket is read. */
  readonly onMessage: (message: FailsafeMessage) => void;
}

interface Member {
  readonly address: string;
  readonly link: AgentLink;
  askedMs: number;
}

/** A link is closed when its agent has not been asked for this long: it is no longer a failsafe member. Unit: ms. */
const UNUSED_MS = 60_000;

export class DirectPath {
  readonly #context: LinkContext;
  readonly #options: DirectOptions;
  readonly #members = new Map<string, Member>();
  #port: DirectPort | null = null;
  #isClosed = false;

  constructor(context: LinkContext, options: DirectOptions) {
    this.#context = context;
    this.#options = options;
    const { listen } = options;
    if (listen === null) return;
    // Loaded in the background: after a restart, the running lease depends on the first lease request.
    Promise.all([import("./direct-port.js"), options.mayListen])
      .then(([{ DirectPort }]) => {
        if (!this.#isClosed) this.#port = new DirectPort(context, { ...options, listen });
      })
      .catch((thrown: unknown) =>
        context.log.error({ code: "internal", err: thrown }, `cannot listen for agents: ${String(thrown)}`),
      );
  }

  /** `frame`: the message, encoded as an `AgentFrame`. `address`: where its receiver listens; null: nowhere. */
  send(message: FailsafeMessage, frame: Buffer, address: string | null): void {
    if (message.kind === "promise") return this.#port?.send(message);
    if (this.#members.get(message.to)?.address !== address) this.#replace(message.to, address);
    const member = this.#members.get(message.to);
    if (member === undefined) return;
    member.askedMs = this.#context.nowMs();
    member.link.send(message.kind, frame);
  }

  sweep(nowMs: number): void {
    for (const [agent, { link, askedMs }] of this.#members)
      if (nowMs - askedMs > UNUSED_MS) this.#replace(agent, null);
      else link.sweep(nowMs);
    this.#port?.sweep(nowMs);
  }

  close(): void {
    this.#isClosed = true;
    for (const agent of this.#members.keys()) this.#replace(agent, null);
    this.#port?.close();
  }

  #replace(agent: string, address: string | null): void {
    const context = this.#context;
    this.#members.get(agent)?.link.close("the link to this agent is no longer needed");
    this.#members.delete(agent);
    if (address === null || this.#isClosed) return;
    const found = splitHostPort(address);
    if (typeof found === "string")
      return context.quiet.warn(
        `address ${agent}`,
        { code: "TRANSPORT_ADDRESS_INVALID", peer: agent },
        `the address ${JSON.stringify(address)} of agent ${agent} ${found}: correct \`listen\` in its file`,
      );
    const link = linkToAgent(context, agent, found, this.#options.tls, ({ panelMessage: message }) => {
      if (message?.kind === "promise" && message.from === agent) this.#options.onMessage(message);
    });
    this.#members.set(agent, { address, link, askedMs: context.nowMs() });
    link.sweep(context.nowMs());
  }
}

/** A link to the `listen` port of an agent. It dials at its first sweep. */
export function linkToAgent(
  context: LinkContext,
  agent: string,
  address: HostPort,
  tls: TlsEndpoint | undefined,
  onFrame: AgentLinkOptions["onFrame"],
): AgentLink {
  return new AgentLink(context, {
    kind: "agent",
    peer: agent,
    addresses: [address],
    method: { path: DIRECT_STREAM_PATH, answerBytes: DIRECT_FRAME_BYTES_MAX },
    secure: tls === undefined ? null : new TlsDialer(tls, agent, () => false, "agent"),
    onFrame,
  });
}
