/** The checks of `pointsman tls check` on all witnesses, and of `config check --witness` on this machine's files. */

import { X509Certificate } from "node:crypto";
import { isIP, type Socket } from "node:net";
import { Duplex, PassThrough } from "node:stream";
import type { StatusReport } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { TlsAcceptor } from "../../io/tls/acceptor.js";
import type { Credentials } from "../../io/tls/credentials.js";
import { TlsFiles } from "../../io/tls/files.js";
import { startHandshake } from "../../io/tls/handshake.js";
import { expiryWarning, hostsOf } from "../../io/tls/warnings.js";
import type { CaChange, TlsCheck } from "../../text/tls.js";
import { span } from "../../text/words.js";
import { CliError } from "../exit-codes.js";
import { machinesOf } from "../render/agents.js";
import { askRequest } from "../request/ask.js";
import type { AskOptions } from "../request/options.js";
import { changeAmong, progressOf, trustOf } from "./ca-progress.js";

/** An unauthenticated client last seen longer ago than this may have credentials by now. Unit: ms. */
const RECENT_MS = 300_000;

/**
 * Asks the given addresses, and every other member at its admin address. Throws `CliError` if nobody answers.
 * `intended`: the stage of the CA's folder; null: only the machines tell whether the CA is being replaced.
 */
export async function checkTls(
  options: AskOptions,
  note: (text: string) => void,
  intended: CaChange | null = null,
): Promise<TlsCheck> {
  const ask = async (address: readonly string[]): Promise<StatusReport> =>
    (await askRequest({ ...options, address }, note, { kind: "status", linearizable: false }, "status"))
      .status;
  const tryAt = (address: string): Promise<StatusReport | string> =>
    ask([address]).catch((error: unknown) => {
      if (error instanceof CliError && error.code === "tls_required")
        return "asking it needs a login: run this where the CA's folder is, or give --identity";
      if (error instanceof CliError) return error.message;
      throw error;
    });
  const first = await ask(options.address);
  const given = await Promise.all(options.address.map(tryAt));
  const members =
    first.members.length > 0
      ? first.members.map(({ member }) => member)
      : [{ witness: first.witness, admin: "" }];
  const witnesses = await Promise.all(
    members.map(async ({ witness, admin }) => {
      const found =
        [first, ...given].find((one) => typeof one !== "string" && one.witness === witness) ??
        (await tryAt(admin));
      return evaluate(
        witness,
        typeof found === "string" || found.witness === witness
          ? found
          : `${found.witness} answers at ${admin}: give the right --address`,
      );
    }),
  );
  const reported = witnesses.flatMap(({ witness, tls }) => [
    `witness/${witness}`,
    ...(tls?.certificates ?? []).map(({ name }) => name),
    ...(tls?.absent ?? []),
  ]);
  const machines = [...new Set([...machinesOf(first), ...reported])].map((name) => trustOf(name, witnesses));
  const change = intended ?? changeAmong(machines);
  const replacement = change && progressOf(change, machines, witnesses);
  const ok = witnesses.every(({ problems }) => problems.length === 0) && !replacement?.waiting.length;
  return { ok, witnesses, machines, replacement };
}

function evaluate(witness: string, found: StatusReport | string): TlsCheck["witnesses"][number] {
  if (typeof found === "string") return { witness, tls: null, problems: [found], remarks: [] };
  const { tls = null } = found;
  if (tls === null || tls.mode === "off")
    return { witness, tls, problems: ["its configuration has no `tls`"], remarks: [] };
  const callers = (isLately: boolean): string[] =>
    tls.unproven
      .filter(({ ageMs }) => ageMs < RECENT_MS === isLately)
      .map(({ who, ageMs }) => `${who} has no certificate or token (last seen ${span(ageMs)} ago)`);
  const warnings = tls.warnings
    .filter(({ code }) => code !== "tls_prefer")
    .map(({ code, message }) => `${message} [${code}]`);
  const seen = [...tls.certificates.map(({ name }) => name), ...tls.unproven.map(({ who }) => who)];
  const absent = [...new Set([...machinesOf(found), ...(tls.absent ?? [])])]
    .filter((name) => !seen.includes(name))
    .map((name) => `${name} is not connected: it is down, or its log says why a certificate is refused`);
  return { witness, tls, problems: [...warnings, ...absent, ...callers(true)], remarks: callers(false) };
}

export interface TlsFinding {
  readonly code: "tls_files" | "certificate_expires" | "certificate_hosts";
  readonly path: readonly string[];
  readonly message: string;
  readonly remedy: string;
  readonly isError: boolean;
}

/** What is wrong with the key and certificate of that witness on this machine. */
export async function checkTlsFiles({ tls, witnesses }: ClusterConfig, id: string): Promise<TlsFinding[]> {
  if (tls === undefined) return [];
  const files = new TlsFiles({
    directory: tls.directory,
    kind: "witness",
    id,
    isOptional: false,
    log: { info() {}, error() {} },
  });
  await files.read();
  const { current, problem } = files;
  const path = ["tls"];
  if (current === null || problem !== null)
    return [
      {
        code: "tls_files",
        path,
        message: problem ?? "",
        remedy: "`pointsman tls init` makes the files.",
        isError: true,
      },
    ];
  const findings: TlsFinding[] = [];
  const fault = await handshakeFault(current);
  if (fault !== null)
    findings.push({
      code: "tls_files",
      path,
      message: `a TLS handshake with the files in ${tls.directory} fails: ${fault}`,
      remedy: "Check the constraints and key usages of every CA above the certificate.",
      isError: true,
    });
  const expiry = expiryWarning([current.identity]);
  if (expiry !== null)
    findings.push({
      ...expiry,
      code: "certificate_expires",
      path,
      isError: tls.expired === "refuse" && current.identity.expiresWallMs < Date.now(),
    });
  const certificate = new X509Certificate(current.pem.cert);
  const hosts = witnesses.filter((one) => one.id === id).flatMap(hostsOf);
  const missing = hosts.filter(
    (host) => (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) === undefined,
  );
  if (missing.length > 0)
    findings.push({
      code: "certificate_hosts",
      path,
      message: `the certificate does not name ${missing.join(", ")}, so curl, grpcurl and Prometheus refuse it there`,
      remedy: `Run \`pointsman tls renew witness/${id} ${hosts.map((host) => `--host ${host}`).join(" ")}\`.`,
      isError: false,
    });
  return findings;
}

/**
 * Runs a witness's handshake with itself, in memory, because OpenSSL enforces rules that reading the files does not
 * show. Returns the objection of either side, or null.
 */
function handshakeFault(current: Credentials): Promise<string | null> {
  const [up, down] = [new PassThrough(), new PassThrough()];
  const end = (readable: PassThrough, writable: PassThrough): Socket =>
    Duplex.from({ readable, writable }).on("error", () => {}) as Socket;
  const [client, server] = [end(down, up), end(up, down)];
  return new Promise<string | null>((resolve) => {
    server.once("close", () => resolve("the listening side gave up"));
    new TlsAcceptor({ files: { current }, protocol: "h2", minVersion: "TLSv1.3" }, (_, proof) =>
      resolve(proof.kind === "invalid" ? proof.what : null),
    ).accept(server);
    startHandshake(client, current, (result) => {
      if (result.kind !== "verified") resolve(result.what);
    });
  }).finally(() => client.destroy());
}
