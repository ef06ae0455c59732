/** Whether a certificate that a check was shown is about to expire. */
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { oneLine } from "../../io/log/printable.js";

const DAY_MS = 86_400_000;
/** The warning is reworded, and so sent again, when fewer than this many days are left. */
const STAGES = [14, 7, 1] as const;
/** Automatic renewal is usually due with a third of the lifetime left, so by this share it is overdue. */
const OVERDUE_SHARE = 1 / 6;

/** The warning about the first to end of the chain's overdue certificates, worded alike by all witnesses. */
export function expiryOf(socket: TLSSocket, where: string): string | undefined {
  const chain: DetailedPeerCertificate[] = [];
  // A root is its own issuer.
  for (let one = socket.getPeerCertificate(true); one && !chain.includes(one); one = one.issuerCertificate)
    chain.push(one);
  const nowMs = Date.now();
  const endOf = (one: DetailedPeerCertificate): number => Date.parse(one.valid_to);
  const isOverdue = (one: DetailedPeerCertificate): boolean => {
    const windowMs = Math.min(STAGES[0] * DAY_MS, OVERDUE_SHARE * (endOf(one) - Date.parse(one.valid_from)));
    const leftMs = endOf(one) - nowMs;
    // Nobody depends on one that expired long ago, or that verification did without.
    return Math.abs(leftMs) < windowMs && (leftMs > 0 || !socket.authorized);
  };
  const [first] = chain.filter(isOverdue).sort((a, b) => endOf(a) - endOf(b));
  if (first === undefined) return undefined;
  const days = STAGES.findLast((stage) => endOf(first) - nowMs < stage * DAY_MS);
  const ends = endOf(first) <= nowMs ? "expired" : `expires within ${days === 1 ? "a day" : `${days} days`},`;
  const name = oneLine(String(first.subject?.CN ?? first.subjectaltname ?? first.serialNumber), 64);
  const time = new Date(endOf(first)).toISOString().replace(".000", "");
  const [what, remedy] =
    first === chain[0]
      ? ["certificate", "renew it, and reload the service"]
      : ["CA certificate", "replace it in the service's chain, or among the trusted CAs"];
  return `the ${what} "${name}" of ${where} ${ends} at ${time}: ${remedy}`;
}
