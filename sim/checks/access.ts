/**
 * Revocations are permanent: every witness that has applied a revocation that its client saw accepted refuses the
 * certificates, or holds no earlier token of that name. Token names are unique. An invitation works once.
 */
import { type Access, type Invitation, NO_ACCESS } from "../../src/core/model/access.js";
import type { AskedRequest, Clients } from "../clients.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const NAME = "S2 RevokedStaysRevoked";

/** Returns the check to call at the end of the run. */
export function watchAccess(world: World, clients: Clients): () => void {
  /** Each access list that a witness held, with the highest index at which it did. */
  const held = new Map<Access, number>();
  world.watch({
    onState: ({ witness }) => {
      if (witness === null) return;
      const { access = NO_ACCESS, appliedIndex } = witness.state;
      held.set(access, Math.max(held.get(access) ?? 0, appliedIndex));
    },
  });
  return () => {
    checkInvitations(clients);
    for (const [access, index] of held) {
      if (new Set(access.tokens.map(({ name }) => name)).size < access.tokens.length)
        throw new Violation(NAME, `two tokens have the same name at ${index}: ${JSON.stringify(access)}`);
      const lost = clients.asked.find(
        (asked) => acceptedAt(asked) <= index && isLost(asked, access, clients),
      );
      if (lost !== undefined)
        throw new Violation(
          NAME,
          `${JSON.stringify(lost.request)} does not hold at ${index}: ${JSON.stringify(access)}`,
        );
    }
  };
}

function checkInvitations({ asked }: Clients): void {
  const last = new Map<string, Invitation>();
  const accepted = asked.filter((one) => Number.isFinite(acceptedAt(one)));
  // The answers do not show the order of requests that share a log entry.
  const rank = ({ request }: AskedRequest): number =>
    request.kind === "access_invite" ? ["open", "used", "joined"].indexOf(request.stage) : 0;
  for (const { request } of accepted.sort((a, b) => acceptedAt(a) - acceptedAt(b) || rank(a) - rank(b))) {
    if (request.kind !== "access_invite") continue;
    const before = last.get(request.id);
    if (before?.stage === "joined" || (before?.stage === "used" && before.key !== request.key))
      throw new Violation(NAME, `an invitation worked twice: ${JSON.stringify([before, request])}`);
    last.set(request.id, request);
  }
}

function acceptedAt({ answers: [answer] }: AskedRequest): number {
  return answer?.kind === "accepted" ? answer.index : Number.POSITIVE_INFINITY;
}

function isLost(asked: AskedRequest, { tokens, revocations }: Access, clients: Clients): boolean {
  if (asked.request.kind !== "access_revoke") return false;
  const { name, untilWallMs } = asked.request;
  if (name.includes("/"))
    return !revocations.some((one) => one.name === name && one.untilWallMs >= untilWallMs);
  // A simulated token's hash is the name of the client that granted it.
  const grantor = tokens.find((token) => token.name === name)?.sha256;
  return clients.asked.some((grant) => grant.name === grantor && acceptedAt(grant) < acceptedAt(asked));
}
