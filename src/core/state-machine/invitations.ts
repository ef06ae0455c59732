/**
 * `access_invite`: the stages of invitations, so that every witness can say what became of one.
 *
 * Invariants: an invitation is used by one key; one that has ended stays so; a name has one pending invitation.
 */
import { type Access, type AccessCommand, type Invitation, isPending } from "../model/access.js";
import { type Refusal, refuse } from "../model/admin.js";

/** Older ones are forgotten, and then refused as unknown. */
const INVITATIONS_MAX = 100;

/** Why the invitation cannot enter that stage; null: it can. */
export function invitationRefusal({ invitations = [] }: Access, next: Invitation): Refusal | null {
  const known = invitations.find(({ id }) => id === next.id);
  const outdated = (why: string): Refusal => refuse("outdated", `the invitation for ${next.name} ${why}`);
  if (known === undefined) return next.stage === "open" ? null : outdated("is not known");
  if (!isPending(known)) return outdated(`has ended (${known.stage})`);
  if (next.stage === "open" || next.name !== known.name) return outdated("has the id of another one");
  return known.stage === "used" && next.key !== known.key ? outdated("was used by another machine") : null;
}

/** `what` is stored in the history, followed by "by NAME". */
export function withInvitation(
  access: Access,
  { id, name, stage, key, host }: Extract<AccessCommand, { kind: "access_invite" }>,
): { readonly access: Access; readonly what: string } {
  const others = (access.invitations ?? [])
    .filter((one) => one.id !== id)
    .map((one): Invitation => (one.name === name && isPending(one) ? { ...one, stage: "withdrawn" } : one));
  const what = {
    open: `${name} is invited`,
    used: `${name} at ${host} is issued a certificate`,
    joined: `${name} at ${host} has joined, invited`,
    expired: `the invitation for ${name} has expired; it was made`,
    withdrawn: `the invitation for ${name} is withdrawn`,
  }[stage];
  const invitations = [...others, { id, name, stage, key }].slice(-INVITATIONS_MAX);
  return { access: { ...access, invitations }, what };
}
