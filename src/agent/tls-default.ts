/**
 * The TLS of an agent whose file has no `tls`. A new agent requires it, unless only this machine is involved.
 *
 * An agent whose data is from before that default may belong to a cluster without TLS, so it only prefers it, until its
 * witnesses say more (io/tls/pins.ts). An empty file in the data directory tells the two kinds of data apart.
 */
import { join } from "node:path";
import type { AgentConfig } from "../config/agent-file.js";
import { storageError } from "../format/storage-error.js";
import { exists, replaceFile } from "../io/files.js";
import { readHostPort } from "../io/net/host-port.js";
import { usualTls } from "../io/tls/credentials.js";
import { isLoopback } from "../io/tls/warnings.js";
import { setAsidePath } from "./epoch-file.js";
import { EPOCH_FILE_NAME } from "./host/systemd/service-deadline.js";

const MARK = "tls-by-default";

/** Why an agent whose file has no `tls` lacks certificates that it needs, and the remedy. */
export const TLS_BY_DEFAULT =
  "TLS is on unless the file says `tls: off`, which is only for a cluster without it: copy this agent's certificates here (docs/operate/certificates.md)";

/** Writes nothing. */
export async function withTlsDefault(config: AgentConfig): Promise<AgentConfig> {
  if (config.tls !== undefined) return config;
  const addresses = [...config.witnesses.flatMap((one) => one.addresses), config.listen ?? []].flat();
  const isLocal = addresses
    .map((address) => readHostPort(address))
    .every((one) => typeof one !== "string" && isLoopback(one.host));
  return { ...config, tls: usualTls(isLocal || (await hasEarlierData(config)) ? "prefer" : "require") };
}

/** Call it before the agent first writes its epochs. Rejects with a StorageError. */
export async function markNewData({ dataDir }: AgentConfig): Promise<void> {
  const path = join(dataDir, MARK);
  if (await hasEpochs(dataDir)) return;
  await replaceFile(path, "").catch((thrown: unknown) => Promise.reject(storageError(thrown, "write", path)));
}

async function hasEarlierData({ dataDir }: AgentConfig): Promise<boolean> {
  return (await hasEpochs(dataDir)) && !(await exists(join(dataDir, MARK)));
}

/** A restore of the cluster has the operator set the file aside. */
async function hasEpochs(dataDir: string): Promise<boolean> {
  const path = join(dataDir, EPOCH_FILE_NAME);
  return (await exists(path)) || exists(setAsidePath(path));
}
