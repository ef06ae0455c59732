/** `tls replace-ca` in its folder: no stage loses a key, cuts a machine off or gives anybody more access. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import {
  type Credentials,
  parseCredentials,
  pathsIn,
  readIdentityFile,
  readParts,
} from "../../src/io/tls/credentials.js";
import { createAuthority } from "../../src/io/tls/issue.js";
import { DAY_MS, formatDate, verifyCertificate } from "../../src/io/tls/verify.js";
import { run as runCommand } from "./command.js";
import { FOR_ADDRESS, folder } from "./setup-fixture.js";

const NOBODY = "--address ./admin.sock --timeout 100ms";

async function credentials(): Promise<Credentials[]> {
  const machines = [pathsIn("pointsman-tls/w-a", "witness"), pathsIn("pointsman-tls/agent-b", "agent")];
  return Promise.all([
    readIdentityFile("pointsman-tls/admin-anna.pem"),
    ...machines.map(async (paths) => parseCredentials(await readParts(paths), paths, null)),
  ]);
}

/** The distinct verdicts of each of `judges` on each of `others`. */
function accepts(judges: readonly Credentials[], others: readonly Credentials[]): boolean[] {
  const certificates = others.map(({ pem }) => new X509Certificate(pem.cert));
  return [
    ...new Set(
      judges.flatMap((judge) =>
        certificates.map((one) => typeof verifyCertificate(one, judge, "client") !== "string"),
      ),
    ),
  ];
}

test("neighbouring stages accept each other, also after a renewal, and a repeated stage changes nothing", async (t) => {
  const { run, read } = folder(t);
  await run(FOR_ADDRESS);
  const [first, key] = [await credentials(), read("pointsman-tls/ca.key")];
  let before = first;
  for (const stage of ["trust", "issue", "finish"]) {
    assert.match(await run(`tls replace-ca ${stage} --force`), /pointsman-tls\/w-a .* ssh root@10.1.0.5 /);
    await run("tls renew agent/b");
    const now = await credentials();
    assert.deepEqual([accepts(before, now), accepts(now, before)], [[true], [true]], stage);
    await run(`tls replace-ca ${stage} ${NOBODY}`);
    before = await credentials();
    assert.deepEqual(
      before.map(({ pem }) => pem),
      now.map(({ pem }) => pem),
    );
  }
  assert.deepEqual(accepts(before, first), [false]);
  const dates = ([anna, witness]: Credentials[]): unknown => [
    anna?.identity.issuedWallMs,
    anna?.identity.expiresWallMs,
    witness?.identity.issuedWallMs,
  ];
  assert.deepEqual(dates(before), dates(first), "a revocation or an expiry was undone");
  const kept = `pointsman-tls/${readdirSync("pointsman-tls").find((name) => name.startsWith("before-ca."))}/trust/ca.key`;
  assert.deepEqual([read(kept), statSync(kept).mode & 0o077], [key, 0]);
  const holders = readdirSync("pointsman-tls", { recursive: true, encoding: "utf8" }).filter(
    (name) =>
      /\.(key|pem)$/.test(name) && read(`pointsman-tls/${name}`).includes(read("pointsman-tls/ca.key")),
  );
  assert.deepEqual(holders, ["ca.key"], "locking ca.key away would leave copies behind");
});

test("no stage is skipped or entered unchecked, a lost key is no obstacle, and an interrupted stage is completed", async (t) => {
  const { run } = folder(t);
  await run(FOR_ADDRESS);
  const first = await credentials();
  rmSync("pointsman-tls/ca.key");
  assert.match(await run("tls replace-ca issue --force", 2), /replace-ca trust/);
  await run("tls replace-ca trust");
  assert.match(await run("tls replace-ca finish --force", 2), /replace-ca issue/);
  await run(`tls replace-ca issue ${NOBODY}`, 3);
  assert.deepEqual(accepts(first, await credentials()), [true]);
  cpSync("pointsman-tls/admin-anna.pem", "pointsman-tls/admin-copy.pem");
  rmSync("pointsman-tls/w-a/witness.key");
  mkdirSync("pointsman-tls/w-a/witness.key");
  assert.match(await run("tls replace-ca issue --force", 2), /unwritable/);
  rmSync("pointsman-tls/w-a/witness.key", { recursive: true });
  assert.doesNotMatch(await run(`tls replace-ca issue ${NOBODY}`), /admin\/copy/);
  assert.deepEqual(accepts(first, await credentials()), [false]);
});

test("a certificate that its CA cuts short is printed and listed with its real end", async (t) => {
  const { run } = folder(t);
  const fromWallMs = Date.now();
  const { key, cert } = await createAuthority("shop", { fromWallMs, days: 13 });
  writeFileSync("ca.key", key);
  writeFileSync("ca.crt", cert);
  const end = formatDate(fromWallMs + 13 * DAY_MS);
  for (const words of ["issue viewer ben", "renew viewer/ben"])
    assert.match(await run(`tls ${words} --dir .`), new RegExp(`valid until ${end}, when its CA expires`));
  const { stdout } = await runCommand(`tls check --dir . ${NOBODY}`.split(" "));
  assert.match(stdout, new RegExp(`viewer/ben +${end} \\(expires soon\\)`));
});
