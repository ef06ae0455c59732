/** The certificate that a database gets from the cluster's CA. */
import assert from "node:assert/strict";
import { createPublicKey, X509Certificate } from "node:crypto";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { issueForDatabase } from "../../../src/cli/database/certificate.js";
import { isSignedBy } from "../../../src/io/tls/chain.js";
import { certificatesIn } from "../../../src/io/tls/credentials.js";
import { createAuthority, newKey } from "../../../src/io/tls/issue.js";
import { verifyCertificate } from "../../../src/io/tls/verify.js";
import { storeCertificate } from "../../../src/kinds/databases/setup/certificate.js";
import { scratchDirectory } from "../../support/directories.js";
import { localIssuer, offerFor } from "./issuer.js";

const SERVER = "10.1.0.20:6379";

async function newFolder(t: TestContext): Promise<{ folder: string; ca: X509Certificate }> {
  const folder = scratchDirectory(t, "ca");
  const { key, cert } = await createAuthority("shop", { fromWallMs: Date.now(), days: 3653 });
  writeFileSync(join(folder, "ca.key"), key);
  writeFileSync(join(folder, "ca.crt"), cert);
  return { folder, ca: new X509Certificate(cert) };
}

test("it names only the configured host, lasts as long as the CA, and is no login", async (t) => {
  const { folder, ca } = await newFolder(t);
  const issued = new X509Certificate(await localIssuer(folder, "a", SERVER).issue(createPublicKey(newKey())));
  assert.ok(isSignedBy(issued, ca));
  assert.equal(issued.subjectAltName, "IP Address:10.1.0.20");
  assert.ok(Math.abs(Date.parse(issued.validTo) - Date.parse(ca.validTo)) <= 1000);
  for (const usage of ["client", "server"] as const)
    assert.match(`${verifyCertificate(issued, { authorities: [ca], domain: null }, usage)}`, /does not name/);
});

test("an invitation yields none for another group", async (t) => {
  const { folder } = await newFolder(t);
  const key = String(createPublicKey(newKey()).export({ type: "spki", format: "pem" }));
  await assert.rejects(
    issueForDatabase(folder, offerFor(folder, "a", SERVER), { group: "crm", key }),
    /not for a host/,
  );
});

test("a renewal keeps the key, and trusts the former CA until the next one", async (t) => {
  const [first, second] = [await newFolder(t), await newFolder(t)];
  const home = join(scratchDirectory(t, "server"), "pointsman-shop");
  const files = {
    caFile: join(home, "ca.crt"),
    certFile: join(home, "server.crt"),
    keyFile: join(home, "server.key"),
  };
  const store = ({ folder }: typeof first): Promise<boolean> =>
    storeCertificate(files, localIssuer(folder, "a", SERVER), statSync(folder));
  const trusted = (): string[] => certificatesIn(readFileSync(files.caFile, "utf8"), "").map(String);
  assert.deepEqual([await store(first), await store(first)], [true, false]);
  const key = readFileSync(files.keyFile, "utf8");
  assert.equal(statSync(files.keyFile).mode & 0o777, 0o600);
  assert.equal(await store(second), true);
  assert.ok(isSignedBy(new X509Certificate(readFileSync(files.certFile)), second.ca));
  assert.deepEqual(trusted(), [second.ca, first.ca].map(String));
  assert.equal(await store(second), true);
  assert.deepEqual([trusted(), readFileSync(files.keyFile, "utf8")], [[String(second.ca)], key]);
});
