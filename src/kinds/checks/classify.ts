/**
 * Classifies all socket and TLS errors by what they say about the target.
 *
 *   definite   someone at the target's address answered: refused, reset, spoke no TLS or HTTP, showed a bad certificate
 *   ambiguous  nobody did: timeouts, no route
 *   failed     it never left this machine: out of sockets, no local address, refused by the local firewall, or a name
 *              without a known address (prober.ts).
 *              Unknown codes, too: what we do not understand is no reason to move traffic.
 */

import type { ProbeResult } from "../../core/model/observation.js";
import { oneLine } from "../../io/log/printable.js";
import { isTlsCode } from "../../io/net/trust.js";

const DEFINITE = new Set(["ECONNREFUSED", "ECONNRESET", "EPIPE", "EPROTO", "ECONNABORTED"]);
const AMBIGUOUS = new Set([
  "ETIMEDOUT",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "EHOSTDOWN",
  // ICMP's "host isolated" and "protocol unreachable".
  "ENONET",
  "ENOPROTOOPT",
]);

const PHRASES: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused by",
  ECONNRESET: "connection reset by",
  EPIPE: "connection closed by",
  ECONNABORTED: "connection aborted by",
  EPROTO: "TLS handshake failed with",
  ETIMEDOUT: "connection timed out to",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "no route to the network of",
  EHOSTDOWN: "host is down:",
  EMFILE: "this witness has too many open files to probe",
  ENFILE: "this machine has too many open files to probe",
  EADDRNOTAVAIL: "this machine has no free local address to reach",
  ENOBUFS: "this machine has no network buffers left to probe",
  EACCES: "this machine's firewall blocks",
  EPERM: "this machine's firewall blocks",
  ENETDOWN: "this machine's network is down, so it cannot probe",
};

/** The result of a probe of `where` (host and port, for display) that raised `error` after `rttMs`. */
export function classify(error: unknown, where: string, rttMs: number): ProbeResult {
  // Several addresses were tried. If one is silent, a refusal by another says nothing about it. An address with no
  // route from here (usually IPv6) is not counted as one of the target's.
  if (error instanceof AggregateError && error.errors.length > 0) {
    const hasRoute = (inner: unknown): boolean => codeOf(inner) !== "ENETUNREACH";
    const errors = error.errors.some(hasRoute) ? error.errors.filter(hasRoute) : error.errors;
    const results = errors.map((inner) => classify(inner, where, rttMs));
    const found = (kind: ProbeResult["kind"]) => results.find((result) => result.kind === kind);
    return (
      found("ambiguous") ??
      found("definite") ??
      results[0] ?? { kind: "failed", text: `cannot reach ${where}` }
    );
  }
  const code = codeOf(error);
  const message = error instanceof Error ? error.message : String(error);
  const phrase = PHRASES[code];
  const text =
    phrase === undefined ? `${oneLine(message)} (${code || "no code"}), ${where}` : `${phrase} ${where}`;
  if (DEFINITE.has(code) || isTlsCode(code) || code.startsWith("HPE_"))
    return { kind: "definite", rttMs, text };
  return { kind: AMBIGUOUS.has(code) ? "ambiguous" : "failed", text };
}

/** The error's code. Linux reports two kinds of unreachable host with codes that look like local faults. */
function codeOf(error: unknown): string {
  const { code = "", syscall, message = "" } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
  // A blackhole route, which is often what remains when a site's route is withdrawn.
  if (code === "EINVAL" && syscall === "connect") return "ENETUNREACH";
  // ICMPv6's "administratively prohibited". If this machine itself refuses to connect, Node adds the local address.
  const wasSent = syscall === "recvmsg" || (syscall === "connect" && !message.includes(" - Local"));
  return code === "EACCES" && wasSent ? "EHOSTUNREACH" : String(code);
}
