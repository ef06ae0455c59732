/** TLS of a running witness or agent: its files, and its reports about them. */

import type { AgentConfig } from "../config/agent-file.js";
import { type CertificateReport, NO_ACCESS, type TlsReport } from "../core/model/access.js";
import { allAgents } from "../core/model/agents/lease.js";
import type { ClusterConfig } from "../core/model/config.js";
import type { Log } from "../io/log/log.js";
import { refusalOfIdentity, type TlsEndpoint } from "../io/tls/certificate-policy.js";
import { usualTls } from "../io/tls/credentials.js";
import { TlsFiles, type TlsFilesOptions } from "../io/tls/files.js";
import type { Logins } from "../io/tls/logins.js";
import { DAY_MS, EXPIRY_DAYS, type Identity } from "../io/tls/verify.js";
import {
  authoritiesOf,
  authorityWarning,
  expiringWithin,
  expiryWarning,
  modeWarning,
  renewalWarning,
  tokenWarning,
} from "../io/tls/warnings.js";
import type { ConnectedMachine } from "../protocol/transport/listener.js";

/** An agent's TLS, with its files read once. It starts without them too, and waits for them. */
export async function openAgentTls(
  { tls, agent }: AgentConfig,
  log: TlsFilesOptions["log"],
): Promise<TlsEndpoint> {
  const { mode, directory, expired } = tls ?? usualTls("prefer");
  const files = new TlsFiles({ directory, kind: "agent", id: agent, isOptional: mode === "prefer", log });
  await files.read();
  return { mode, expired, files, access: () => NO_ACCESS };
}

/** For the status of a witness. `config` is its own file, `shared` the cluster's configuration. */
export function reportTls(
  config: ClusterConfig,
  logins: Logins,
  machines: readonly ConnectedMachine[],
  shared: ClusterConfig = config,
): TlsReport {
  const { endpoint } = logins;
  const { mode = "off", files = null } = endpoint ?? {};
  const own = files?.current ? [reportOf(files.current.identity, files.current.trusts)] : [];
  const certificates = [...own, ...connectedCertificates(machines)];
  const people = logins.people.all.flatMap((one) =>
    endpoint !== null && refusalOfIdentity(endpoint, one) === null ? [reportOf(one)] : [],
  );
  const connected = new Set(machines.map(({ name }) => name));
  const agents = endpoint === null ? [] : allAgents(shared).map((agent) => `agent/${agent}`);
  const absent = agents.filter((name) => !connected.has(name));
  const plain = new Set(machines.flatMap(({ name, proof }) => (proof.kind === "plain" ? [name] : [])));
  const tokens = logins.endpoint?.access().tokens ?? [];
  const warnings = [
    modeWarning(config),
    authorityWarning(authoritiesOf(certificates)),
    renewalWarning(certificates),
    renewalWarning(people),
    tokenWarning(tokens),
  ].flatMap((one) => (one === null ? [] : [{ code: one.code, message: `${one.message}. ${one.remedy}` }]));
  const problem = files?.problem ?? null;
  return {
    mode,
    certificates,
    ...(people.length > 0 && { people }),
    ...(absent.length > 0 && { absent }),
    unproven: mode === "prefer" ? [...[...plain].map((who) => ({ who, ageMs: 0 })), ...logins.unproven] : [],
    warnings: problem === null ? warnings : [{ code: "tls_files", message: problem }, ...warnings],
  };
}

/** That of each machine's newest connection. What it trusts is known only while all its connections agree. */
function connectedCertificates(machines: readonly ConnectedMachine[]): CertificateReport[] {
  const byName = new Map<string, CertificateReport>();
  for (const { name, proof, trusts } of machines) {
    if (proof.kind !== "verified") continue;
    const other = byName.get(name);
    const agrees =
      other === undefined ||
      (other.trusts?.join(" ") === trusts && other.signedBy === proof.identity.chain[0]);
    byName.set(name, reportOf(proof.identity, agrees ? trusts?.split(" ") : undefined));
  }
  return [...byName.values()];
}

function reportOf(identity: Identity, trusts?: readonly string[]): CertificateReport {
  const { name, expiresWallMs, warnWallMs, authority, chain } = identity;
  return { name, expiresWallMs, warnWallMs, authority, signedBy: chain[0] ?? "", ...(trusts && { trusts }) };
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
