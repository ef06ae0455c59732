/** When certificates, files and tokens are warned of, and when a warning is a new one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../src/io/tls/verify.js";
import { machineWarnings, tokenWarnings } from "../../src/witness/credential-warnings.js";

const END_MS = 1000 * DAY_MS;

test("a certificate is reported at 30, 7, 1 and 0 days, a token at 14 and 1, and a bad file once a day", (t) => {
  const certificates = [{ name: "agent/a", expiresWallMs: END_MS }];
  const report = { mode: "require", certificates, unproven: [], warnings: [] } as const;
  const token = { name: "ci", role: "viewer", sha256: "", expiresWallMs: END_MS } as const;
  const bad = {
    ...report,
    certificates: [],
    warnings: [{ code: "tls_files", message: "the key is missing" }],
  };
  const keys = new Set<string>();
  const told: Record<string, number[]> = {};
  let nowMs = 0;
  t.mock.method(Date, "now", () => nowMs);
  for (let days = 40; days > -3; days -= 0.5) {
    nowMs = END_MS - days * DAY_MS + 1;
    const files = days <= 0 ? machineWarnings("w-a", bad) : [];
    for (const { key, subject } of [...machineWarnings("w-a", report), ...tokenWarnings([token]), ...files]) {
      if (!keys.has(key)) told[subject] = [...(told[subject] ?? []), days];
      keys.add(key);
    }
  }
  assert.deepEqual(told, { "agent/a": [30, 7, 1, 0], "token ci": [14, 1], "files of w-a": [0, -1, -2] });
});
