/**
 * DNS over UDP: small, quick, sent again with the same bytes when no answer comes, and over TCP when it does not fit.
 *
 * An answer that matches no open request (id, question, sender) is ignored, because an attacker's guess must not end
 * the exchange. After many of them the exchange falls back to TCP.
 */
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { lookup } from "node:dns";
import { isIP, isIPv6 } from "node:net";
import { UDP_WRONG_ANSWERS_MAX } from "../limits/dns.js";
import type { Deadline } from "../net/deadline.js";
import { awaitReply, type Channel, type Reply, socketError } from "./channel.js";
import type { Endpoint } from "./endpoint.js";
import { openTcp } from "./tcp.js";

/** The largest request that goes over UDP: what fits every path without fragments (DNS flag day 2020). Bytes. */
export const UDP_MAX_BYTES = 1232;

/**
 * How long to wait for an answer before resending: most paths between sites and a server's disk need less. Unit: ms.
 */
export const RESEND_MS = 200;

/** Each further pause is a quarter longer than the one before, up to a second. Unit: ms. */
export function nextPause(pauseMs: number): number {
  return Math.min(1.25 * pauseMs, 1000);
}

/** The cheap check that precedes all others. */
function hasSameId(answer: Buffer, request: Buffer): boolean {
  return answer.length >= 12 && answer.readUInt16BE(0) === request.readUInt16BE(0);
}

/** True when two messages have the same question; compared as bytes because an honest server copies the question. */
function isAnswerTo(answer: Buffer, request: Buffer): boolean {
  if ((answer.readUInt16BE(2) & 0x8000) === 0) return false;
  // FORMERR and the like may come without a question; the id and the connected socket must then suffice.
  if (answer.readUInt16BE(4) === 0) return (answer.readUInt16BE(2) & 0xf) !== 0;
  let end = 12;
  while (end < request.length && request[end] !== 0) end += 1 + (request[end] ?? 0);
  end += 5;
  return answer.subarray(12, end).equals(request.subarray(12, end));
}

/** How to exchange one packet. */
export interface UdpOptions {
  readonly deadline: Deadline;
  readonly signal: AbortSignal;
  /** First pause before the same packet is sent again; it grows. Unit: ms. */
  readonly resendAfterMs: number;
  /** Packets with the right id that fail this test are ignored. Default: compare the question. */
  readonly isAnswer?: (bytes: Buffer) => boolean;
  /** Called for each copy that is sent. */
  readonly onSend?: () => void;
}

/**
 * Resends a packet from a dedicated port until it is answered. Null: too many invalid answers arrived, so TCP must be
 * used. Throws `DnsError`.
 */
export function exchangeUdp(server: Endpoint, request: Buffer, options: UdpOptions): Promise<Reply | null> {
  const isAnswer = options.isAnswer ?? ((bytes: Buffer) => isAnswerTo(bytes, request));
  let copies = 0;
  let wrong = 0;
  return awaitReply<Reply | null>(
    options.deadline,
    options.signal,
    server,
    () => copies > 0,
    (resolve, reject) => {
      let end = (): void => {};
      const begin = (address: string): void => {
        const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
        let resend: NodeJS.Timeout | undefined;
        let waitMs = options.resendAfterMs;
        const send = (): void => {
          copies++;
          options.onSend?.();
          socket.send(request);
          // Lost packets are the normal case here; resend the same bytes with backoff.
          resend = setTimeout(send, waitMs);
          waitMs = nextPause(waitMs);
        };
        end = () => {
          clearTimeout(resend);
          socket.removeAllListeners();
          socket.on("error", () => {});
          socket.close();
        };
        // "Port unreachable" for the only packet sent is definite; for a repeated one the first may have arrived.
        socket.on("error", (error) => reject(socketError(error, server, copies > 1)));
        socket.on("message", (bytes) => {
          if (hasSameId(bytes, request) && isAnswer(bytes)) resolve({ bytes, copies });
          else if (++wrong > UDP_WRONG_ANSWERS_MAX) resolve(null);
        });
        // A connected socket receives "port unreachable" and accepts answers only from this server.
        socket.connect(server.port, address, (error?: Error) => {
          if (error === undefined || error === null) send();
          else reject(socketError(error, server, false));
        });
      };
      let isOver = false;
      if (isIP(server.host) !== 0) begin(server.host);
      // The socket's family depends on the resolved address.
      else
        lookup(server.host, (error, address) => {
          if (isOver) return;
          if (error === null) begin(address);
          else reject(socketError(error, server, false));
        });
      return () => {
        isOver = true;
        end();
      };
    },
  );
}

/** Whether this host has a route to that address at all; nothing is sent. */
export function hasRoute(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
    const end = (isThere: boolean): void => {
      socket.removeAllListeners();
      socket.close();
      resolve(isThere);
    };
    socket.once("error", () => end(false));
    socket.connect(53, address, (error?: Error | null) => end(error === undefined || error === null));
  });
}

/** True when the answer did not fit in a packet. */
export function isTruncated(answer: Buffer): boolean {
  return (answer.readUInt16BE(2) & 0x0200) !== 0;
}

/** A UDP socket per request; falls back to TCP when the answer is truncated or the request is too large. */
class UdpChannel implements Channel {
  readonly server: Endpoint;
  readonly #resendAfterMs: number;

  constructor(server: Endpoint, resendAfterMs: number) {
    this.server = server;
    this.#resendAfterMs = resendAfterMs;
  }

  nextId(): number {
    return randomInt(0x10000);
  }

  async exchange(request: Buffer, deadline: Deadline, signal: AbortSignal): Promise<Reply> {
    let copies = 0;
    if (request.length <= UDP_MAX_BYTES) {
      const resendAfterMs = this.#resendAfterMs;
      const onSend = (): void => void copies++;
      const reply = await exchangeUdp(this.server, request, { deadline, signal, resendAfterMs, onSend });
      if (reply !== null && !isTruncated(reply.bytes)) return reply;
    }
    const tcp = await openTcp(this.server, deadline, signal);
    try {
      const { bytes } = await tcp.exchange(request, deadline, signal);
      return { bytes, copies: copies + 1 };
    } finally {
      tcp.close();
    }
  }

  close(): void {}
}

/** A UDP channel; `resendAfterMs` is the first pause before the same packet is sent again (it grows). */
export function openUdp(server: Endpoint, resendAfterMs = RESEND_MS): Channel {
  return new UdpChannel(server, resendAfterMs);
}
