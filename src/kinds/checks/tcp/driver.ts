/**
 * TCP probe: a completed handshake means that the port is open. With `expect`, the target must also send that text.
 *
 * Another answer is definite only when the target hangs up after it. While the connection stays, the expected part may
 * be in a lost packet, so that is silence.
 */

import type { Socket } from "node:net";
import { memoize } from "../../../core/base/memoize.js";
import type { ProbeResult } from "../../../core/model/observation.js";
import { TCP_ANSWER_MAX } from "../../../io/limits/probes.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";
import { formatHostPort } from "../../../io/net/host-port.js";
import { type Attempt, attempt, type ProbeOptions } from "../attempt.js";
import { connect } from "../connect.js";
import type { CheckDriver } from "../driver.js";
import { quote } from "../http/response.js";
import { answerGreeting, Greeters, isGreeting } from "./mysql-greeting.js";
import type { TcpProbe } from "./spec.js";

/** The wait for a greeting that may never come, beyond two round trips, and for a known server's login. Unit: ms. */
const GREETING_MS = 100;
const LOGIN_MS = 5000;

/** By the signal that ends a prober, so that each has its own. */
const greetersOf = memoize((_: AbortSignal) => new Greeters());

/** Connects, exchanges data if configured, and hangs up. Never rejects. */
export async function probeTcp(spec: TcpProbe, options: ProbeOptions): Promise<ProbeResult> {
  const where = formatHostPort(spec);
  const greeters = greetersOf(options.signal);
  const received = new BoundedBytes(TCP_ANSWER_MAX);
  const takesOver = (self: Attempt, socket: Socket): boolean => {
    if (spec.send !== undefined || options.signal.aborted) return false;
    if (isGreeting(received.bytes)) greeters.onGreeted(where);
    else if (spec.expect !== undefined) return false;
    const isKnown = greeters.hasGreeted(where);
    if (!isKnown && !greeters.isDue(where)) return false;
    socket.removeAllListeners("data");
    const waitMs = isKnown ? LOGIN_MS : GREETING_MS + 2 * self.elapsedMs();
    answerGreeting(self, socket, received.bytes, waitMs, (hasGreeted) => {
      if (hasGreeted) greeters.onGreeted(where);
    });
    return true;
  };
  let stage = (): string => `no ${spec.tls === undefined ? "" : "TLS "}connection to ${where}`;
  const result = await attempt({ ...options, where, stage: () => stage() }, (self) =>
    connect(
      self,
      spec,
      options,
      (socket) => {
        const { send, expect } = spec;
        if (expect === undefined)
          return self.end({ kind: "ok", rttMs: self.elapsedMs(), text: `connected to ${where}` });
        stage = awaitAnswer(self, socket, received, expect, where);
        if (send !== undefined) socket.write(send);
      },
      (socket) => takesOver(self, socket),
    ),
  );
  if (result.kind !== "ok") greeters.onFailed(where);
  return result;
}

/** Ends the attempt when the answer is clear. Returns what describes the answer so far. */
function awaitAnswer(
  self: Attempt,
  socket: Socket,
  received: BoundedBytes,
  expect: string,
  where: string,
): () => string {
  const expected = Buffer.from(expect);
  const said = (): string =>
    received.bytes.length === 0
      ? `connected to ${where}, but no answer`
      : `${where} said ${quote(received.bytes.toString())}, but not ${quote(expect)}`;
  const end = (kind: "ok" | "definite", text: string): void =>
    self.end({ kind, rttMs: self.elapsedMs(), text });
  self.on(socket, "data", (chunk: Buffer) => {
    const from = Math.max(0, received.bytes.length - expected.length);
    const hasRoom = received.add(chunk);
    if (received.bytes.includes(expected, from)) end("ok", `${where} said ${quote(expect)}`);
    else if (!hasRoom) end("definite", `${said()} in its first ${TCP_ANSWER_MAX} bytes`);
  });
  self.on(socket, "end", () => end("definite", `${said()} before it hung up`));
  return said;
}

export const tcp: CheckDriver<TcpProbe> = {
  run: probeTcp,
  atAddress(check, addressOf) {
    const { host, tls } = check;
    const named = tls === undefined ? {} : { tls: { ...tls, serverName: tls.serverName ?? host } };
    return { ...check, ...named, host: addressOf(host) ?? host };
  },
};
