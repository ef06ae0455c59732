/** Renews the certificate that the guided setup gave a server, and has the server load it without a restart. */
import { stat } from "node:fs/promises";
import type { DatabasePlace } from "../contract.js";
import { type DatabaseConfig, openDatabase } from "../drivers.js";
import { findCertificate, type Issuer, storeCertificate } from "./certificate.js";

/** Resolves with a line for people; null if the server has no such certificate, or a current one. */
export async function renewCertificate(
  config: DatabaseConfig,
  place: DatabasePlace,
  issuer: Issuer,
): Promise<string | null> {
  const files = await findCertificate(place.group);
  if (files === null) return null;
  const [database, connections] = [openDatabase(config, place), new AbortController()];
  try {
    const reload = await database
      .prepareTlsReload?.(connections.signal)
      .catch((error: Error) => () => Promise.reject(error));
    if (reload === undefined || !(await storeCertificate(files, issuer, await stat(files.keyFile))))
      return null;
    const renewed = `The database of ${place.group} has new certificate files`;
    return await reload().then(
      () => `${renewed}, and has loaded them.`,
      ({ message }: Error) => `warning: ${renewed}, but will load them only at its next start (${message})`,
    );
  } finally {
    connections.abort();
    await database.close();
  }
}
