/** The settings that a witness reads only when it starts: where it listens, and its certificates. */
import { once } from "node:events";
import { createServer } from "node:net";
import type { LocalConfig } from "../../config/local-file.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import type { TrialFinding } from "../../core/model/config-change.js";
import { TlsFiles } from "../../io/tls/files.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { codeOf, messageOf } from "../../runtime/failure.js";

/** What this process was started with. */
export interface Started {
  readonly config: ClusterConfig;
  /** Includes the addresses that it listens on. */
  readonly self: WitnessConfig;
}

/** The witness's configuration with the addresses that it actually listens on. */
export function listeningOf(listed: WitnessConfig, listen: LocalConfig["listen"] = {}): WitnessConfig {
  const {
    peer: peers = listed.peers,
    admin = listed.admin,
    dns = listed.dns,
    metrics = listed.metrics,
    dashboard = listed.dashboard,
  } = listen;
  return { ...listed, peers, admin, dns, ...(metrics && { metrics }), ...(dashboard && { dashboard }) };
}

/** One trial for each setting of this witness that is new in `config`, and that its next start needs. */
export function trialsOfOwnSettings(
  before: ClusterConfig,
  config: ClusterConfig,
  { self }: Started,
  local: LocalConfig,
): (() => Promise<TrialFinding>)[] {
  const addressesIn = ({ witnesses }: ClusterConfig): string[] =>
    witnesses
      .filter(({ id }) => id === self.id)
      .flatMap((one) => addressesOf(listeningOf(one, local.listen)));
  const known = [...addressesIn(before), ...addressesOf(self)];
  const trials = addressesIn(config)
    .filter((address) => !known.includes(address))
    .map((address) => () => tryAddress(address, self));
  const directoryOf = ({ tls }: ClusterConfig) => tls && (local.tls ?? tls).directory;
  const directory = directoryOf(config);
  if (directory && directory !== directoryOf(before)) trials.push(() => tryCertificates(directory, self.id));
  return trials;
}

function addressesOf({ peers, admin, dns, metrics, dashboard }: WitnessConfig): string[] {
  return [...peers, admin, dns, metrics, dashboard].flatMap((address) => address ?? []);
}

async function tryAddress(address: string, self: WitnessConfig): Promise<TrialFinding> {
  const subject = `address ${address} of ${self.id}`;
  const { host, port } = parseAddress(address, "address", true);
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, host), "listening");
    return { subject, outcome: "passed", text: "the witness can listen there" };
  } catch (error) {
    const isOwnPort = addressesOf(self).some((own) => parseAddress(own, "address", true).port === port);
    return codeOf(error) === "EADDRINUSE" && isOwnPort
      ? { subject, outcome: "passed", text: "the witness itself is using that port" }
      : {
          subject,
          outcome: "failed",
          text: `${messageOf(error)}: correct it, or set \`listen\` in the local file`,
        };
  } finally {
    server.close();
  }
}

async function tryCertificates(directory: string, id: string): Promise<TrialFinding> {
  const subject = `the certificates in ${directory}`;
  const log = { info: () => undefined, error: () => undefined };
  const files = new TlsFiles({ directory, kind: "witness", id, isOptional: false, log });
  await files.read();
  return files.current === null
    ? { subject, outcome: "failed", text: files.problem ?? "they cannot be used" }
    : { subject, outcome: "passed", text: "they can be read" };
}
