/** What `invite` needs to know of the cluster, and whether the cluster can take a machine by invitation. */
import { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import type { StatusReport } from "../../core/model/admin.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { authorityName, isOwnAuthority } from "../../io/tls/chain.js";
import { isLoopback } from "../../io/tls/warnings.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { settingsOf } from "../config/documents.js";
import type { ChangeOptions } from "../request/options.js";
import { readAuthority, trustedIn } from "../setup/tls-folder.js";
import { ADMIN_PORT, hostOf } from "./addresses.js";
import { joinError } from "./codes.js";
import type { Offer } from "./messages.js";

export interface InviteOptions extends ChangeOptions {
  readonly site?: string;
  readonly name?: string;
  readonly replace?: string;
  /** Unit: ms. */
  readonly expires: number;
  readonly dir: string;
}

/** What differs between inviting a witness and an agent. Every method can be repeated. */
export interface Newcomer {
  readonly kind: "witness" | "agent";
  readonly name: string;
  readonly replaces: boolean;
  /** It may be running with the key of the folder's certificate, and keeps that. */
  readonly keepsKey: boolean;
  /** No other key will do. */
  readonly needsFormerKey: boolean;
  /** It gets the folder's certificate again, and not a new one. */
  readonly keepsCertificate?: boolean;
  /** Said before the line. */
  readonly intro: readonly string[];
  /** What is left behind if `admit` is not undone. */
  readonly unfinished: string;
  offer(): Promise<Offer>;
  /** For its certificate. */
  hostsAt(host: string): readonly string[];
  admit(host: string, disk: string | null): Promise<void>;
  /** Undoes `admit`, unless a running machine depends on it. Resolves with whether nothing is left of it. */
  dismiss(): Promise<boolean>;
  /** Why a revocation of its name would cut a running machine off; null: it would not. */
  inUse(): Promise<string | null>;
  /** What it is still waiting for; null: it has joined. */
  complete(host: string): Promise<string | null>;
  summary(host: string): Promise<Summary>;
}

export interface Summary {
  readonly result: string;
  readonly remarks: readonly string[];
  /** The command to run next on the inviting machine. */
  readonly next: string | null;
}

export interface View {
  readonly config: ClusterConfig;
  readonly status: StatusReport;
}

export interface Cluster extends View {
  readonly client: AdminClient;
  /** The witness that relays, and its address as `join` takes it. */
  readonly relay: WitnessConfig;
  readonly address: string;
  /** The CA of that witness's certificate, and the cluster's name in it. */
  readonly authority: X509Certificate;
  readonly domain: string;
  readonly ca: string;
}

const ELECTION_MS = 15_000;

/** The cluster as a majority confirms it. Waits for an election, since a lost witness may have been the leader. */
export async function viewOf(client: AdminClient): Promise<View> {
  for (const endMs = performance.now() + ELECTION_MS; ; await sleep(250)) {
    try {
      const status = await client.status({ linearizable: true });
      return { status, config: settingsOf(await client.getConfig({ withDocument: true })) };
    } catch (error) {
      if (!(error instanceof AdminError) || error.kind !== "unreachable") throw error;
      if (performance.now() < endMs) continue;
      error.message += ". This command needs a majority of the witnesses";
      throw error;
    }
  }
}

export function votersIn({ config, status }: View): Offer["witnesses"] {
  return config.witnesses.map(({ id, peers }) => ({
    id,
    peers,
    isUp: status.witnesses.some(({ witness, stale }) => witness === id && !stale),
  }));
}

/** Throws `CliError` with the remedy if invitations cannot work. */
export async function inspectCluster(client: AdminClient, { dir }: InviteOptions): Promise<Cluster> {
  const { config, status } = await viewOf(client);
  const cannot = (what: string, remedy: string): Error => joinError("cannot_invite", what, remedy);
  const byHand = "set the machine up by hand (docs/operate/members.md, docs/guides/agents.md)";
  const own = status.tls?.certificates.find(({ name }) => name === `witness/${status.witness}`);
  if (config.tls === undefined || own === undefined)
    throw cannot("an invitation needs TLS", `switch it on (docs/operate/tls.md), or ${byHand}`);
  if (!isOwnAuthority(own.signedBy ?? "")) throw cannot("the certificates come from your own CA", byHand);
  const { cert, domain } = await readAuthority(dir);
  const trusted = await trustedIn(dir);
  const authority = trusted.find((one) => authorityName(one) === own.signedBy);
  if (authority === undefined || !own.trusts?.includes(authorityName(new X509Certificate(cert))))
    throw cannot(`${dir} does not hold the CA of ${status.witness}`, "give --dir this cluster's folder");
  const relay = config.witnesses.find(({ id }) => id === status.witness);
  if (relay === undefined)
    throw cannot(`${status.witness} does not vote`, "ask another witness with --address");
  const { host: written, port } = parseAddress(relay.admin, "admin");
  const host = ["0.0.0.0", "::"].includes(written) ? hostOf(relay.peers[0]) : written;
  if (isLoopback(host) && !isLoopback(hostOf(relay.peers[0])))
    throw cannot(
      `other machines cannot reach the admin address of ${relay.id}, ${relay.admin}`,
      `change it, or ${byHand}`,
    );
  const address = port === ADMIN_PORT ? host : formatHostPort({ host, port });
  return { client, config, status, relay, address, authority, domain, ca: trusted.join("") };
}
