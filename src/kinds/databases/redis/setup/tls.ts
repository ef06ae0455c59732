/**
 * Encrypts the replication of Redis and Valkey. TLS needs a port of its own, so clients keep the plain one.
 * The new port admits only those who have a certificate, because a firewall may guard only the plain one.
 */
import { once } from "node:events";
import { createServer } from "node:net";
import { formatHostPort } from "../../../../io/net/host-port.js";
import { addressOf } from "../../hosts.js";
import { run } from "../../programs.js";
import {
  type CertificateFiles,
  isFromCluster,
  PRIVATE_LINK,
  provideCertificate,
} from "../../setup/certificate.js";
import { SetupError, type Task } from "../../setup/product.js";
import { pathIn } from "../config-file.js";
import type { RedisConfig, Server } from "../server.js";
import type { Fields } from "../session.js";

/** Every site must derive the same port, before it can ask another. SELinux knows 16379 as one of Redis's. */
const PORT_OFFSET = 10_000;

export interface Encryption {
  /** What differs in the agent's file. */
  readonly keys: Pick<RedisConfig, "hosts" | "tls">;
  /** The settings that the server needs. */
  readonly settings: Fields;
}

/** `present`: the settings in the server's file. Throws `SetupError`. */
export async function planEncryption(server: Server, task: Task, present: Fields): Promise<Encryption> {
  const { issuer, instance, place, hosts } = task;
  if (issuer === null) return { keys: { hosts }, settings: {} };
  const client = await server.program(`${server.config.kind}-cli`);
  // Both programs come from one build, and only the client says whether that has TLS.
  if (!(await run(client, ["sh", "-c", '"$0" --help 2>&1 || :', client])).includes("--tls"))
    throw new SetupError(
      `this ${instance.name} was built without TLS: install one that has it, or, ${PRIVATE_LINK}`,
    );
  const hasOwn =
    Boolean(present["tls-cert-file"] || present["tls-ca-cert-file"]) &&
    !isFromCluster(task, present["tls-cert-file"]);
  const tls = hasOwn
    ? ownFiles(present, task)
    : { mode: "verify-full" as const, ...(await provideCertificate(task, issuer, await server.owner())) };
  const isOpen = Number(present["tls-port"]) > 0;
  const port = isOpen ? Number(present["tls-port"]) : await freePort(task, server.address().port);
  const sites = [place.site, ...server.others];
  const moved = sites.map((site) => [site, formatHostPort({ ...addressOf(task, site), port })]);
  return {
    keys: { hosts: { ...hosts, ...Object.fromEntries(moved) }, tls },
    settings: {
      ...(!hasOwn && {
        "tls-cert-file": tls.certFile,
        "tls-key-file": tls.keyFile,
        "tls-ca-cert-file": tls.caFile,
      }),
      ...(!isOpen && { "tls-auth-clients": "yes" }),
      "tls-port": `${port}`,
    },
  };
}

/** A replica verifies only the CA, so the agent asks no more of a certificate that it has not issued. */
function ownFiles(present: Fields, { instance }: Task): CertificateFiles & { mode: "verify-ca" } {
  const prefix = present["tls-client-cert-file"] ? "tls-client" : "tls";
  const file = (name: string): string => {
    const path = present[name];
    if (path) return pathIn(present, path);
    throw new SetupError(
      `${instance.name} has TLS files of its own, but replication also needs \`${name}\`: set it, or, ${PRIVATE_LINK}`,
    );
  };
  return {
    mode: "verify-ca",
    caFile: file("tls-ca-cert-file"),
    certFile: file(`${prefix}-cert-file`),
    keyFile: file(`${prefix}-key-file`),
  };
}

async function freePort({ instance }: Task, plain: number): Promise<number> {
  const port = plain + PORT_OFFSET > 65_535 ? plain - PORT_OFFSET : plain + PORT_OFFSET;
  const trial = createServer().listen(port);
  await once(trial, "listening").catch(() => {
    throw new SetupError(
      `replication needs port ${port} for TLS, which is in use: give ${instance.name} another \`tls-port\`, the same at every site`,
    );
  });
  await once(trial.close(), "close");
  return port;
}

/** The error for a connection to the serving site's TLS port. */
export function explained({ message }: Error, server: Server, { serving }: Task): SetupError {
  return new SetupError(
    `site ${serving} does not answer with TLS at ${server.config.hosts[serving]} (${message})`,
    `Join it first, and open that port between the database's hosts. If only one server has certificates of its own, give the other one some from the same CA. Or, ${PRIVATE_LINK}`,
  );
}
