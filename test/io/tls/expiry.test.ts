/** What `status` and the notifications say before a CA or a person's certificate expires. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import { Logins } from "../../../src/io/tls/logins.js";
import { People } from "../../../src/io/tls/people.js";
import { DAY_MS, type Identity, verifyCertificate } from "../../../src/io/tls/verify.js";
import { reportTls } from "../../../src/runtime/tls.js";
import { machineWarnings } from "../../../src/witness/credential-warnings.js";
import { MemoryLog } from "../../protocol/transport/memory-log.js";
import { TestAuthority } from "../../support/certificates.js";

const CONFIG = { witnesses: [], groups: [] } as unknown as ClusterConfig;

function warnings(logins: Logins): string {
  const report = reportTls(CONFIG, logins, []);
  const texts = report.warnings.map(({ message }) => message);
  assert.deepEqual(
    machineWarnings("w1", report).map(({ text }) => text),
    texts,
  );
  return texts.join("\n");
}

for (const days of [170, 13])
  test(`a CA with ${days} days left is named, and no renewal is advised`, async () => {
    const ca = await TestAuthority.create({ fromWallMs: Date.now(), days });
    assert.match(
      warnings(new Logins(await ca.endpoint("witness/w1"), new MemoryLog())),
      /^the certificate authority Pointsman-CA-of-test:\w+ expires .*tls replace-ca trust.*$/,
    );
  });

test("a person's certificate is warned of across restarts, until it is renewed or revoked", async () => {
  const ca = await TestAuthority.create();
  const endpoint = await ca.endpoint("witness/w1");
  const path = join(endpoint.directory, "people.json");
  writeFileSync(path, '[{"name":7,"authority":{}}]');
  const start = async (): Promise<Logins> => new Logins(endpoint, new MemoryLog(), await People.open(path));
  const logins = await start();
  const logIn = async (name: string, ageDays: number): Promise<string> => {
    const { cert } = await ca.issue(name, { fromWallMs: Date.now() - ageDays * DAY_MS, days: 365 });
    const identity = verifyCertificate(new X509Certificate(cert), ca.client(), "client") as Identity;
    logins.check(
      { port: "admin", address: "", authorization: "", proof: { kind: "verified", identity } },
      "viewer",
    );
    return warnings(logins);
  };
  assert.match(await logIn("operator/anna", 350), /operator\/anna expires .*tls renew operator\/anna/);
  await logins.people.saved;
  assert.equal(warnings(await start()), warnings(logins));
  assert.equal(await logIn("operator/anna", 0), "");
  assert.equal(await logIn("operator/anna", 350), "");
  assert.match(await logIn("viewer/ben", 350), /viewer\/ben/);
  ca.revoke("viewer/ben");
  assert.equal(warnings(logins), "");
});
