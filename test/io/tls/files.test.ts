/** Key, certificate and authority are taken as a set, and whatever is wrong with them leaves the old set in use. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Parts, pathsIn } from "../../../src/io/tls/credentials.js";
import { TlsFiles } from "../../../src/io/tls/files.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { TestAuthority } from "../../support/certificates.js";

const ca = await TestAuthority.create();
const foreign = await TestAuthority.create();
const next = await ca.issue("witness/w1");

const FAULTS: [string, (paths: Parts, directory: string) => unknown, RegExp][] = [
  [
    "the key comes before its certificate",
    ({ key }) => writeFileSync(key, next.key),
    /does not belong to the certificate/,
  ],
  [
    "the certificate is half written",
    ({ cert }) => writeFileSync(cert, next.cert.slice(0, 300)),
    /witness.crt has no certificate/,
  ],
  ["the key is empty", ({ key }) => writeFileSync(key, ""), /witness.key has no private key/],
  ["a file is missing", (paths) => rmSync(paths.ca), /ca.crt does not exist/],
  ["a file is huge", (paths) => writeFileSync(paths.ca, Buffer.alloc(1 << 20)), /at most 65536 bytes/],
  [
    "the authority is another one",
    (paths) => writeFileSync(paths.ca, foreign.authority.cert),
    /not signed by/,
  ],
  [
    "the files are those of another witness",
    (_, directory) => ca.write(directory, "witness/w2"),
    /copy the folder of witness\/w1/,
  ],
  ["everybody can read the key", ({ key }) => chmodSync(key, 0o644), /chmod 600/],
];
for (const [what, spoil, words] of FAULTS)
  test(`when ${what}, that is said and nothing changes`, async () => {
    const { files, directory } = await ca.endpoint("witness/w1");
    const before = files.current;
    await spoil(pathsIn(directory, "witness"), directory);
    await files.read();
    assert.equal(files.current, before);
    assert.match(files.problem ?? "", words);
    rmSync(directory, { recursive: true });
    await ca.write(directory, "witness/w1");
    await files.read();
    assert.notEqual(files.current, before);
    assert.equal(files.problem, null);
  });

for (const encoding of ["utf8", "utf16le"] as const)
  test(`files that Windows saved as ${encoding} work`, async () => {
    const { files, directory } = await ca.endpoint("witness/w1");
    for (const path of Object.values(pathsIn(directory, "witness")))
      writeFileSync(path, `\ufeff${readFileSync(path, "utf8").replaceAll("\n", "\r\n")}`, encoding);
    await files.read();
    assert.equal(files.problem, null);
  });

test("an agent without files is quiet about it, and takes them up when they come", async () => {
  const { directory } = await ca.endpoint("witness/w1");
  const log = new MemoryLog();
  const files = new TlsFiles({ directory, kind: "agent", id: "a", isOptional: true, log });
  await files.read();
  assert.deepEqual([files.current, files.problem, log.lines], [null, null, []]);
  await ca.write(directory, "agent/a");
  await files.read();
  assert.equal(files.current?.identity.name, "agent/a");
});

test("the key may come from systemd's LoadCredential", async (t) => {
  const { files, directory } = await ca.endpoint("witness/w1");
  const given = join(directory, "credentials");
  mkdirSync(given);
  renameSync(join(directory, "witness.key"), join(given, "witness.key"));
  process.env["CREDENTIALS_DIRECTORY"] = given;
  t.after(() => delete process.env["CREDENTIALS_DIRECTORY"]);
  await files.read();
  assert.equal(files.problem, null);
});
