/**
 * Takes back what an invitation gave to a machine that did not finish joining: its place, and its certificate.
 *
 * A revocation covers all earlier certificates of the name too, so it is left to the operator while one may be in use.
 */
import type { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { CliError } from "../exit-codes.js";
import type { InviteOptions, Newcomer } from "./cluster.js";

/** What an invitation has given out. */
export interface Given {
  readonly newcomer: Newcomer;
  readonly certificate: X509Certificate;
  /** `admit` was called, whatever its outcome. */
  readonly mayBeAdmitted: boolean;
  /** Another machine has had a certificate of that name. */
  readonly hasFormer: boolean;
}

/** Resolves with what to tell the operator, also if the cluster refuses or cannot be reached. */
export async function takeBack(client: AdminClient, given: Given, options: InviteOptions): Promise<string[]> {
  const { newcomer, mayBeAdmitted } = given;
  const isGone = !mayBeAdmitted || (await newcomer.dismiss().catch(asText)) === true;
  const left = isGone ? [] : [`Still to do: ${newcomer.unfinished}.`];
  // It had that key before, and has gained nothing.
  if (newcomer.needsFormerKey) return left;
  const name = nameOf(newcomer);
  const obstacle = await revoke(client, given, options).catch(asText);
  if (obstacle !== null) return [...left, ...stillWorks(given, obstacle, options)];
  const former = `So are its earlier ones: if that machine returns, it needs \`pointsman tls renew ${name}\`.`;
  return [`The certificate of ${name} is revoked.`, ...(given.hasFormer ? [former] : []), ...left];
}

/** Says why the certificate was not revoked, and how to do that. */
export function stillWorks({ newcomer, hasFormer }: Given, why: string, { dir }: InviteOptions): string[] {
  const name = nameOf(newcomer);
  const all = `  pointsman access revoke ${name} --force`;
  const said = `The new certificate of ${name} still works: ${why}.`;
  if (!hasFormer) return [said, "To revoke it:", all];
  return [
    said,
    "To revoke it together with the earlier machine's:",
    all,
    `To keep that machine, run \`pointsman tls renew ${name}\` and copy the files to it, then:`,
    `  ${revokeOlderLine(newcomer, dir)}`,
  ];
}

/** The command that revokes all certificates of the name but the one in the CA's folder. */
export function revokeOlderLine(newcomer: Newcomer, dir: string): string {
  const { kind, name } = newcomer;
  const file = shellWord(`${dir}/${kind === "agent" ? "agent-" : ""}${name}/${kind}.crt`);
  return `pointsman access revoke ${nameOf(newcomer)} --older-than ${file}`;
}

/** Resolves with null, or with the reason for leaving it. */
async function revoke(
  client: AdminClient,
  { newcomer, certificate }: Given,
  { by }: InviteOptions,
): Promise<string | null> {
  const obstacle = await newcomer.inUse();
  if (obstacle !== null) return obstacle;
  const untilWallMs = Date.parse(certificate.validFrom);
  // Forced, because a lost or silent machine keeps its name in the cluster.
  await client.revokeAccess({ name: nameOf(newcomer), untilWallMs, by, force: true });
  // Certificate times are in whole seconds, so the next invitation must issue its own in a later one.
  await sleep(Math.max(0, Math.min(1000, untilWallMs + 1000 - Date.now())));
  return null;
}

function nameOf({ kind, name }: Newcomer): string {
  return `${kind}/${name}`;
}

function asText(error: unknown): string {
  if (error instanceof AdminError || error instanceof CliError) return error.message;
  throw error;
}
