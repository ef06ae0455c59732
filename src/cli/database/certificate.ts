/** A database's certificate from the cluster's CA: what `invite` signs, and how `join` asks for it and renews it. */
import { createPublicKey, X509Certificate } from "node:crypto";
import { placeOf } from "../../agent/databases.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { certify } from "../../io/tls/issue.js";
import { DAY_MS, USAGE } from "../../io/tls/verify.js";
import type { Issuer } from "../../kinds/databases/setup/certificate.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import type { AgentOffer, Offer, Request } from "../join/messages.js";
import { readAuthority } from "../setup/tls-folder.js";

/** Has `invite` sign the key of that group's server. */
export type AskCertificate = (database: NonNullable<Request["database"]>) => Promise<string>;

/**
 * The certificate names no identity of the cluster, so it is no login. Its host comes from the configuration, not from
 * the request. It lasts as long as the CA: servers refuse an expired one, which would end replication.
 */
export async function issueForDatabase(
  folder: string,
  offer: Offer,
  wanted: Request["database"],
): Promise<string> {
  const group = offer.kind === "agent" ? offer.groups.find((one) => one.group === wanted?.group) : undefined;
  const address = splitHostPort(
    (offer.kind === "agent" && group?.managed?.database?.hosts[offer.site]) || "",
  );
  if (wanted === undefined || typeof address === "string")
    throw new CliError(EXIT.refused, "invalid", "the invitation is not for a host of that database");
  const authority = await readAuthority(folder);
  // Redis presents the same certificate as a replica.
  const usages = [USAGE.server, USAGE.client];
  const contents = {
    commonName: `database ${wanted.group} of ${offer.name}`,
    uris: [],
    hosts: [address.host],
    usages,
  };
  // The other sites' clocks may be behind.
  const fromWallMs = Date.now() - DAY_MS;
  const days = (Date.parse(new X509Certificate(authority.cert).validTo) - fromWallMs) / DAY_MS;
  return certify(authority, createPublicKey(wanted.key), contents, { fromWallMs, days });
}

export function issuerFor(group: string, { ca }: AgentOffer, ask: AskCertificate): Issuer {
  return { ca, issue: (key) => ask({ group, key: String(key.export({ type: "spki", format: "pem" })) }) };
}

/** A repeated `join` brings the servers' certificates up to date with the cluster's CA. */
export async function renewCertificates(
  config: AgentConfig,
  offer: AgentOffer,
  ask: AskCertificate,
  cli: Cli,
): Promise<void> {
  for (const resources of config.groups) {
    const { group, database } = resources;
    if (database === undefined || !offer.groups.some((one) => one.group === group && one.managed?.database))
      continue;
    const { renewCertificate } = await import("../../kinds/databases/setup/renew.js");
    const note = await renewCertificate(database, placeOf(config, resources), issuerFor(group, offer, ask));
    if (note !== null) cli.note(printable(note));
  }
}
