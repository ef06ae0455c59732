/** TLS of a running witness or agent: its files, and its reports about them. */

import type { AgentConfig } from "../config/agent-file.js";
import { NO_ACCESS, type TlsReport } from "../core/model/access.js";
import type { ClusterConfig } from "../core/model/config.js";
import type { Log } from "../io/log/log.js";
import type { TlsEndpoint } from "../io/tls/certificate-policy.js";
import { TLS_DIRECTORY } from "../io/tls/credentials.js";
import { TlsFiles, type TlsFilesOptions } from "../io/tls/files.js";
import type { Logins } from "../io/tls/logins.js";
import { DAY_MS } from "../io/tls/verify.js";
import { EXPIRY_DAYS, expiringWithin, expiryWarning, modeWarning, tokenWarning } from "../io/tls/warnings.js";
import type { ConnectedMachine } from "../protocol/transport/listener.js";

/** An agent's TLS, with its files read once. It starts without them too, and waits for them. */
export async function openAgentTls(
  { tls, agent }: AgentConfig,
  log: TlsFilesOptions["log"],
): Promise<TlsEndpoint> {
  const { mode = "prefer", directory = TLS_DIRECTORY, expired = "accept" } = tls ?? {};
  const files = new TlsFiles({ directory, kind: "agent", id: agent, isOptional: mode === "prefer", log });
  await files.read();
  return { mode, expired, files, access: () => NO_ACCESS };
}

/** For the status of a witness. `config` is its own file. */
export function reportTls(
  config: ClusterConfig,
  logins: Logins,
  machines: readonly ConnectedMachine[],
): TlsReport {
  const { mode = "off", files = null } = logins.endpoint ?? {};
  const identities = [
    ...(files?.current ? [files.current.identity] : []),
    ...machines.flatMap(({ proof }) => (proof.kind === "verified" ? [proof.identity] : [])),
  ];
  const byName = new Map(identities.map(({ name, expiresWallMs }) => [name, { name, expiresWallMs }]));
  const certificates = [...byName.values()];
  const plain = new Set(machines.flatMap(({ name, proof }) => (proof.kind === "plain" ? [name] : [])));
  const tokens = logins.endpoint?.access().tokens ?? [];
  const warnings = [modeWarning(config), expiryWarning(certificates), tokenWarning(tokens)].flatMap((one) =>
    one === null ? [] : [{ code: one.code, message: `${one.message}. ${one.remedy}` }],
  );
  const problem = files?.problem ?? null;
  return {
    mode,
    certificates,
    unproven: mode === "prefer" ? [...[...plain].map((who) => ({ who, ageMs: 0 })), ...logins.unproven] : [],
    warnings: problem === null ? warnings : [{ code: "tls_files", message: problem }, ...warnings],
  };
}

/**
 * Watches the files, and warns now and once a day if the certificate is expiring. Returns the function that stops both.
 */
export function watchFiles(files: TlsFiles, log: Log): () => void {
  const warnOfExpiry = (): void => {
    const own = files.current === null ? [] : [files.current.identity];
    const warning = expiryWarning(own);
    if (warning === null) return;
    const level = expiringWithin(EXPIRY_DAYS.error, own).length > 0 ? "error" : "warn";
    log[level]({ code: warning.code }, `${warning.message}. ${warning.remedy}`);
  };
  warnOfExpiry();
  const timer = setInterval(warnOfExpiry, DAY_MS).unref();
  const stopPolling = files.poll();
  return () => {
    clearInterval(timer);
    stopPolling();
  };
}
