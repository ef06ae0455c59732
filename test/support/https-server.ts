/**
 * An HTTPS server whose certificate a company's own authority has signed: itself.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type KeyPair, sign } from "../../src/io/tls/issue.js";
import { DAY_MS, USAGE } from "../../src/io/tls/verify.js";
import { scratchDirectory } from "./directories.js";

export interface HttpsServer {
  /** Without a path: `https://127.0.0.1:PORT`. */
  readonly url: string;
  /** The authority's certificate, as PEM. */
  readonly caFile: string;
}

/** A key and a certificate for these names and addresses that is its own authority. */
export function selfSigned(hosts: readonly string[]): Promise<KeyPair> {
  const contents = { commonName: "company", uris: [], hosts, usages: [USAGE.server] };
  return sign(null, contents, { fromWallMs: Date.now() - DAY_MS, days: 3 });
}

export async function startHttpsServer(
  context: TestContext,
  listener: RequestListener,
  hosts: readonly string[] = ["127.0.0.1"],
): Promise<HttpsServer> {
  const caFile = join(scratchDirectory(context), "cert.pem");
  const identity = await selfSigned(hosts);
  writeFileSync(caFile, identity.cert);
  const server = createServer(identity, listener);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  return { url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, caFile };
}
