/** A certificate authority for a test, with certificates that are right, and with every kind that is wrong. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { type Access, type IdentityKind, NO_ACCESS } from "../../src/core/model/access.js";
import type { TlsEndpoint } from "../../src/io/tls/certificate-policy.js";
import { type ClientTrust, type Credentials, parseTrust, pathsIn } from "../../src/io/tls/credentials.js";
import { TlsFiles } from "../../src/io/tls/files.js";
import {
  type Authority,
  type Contents,
  contentsOf,
  createAuthority,
  type KeyPair,
  sign,
  type Validity,
} from "../../src/io/tls/issue.js";
import { DAY_MS, USAGE, type Usage } from "../../src/io/tls/verify.js";
import { removeDirectory, temporaryDirectory } from "./directories.js";
import { SILENT_LOG } from "./silent-log.js";

export const EXPIRED: Validity = { fromWallMs: Date.now() - 30 * DAY_MS, days: 10 };
const VALID: Validity = { fromWallMs: Date.now() - DAY_MS, days: 100 };

export interface TestEndpoint extends TlsEndpoint {
  readonly directory: string;
}

export class TestAuthority {
  readonly authority: Authority;
  /** What all its endpoints take for the replicated state. */
  access: Access = NO_ACCESS;
  readonly #root = temporaryDirectory("tls");
  #impostorBase: Promise<TestEndpoint> | undefined;

  constructor(authority: Authority) {
    this.authority = authority;
    process.once("exit", () => removeDirectory(this.#root));
  }

  static async create(validity: Validity = { ...EXPIRED, days: 1000 }): Promise<TestAuthority> {
    return new TestAuthority(await createAuthority("test", validity));
  }

  /** `name`: `KIND/NAME`. */
  issue(name: string, validity = VALID, changes: Partial<Contents> = {}): Promise<KeyPair> {
    return sign(this.authority, { ...contentsFor(name, this.authority.domain), ...changes }, validity);
  }

  /** Certificates that claim that name and must not pass for that usage, each with the words of its refusal. */
  async wrongOnes(name: string, usage: Usage): Promise<[string, KeyPair, RegExp][]> {
    const foreign = await createAuthority("test", VALID);
    const contents = contentsFor(name);
    const uri = `spiffe://test/${name}`;
    const viewer = await this.issue("viewer/eve");
    const below = await sign(viewer, contents, VALID);
    return [
      ["of a foreign authority", await sign(foreign, contents, VALID), /not signed by/],
      ["foreign and expired", await sign(foreign, contents, EXPIRED), /not signed by/],
      ["self-signed and expired", await sign(null, contents, EXPIRED), /not signed by/],
      ["signed by a viewer", { ...below, cert: below.cert + viewer.cert }, /not signed by/],
      [
        "of another domain",
        await this.issue(name, VALID, { uris: [`spiffe://other/${name}`] }),
        /for the domain other/,
      ],
      ["with two names", await this.issue(name, VALID, { uris: [uri, `${uri}x`] }), /exactly one identity/],
      [
        "with a smuggled name",
        await this.issue(name, VALID, { uris: [], hosts: [`x, URI:${uri}, DNS:y`] }),
        /exactly one identity/,
      ],
      [
        "for the wrong usage",
        await this.issue(name, VALID, { usages: [usage === "client" ? USAGE.server : USAGE.client] }),
        /not issued for/,
      ],
    ];
  }

  /** For a client that shows this certificate, whatever is wrong with it, or none. */
  client(pair?: KeyPair): ClientTrust {
    const ca = this.authority.cert;
    return { ...parseTrust(ca, "ca.crt"), domain: "test", context: createSecureContext({ ...pair, ca }) };
  }

  /** Writes the three files of a machine. */
  async write(directory: string, name: string, validity = VALID): Promise<void> {
    const { key, cert } = await this.issue(name, validity);
    const paths = pathsIn(directory, machineOf(name).kind);
    mkdirSync(directory, { recursive: true });
    writeFileSync(paths.key, key, { mode: 0o600 });
    writeFileSync(paths.cert, cert);
    writeFileSync(paths.ca, this.authority.cert);
  }

  /** A witness or an agent with real files. */
  async endpoint(name: string, more: Partial<TlsEndpoint> = {}, validity = VALID): Promise<TestEndpoint> {
    const directory = mkdtempSync(join(this.#root, "machine-"));
    await this.write(directory, name, validity);
    const files = filesOf(directory, name);
    await files.read();
    return { mode: "require", expired: "accept", files, directory, access: () => this.access, ...more };
  }

  /** A machine that shows this certificate, which Pointsman itself would refuse to load. */
  async impostor(pair?: KeyPair): Promise<TlsEndpoint> {
    this.#impostorBase ??= this.endpoint("witness/impostor", { access: () => NO_ACCESS });
    const endpoint = await this.#impostorBase;
    const own = endpoint.files.current as Credentials;
    const value: Credentials = { ...own, ...this.client(pair), pem: { ...own.pem, ...pair } };
    const files = filesOf(endpoint.directory, "witness/impostor");
    return { ...endpoint, files: Object.defineProperty(files, "current", { value }) };
  }

  /** Of all that was issued as valid; what is issued from now on works. */
  revoke(name: string): void {
    this.access = {
      ...this.access,
      revocations: [...this.access.revocations, { name, untilWallMs: VALID.fromWallMs }],
    };
  }
}

function contentsFor(name: string, domain = "test"): Contents {
  const [kind, id = ""] = name.split("/");
  return contentsOf(domain, kind as IdentityKind, id, []);
}

function machineOf(name: string): { readonly kind: "witness" | "agent"; readonly id: string } {
  return { kind: name.startsWith("agent/") ? "agent" : "witness", id: name.slice(name.indexOf("/") + 1) };
}

export function filesOf(directory: string, name: string): TlsFiles {
  return new TlsFiles({ directory, ...machineOf(name), isOptional: false, log: SILENT_LOG });
}
