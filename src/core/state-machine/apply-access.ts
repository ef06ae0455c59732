/**
 * `access_grant` and `access_revoke`: the lists of tokens and of revoked certificates (model/access.ts).
 *
 * Invariant: a revocation of certificates is never dropped, and its time only grows.
 */
import { type Access, type AccessCommand, NO_ACCESS } from "../model/access.js";
import { type Refusal, refuse } from "../model/admin.js";
import type { State } from "../model/state.js";
import { auditEvent, type Change, refused } from "./change.js";
import { invitationRefusal, withInvitation } from "./invitations.js";

/** The maximum number of entries in each list. */
const ENTRIES_MAX = 1000;

/** Why the command cannot be applied to this state; null: it can. */
export function accessRefusal(state: State, command: AccessCommand): Refusal | null {
  if (command.kind === "access_invite") return invitationRefusal(state.access ?? NO_ACCESS, command);
  const { kind, name } = command;
  const { tokens, revocations } = state.access ?? NO_ACCESS;
  const isKnown = [...tokens, ...revocations].some((one) => one.name === name);
  if (kind === "access_grant") {
    if (isKnown)
      return refuse(
        "token_exists",
        `there is a token ${name} already: revoke it first, or choose another name`,
      );
    return tokens.length < ENTRIES_MAX
      ? null
      : refuse("invalid", `there are ${ENTRIES_MAX} tokens, which is the limit: revoke some first`);
  }
  if (isKnown) return null;
  if (!name.includes("/"))
    return refuse(
      "unknown_token",
      `there is no token ${name}: \`pointsman access list\` shows them. To revoke a certificate, give its kind too, as in operator/${name}`,
    );
  return revocations.length < ENTRIES_MAX
    ? null
    : refuse(
        "invalid",
        `${ENTRIES_MAX} names are revoked, which is the limit: replace the certificate authority`,
      );
}

/** Applies the command, unless another one has made it impossible since the leader checked it. */
export function changeAccess(state: State, command: AccessCommand): Change {
  const refusal = accessRefusal(state, command);
  if (refusal !== null) return refused(refusal.message);
  const before = state.access ?? NO_ACCESS;
  const { access, what } =
    command.kind === "access_invite" ? withInvitation(before, command) : changed(before, command);
  const message = `${what} by ${command.by}`;
  return {
    kind: "changed",
    state: { ...state, access: { ...before, ...access } },
    // Not a record kind of its own, or older command-line clients could no longer read the history.
    events: [auditEvent("access", null, message)],
  };
}

function changed(
  { tokens, revocations }: Access,
  command: Exclude<AccessCommand, { kind: "access_invite" }>,
): { readonly access: Access; readonly what: string } {
  const { name } = command;
  if (command.kind === "access_grant") {
    const { role, sha256, expiresWallMs } = command;
    const access = { tokens: [...tokens, { name, role, sha256, expiresWallMs }], revocations };
    return { access, what: `token ${name} with the role ${role} is granted` };
  }
  if (!name.includes("/")) {
    const access = { tokens: tokens.filter((token) => token.name !== name), revocations };
    return { access, what: `token ${name} is revoked` };
  }
  const before = revocations.find((one) => one.name === name);
  const untilWallMs = Math.max(before?.untilWallMs ?? 0, command.untilWallMs);
  const others = revocations.filter((one) => one !== before);
  return {
    access: { tokens, revocations: [...others, { name, untilWallMs }] },
    what: `certificates of ${name} are revoked`,
  };
}
