/** `pointsman access`: tokens for programs, and the revocation of tokens and certificates. */

import type { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, Option } from "commander";
import { type AccessReport, TOKEN_ROLES, type Token } from "../../core/model/access.js";
import { certificatesIn, readTlsFile } from "../../io/tls/credentials.js";
import { DAY_MS, readIdentity } from "../../io/tls/verify.js";
import { columns } from "../../text/table.js";
import { type Cli, printable } from "../../text/terminal.js";
import { instant } from "../../text/words.js";
import { usageError } from "../exit-codes.js";
import { machinesOf } from "../render/agents.js";
import { askRequest, withClient } from "../request/ask.js";
import {
  type ChangeOptions,
  type ClientOptions,
  daysOption,
  parseName,
  withChangeOptions,
  withClientOptions,
} from "../request/options.js";
import { writeAndPrint } from "../request/write.js";

export function registerAccess(program: Command, cli: Cli, user: string): void {
  const access = program.command("access").description("grant and revoke tokens, and revoke certificates");
  const list = access
    .command("list", { isDefault: true })
    .description("show the tokens and the revoked certificates (the default)");
  withClientOptions(list).action(async (options: ClientOptions) => {
    const { report } = await askRequest(options, cli.note, { kind: "access" }, "access");
    if (options.json) cli.json(report);
    else cli.out(renderAccess(printable(report)));
  });
  registerGrant(access, cli, user);
  registerRevoke(access, cli, user);
}

function registerGrant(access: Command, cli: Cli, user: string): void {
  const command = access
    .command("grant")
    .description("create a token for a program, and print it once")
    .argument("<name>", "name of the token, as shown in the history", parseName)
    .addOption(new Option("--role <role>", "role of the token").choices(TOKEN_ROLES).default("viewer"))
    .addOption(daysOption("validity period").default(365));
  withChangeOptions(command, user).action(
    async (name: string, options: ChangeOptions & { role: Token["role"]; days: number }) => {
      const { by, role, days } = options;
      const expiresWallMs = Date.now() + days * DAY_MS;
      const { index, token } = await withClient(options, cli.note, (client) =>
        client.grantAccess({ name, role, expiresWallMs, by }),
      );
      if (options.json) return cli.json({ index, name, role, expiresWallMs, token });
      cli.out(token);
      if (role === "heartbeat")
        return cli.note(
          `Token ${name} may send the heartbeat ${name.split(".")[0]}, and nothing else. Save it now: it cannot be shown again.`,
        );
      cli.note(
        `Token ${name} has the role ${role} until ${instant(expiresWallMs)}. Save it now: it cannot be shown again.`,
      );
    },
  );
}

function registerRevoke(access: Command, cli: Cli, user: string): void {
  const command = access
    .command("revoke")
    .description("revoke a token, or all certificates of a name issued so far")
    .argument("<name>", "the name of a token, or KIND/NAME such as operator/anna")
    .option(
      "--older-than <file>",
      "revoke only certificates older than this one, which must already be in use",
    )
    .option(
      "--force",
      "also revoke a certificate that a witness or an agent is using, or the last token of a heartbeat",
      false,
    );
  withChangeOptions(command, user).action(
    async (name: string, options: ChangeOptions & { olderThan?: string; force: boolean }) => {
      const { by, olderThan, force } = options;
      const kept = olderThan === undefined ? null : await readKept(olderThan, name);
      if (/^(witness|agent)\//.test(name)) await noteUnknownMachine(name, options, cli);
      const untilWallMs = kept === null ? Date.now() : Date.parse(kept.validFrom) - 1;
      const request = { kind: "access_revoke", name, untilWallMs, by, force } as const;
      await writeAndPrint(request, options, cli).catch(asUsageError);
      if (!name.includes("/")) return;
      cli.note(
        `Certificates dated after ${instant(untilWallMs)} still work. If your CA backdates them, as step-ca does by a minute, wait that long before you issue one.`,
      );
      cli.note(
        name.startsWith("witness/")
          ? "Agents and commands are not notified of the revocation: if the key was stolen, replace the CA too (docs/operate/certificates.md)."
          : "Witnesses do not know which certificates exist, so check the kind and the spelling of the name.",
      );
      // Certificate times are in whole seconds, so one issued by the next command must fall in a later second.
      await sleep(Math.max(0, Math.min(1000, untilWallMs + 1000 - Date.now())));
    },
  );
}

/** Scripts know a missing `--force` as a usage error. */
function asUsageError(error: Error): never {
  throw (error as { readonly code?: string }).code === "invalid" ? usageError(error.message) : error;
}

/** Points out a misspelt name. */
async function noteUnknownMachine(name: string, options: ClientOptions, cli: Cli): Promise<void> {
  const { status } = await askRequest(options, cli.note, { kind: "status", linearizable: false }, "status");
  const machines = machinesOf(status);
  if (!machines.includes(name)) cli.note(`${name} is not in the cluster, which has ${machines.join(", ")}.`);
}

/** The certificate that is to stay valid. */
async function readKept(path: string, name: string): Promise<X509Certificate> {
  const [certificate] = certificatesIn(await readTlsFile(path), path);
  if (readIdentity(certificate.subjectAltName ?? "")?.name === name) return certificate;
  throw usageError(`--older-than: ${path} is not a certificate of ${name}; give its new one`);
}

function renderAccess({ tokens, revocations }: AccessReport): string {
  const rows = [
    ...tokens.map((token) => [`token ${token.name}`, token.role, expiryOf(token)]),
    ...revocations.map(({ name, untilWallMs }) => [name, "revoked", `if issued by ${instant(untilWallMs)}`]),
  ];
  return rows.length === 0 ? "no token is granted, and no certificate is revoked" : columns(rows).join("\n");
}

function expiryOf({ expiresWallMs, acceptedAfterExpiry }: AccessReport["tokens"][number]): string {
  const date = instant(expiresWallMs);
  if (expiresWallMs >= Date.now()) return `expires ${date}`;
  return `expired ${date}${acceptedAfterExpiry ? ", but still accepted" : ""}`;
}
