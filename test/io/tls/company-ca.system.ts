/** Files in the layouts of cert-manager and step-ca, made with OpenSSL: the check and a real login must agree. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { createSecureContext } from "node:tls";
import { checkTlsFiles } from "../../../src/cli/check/tls.js";
import { connectAdmin } from "../../../src/client/connection.js";
import { type Access, NO_ACCESS } from "../../../src/core/model/access.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import { parseTrust } from "../../../src/io/tls/credentials.js";
import { TlsFiles } from "../../../src/io/tls/files.js";
import { Logins } from "../../../src/io/tls/logins.js";
import { DAY_MS } from "../../../src/io/tls/verify.js";
import { startAdminServer } from "../../../src/witness/admin/server.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { scratchDirectory } from "../../support/directories.js";
import { SampleBackend } from "../../witness/admin/samples.js";

const directory = scratchDirectory({ after }, "company");
const read = (file: string): string => readFileSync(join(directory, file), "utf8");
const bundle = (names: string): string =>
  names
    .split(" ")
    .map((name) => read(`${name}.crt`))
    .join("");

function make(name: string, issuer: string | null, days: number, extensions: readonly string[]): void {
  const words = `req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -days ${days} -keyout ${name}.key -out ${name}.crt`;
  const signer = issuer === null ? [] : ["-CA", `${issuer}.crt`, "-CAkey", `${issuer}.key`];
  const added = extensions.flatMap((one) => ["-addext", one]);
  execFileSync("openssl", [...words.split(" "), ...signer, ...added], { cwd: directory, stdio: "pipe" });
}
const authority = (depth: number): string[] => [
  `basicConstraints=critical,CA:true,pathlen:${depth}`,
  "keyUsage=keyCertSign",
];
const leaf = (name: string): string[] => [
  `subjectAltName=URI:spiffe://corp/${name}`,
  "extendedKeyUsage=serverAuth,clientAuth",
];

make("root", null, 400, authority(1));
make("issuing", "root", 3650, authority(0));
make("sibling", "root", 3650, authority(0));
make("narrow", "root", 3650, [...authority(0), "nameConstraints=permitted;URI:elsewhere"]);
make("deep", "issuing", 3650, authority(0));
make("stranger", null, 3650, authority(0));
make("w1", "issuing", 1, leaf("witness/w1"));
make("w1-long", "issuing", 730, leaf("witness/w1"));
make("w1-narrow", "narrow", 365, leaf("witness/w1"));
make("anna", "issuing", 1, leaf("admin/anna"));
for (const issuer of ["sibling", "narrow", "deep", "stranger", "anna"])
  make(`by-${issuer}`, issuer, 1, leaf("admin/eve"));

/** Installs the witness's files; returns what `config check --witness` finds. */
async function install(chain: string, trusted: string): Promise<string> {
  writeFileSync(join(directory, "witness.key"), read(`${chain.split(" ")[0]}.key`), { mode: 0o600 });
  writeFileSync(join(directory, "witness.crt"), bundle(chain));
  writeFileSync(join(directory, "ca.crt"), bundle(trusted));
  const config = { tls: { directory }, witnesses: [] } as unknown as ClusterConfig;
  return (await checkTlsFiles(config, "w1")).map(({ message, remedy }) => `${message}. ${remedy}`).join("\n");
}

/** "ok", or the refusal. */
async function logIn(chain: string, access: Access = NO_ACCESS): Promise<string> {
  const log = new MemoryLog();
  const files = new TlsFiles({ directory, kind: "witness", id: "w1", isOptional: false, log });
  await files.read();
  const logins = new Logins({ mode: "require", expired: "accept", files, access: () => access }, log);
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend: new SampleBackend(),
    log,
    version: "0",
    logins,
  });
  try {
    const ca = read("ca.crt");
    const context = createSecureContext({ key: read(`${chain.split(" ")[0]}.key`), cert: bundle(chain), ca });
    const connection = await connectAdmin(`127.0.0.1:${server.port}`, 60_000, undefined, {
      trust: { ...parseTrust(ca, ""), context },
    });
    const answer = await connection
      .request({ kind: "status", linearizable: false }, 60_000)
      .finally(() => connection.close());
    return answer.kind === "refused" ? answer.message : "ok";
  } finally {
    await server.close(0);
  }
}

for (const [above, trusted] of [
  ["", "issuing"],
  [" issuing root", "issuing"],
  [" issuing", "root"],
  [" issuing root", "root"],
  ["", "root issuing"],
] as const)
  test(`"leaf${above}" works with "${trusted}" in ca.crt, and forged chains do not`, async () => {
    assert.equal(await install(`w1-long${above}`, trusted), "");
    assert.equal(await logIn(`anna${above}`), "ok");
    for (const chain of [
      "by-stranger stranger",
      "by-anna anna issuing",
      "by-deep deep issuing",
      "by-narrow narrow",
    ])
      assert.match(await logIn(chain), /not signed by|is not valid/, chain);
    assert.match(await logIn("by-sibling sibling"), trusted === "root" ? /^ok$/ : /not signed by/);
  });

test("a missing intermediate is named", async () => {
  assert.match(await install("w1", "root"), /add its issuer "CN=issuing" to /);
});

test("the check finds what only a handshake refuses", async () => {
  assert.match(await install("w1-narrow", "root narrow"), /handshake .* fails/);
});

test("a certificate for one day is due only after its renewal was missed, and a root months ahead", async (t) => {
  const startMs = Date.now();
  let days = 0.7;
  t.mock.method(Date, "now", () => startMs + days * DAY_MS);
  assert.equal(await install("w1", "root issuing"), "");
  days = 0.8;
  assert.match(await install("w1", "root issuing"), /witness\/w1 expires .* Renew it at your CA/);
  days = 310;
  assert.match(await install("w1-long", "root issuing"), /^the certificate authority root:\w+ expires/);
});

test("a certificate dated before a revocation stays refused, and is told when a backdated one works", async () => {
  await install("w1", "root issuing");
  const revocations = [{ name: "admin/anna", untilWallMs: Date.now() }];
  assert.match(
    await logIn("anna", { tokens: [], revocations }),
    /was revoked .* backdated it, and one issued \d+ s later works/,
  );
});
