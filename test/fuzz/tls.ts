/** What the other side of a TLS connection shows: certificates, the names in them, and tokens. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import fc from "fast-check";
import { hashToken, Logins } from "../../src/io/tls/logins.js";
import { readIdentity, verifyCertificate } from "../../src/io/tls/verify.js";
import { TestAuthority } from "../support/certificates.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { anyText, damage, run, someChanges } from "./damage.js";
import { type Reader, reader } from "./reader.js";

const TOKEN = `pm_${"x".repeat(43)}`;
const ca = await TestAuthority.create();
ca.access = {
  tokens: [{ name: "ci", role: "viewer", sha256: hashToken(TOKEN), expiresWallMs: Number.MAX_SAFE_INTEGER }],
  revocations: [],
};
const trust = ca.client();
const honest = new X509Certificate((await ca.issue("viewer/anna")).cert);
const logins = new Logins(await ca.endpoint("witness/w1"), SILENT_LOG);

/** Null: OpenSSL would have ended the handshake. */
function parsed(bytes: Buffer): X509Certificate | null {
  try {
    return new X509Certificate(bytes);
  } catch {
    return null;
  }
}

export const readers: readonly Reader[] = [
  reader({
    name: "tls: certificates",
    inputs: someChanges(3),
    call: (changes) => {
      const certificate = parsed(damage(honest.raw, changes));
      return certificate === null ? "" : verifyCertificate(certificate, trust, "client");
    },
    holds: (found) => assert.ok(typeof found === "string" || found.name === "viewer/anna"),
  }),
  reader({
    name: "tls: names in a certificate",
    inputs: anyText(fc.constant("URI:spiffe://shop/witness/w-a, DNS:localhost"), [
      ", URI:",
      '"',
      "/",
      "admin",
    ]),
    call: readIdentity,
    holds: (found, text) => {
      if (found !== null)
        assert.deepEqual(
          text.split(", ").filter((name) => name.startsWith("URI:")),
          [`URI:spiffe://${found.domain}/${found.name}`],
        );
    },
    worst: { names: (size) => run("URI:spiffe://a, ", size) },
  }),
  reader({
    name: "tls: tokens",
    inputs: anyText(fc.constant(`Bearer ${TOKEN}`), ["pm_", " "]),
    call: (authorization) =>
      logins.check(
        { port: "admin", address: "127.0.0.1", proof: { kind: "anonymous" }, authorization },
        "viewer",
      ),
    holds: (found, text) => assert.ok(found.kind === "refused" || text.includes(TOKEN)),
    worst: { blanks: (size) => `Bearer${run(" ", size)}`, token: (size) => `Bearer pm_${run("x", size)}` },
  }),
];
