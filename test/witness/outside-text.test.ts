/** Secrets of every form, repeated in every encoding, in every input that quotes outside text. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import type { Input } from "../../src/core/witness/contract.js";
import { installGuard } from "../../src/io/allow/guard.js";
import { baseEnvironment, runCommand } from "../../src/io/exec/run-command.js";
import { oneLine } from "../../src/io/log/printable.js";
import { protectSecret, redact } from "../../src/io/log/redact.js";
import { protectSecretsOf } from "../../src/io/secrets/protect.js";
import { withCleanText } from "../../src/witness/outside-text.js";
import { twoSites } from "../sim/two-sites.js";
import { scratchDirectory } from "../support/directories.js";
import { ECHOES, pieceOf } from "../support/echoes.js";
import { scaled } from "../support/scale.js";

const word = fc.nat().map((seed) => createHash("sha256").update(String(seed)).digest("base64").slice(0, 7));
const secrets = fc
  .array(fc.tuple(word, fc.constantFrom("", ..."\"'\\/&<% +$.*(üд密")), {
    minLength: 2,
    maxLength: 40,
    size: "max",
  })
  .map((parts) => parts.flat().join("").trim());
const echoes = fc.tuple(secrets, fc.constantFrom(...Object.values(ECHOES))).map(([secret, echo]) => {
  protectSecret(secret);
  return echo(secret);
});

function inputsQuoting(text: string, group = "shop"): Input[] {
  const outcome = { kind: "failed", code: "hook_failed", message: text, detail: text };
  const faults = [{ code: "rehearsal_failed", message: text }];
  const key = { group, step: "promote" };
  const report = { groups: [{ group, trouble: text, found: text, faults, outcomes: [{ key, outcome }] }] };
  return [
    { kind: "probed", target: `${group}/a/web`, result: { kind: "ok", text, blind: text } },
    { kind: "looked", look: { group, problem: text, signs: [{ site: "a", text }] } },
    { kind: "preflighted", result: { group, faults } },
    { kind: "actuated", key, outcome },
    { kind: "powered_off", group, outcome },
    { kind: "notified", result: { receiver: group, error: text } },
    { kind: "agent_report", report },
    { kind: "message", message: { kind: "agent_report", report } },
    { kind: "request", request: { kind: "hold", group, reason: text } },
    { kind: "request", request: { kind: "config_apply", change: { reason: text } } },
  ] as unknown as Input[];
}

test("no input keeps a part of a secret", () => {
  fc.assert(
    fc.property(echoes, (echo) => {
      const clean = redact(`bad key ${echo}!`);
      assert.equal(pieceOf(echo, clean), undefined, clean);
      assert.match(clean, /^bad key .*!$/);
      assert.deepEqual(inputsQuoting(`bad key ${echo}!`).map(withCleanText), inputsQuoting(clean));
    }),
    { numRuns: scaled(500) },
  );
});

test("a cut leaves no half of a secret", async () => {
  await fc.assert(
    fc.asyncProperty(echoes, fc.integer({ min: 0, max: 200 }), async (echo, length) => {
      const padding = ".".repeat(length);
      assert.equal(pieceOf(echo, oneLine(padding + echo)), undefined);
      const stdinText = `${".".repeat(2000)}${echo}${padding}`;
      const cat = { command: ["cat"], env: baseEnvironment(), timeoutMs: 60_000, outputLimit: 200 };
      assert.equal(pieceOf(echo, (await runCommand({ ...cat, stdinText })).output), undefined);
    }),
    { numRuns: scaled(200) },
  );
});

test("a long secret in cut output does not take the last line with it", async () => {
  const stdinText = `${"+ curl -H 'Authorization: Bearer ".concat("eyJ0".repeat(400), "'\n").repeat(3)}${".".repeat(200)}\ndisk full`;
  const { output } = await runCommand({
    command: ["cat"],
    env: baseEnvironment(),
    timeoutMs: 60_000,
    stdinText,
  });
  assert.match(output, /\ndisk full$/);
  assert.doesNotMatch(output, /eyJ0/);
});

test("the word basic is followed by a credential only in a header, or if that is a login", () => {
  for (const prose of ["basic maintenance", "Basic PostgreSQL upgrade", "group web-basic switched to b"])
    assert.deepEqual(inputsQuoting(prose).map(withCleanText), inputsQuoting(prose));
  assert.equal(redact(`got Basic ${btoa("ann:pw")}.`), "got Basic [redacted].");
  assert.equal(redact('{"Authorization":["Basic rawapikey"]}'), '{"Authorization":["Basic [redacted]"]}');
});

test("a password that is also a name changes no name", () => {
  protectSecret("billing");
  assert.deepEqual(
    inputsQuoting("billing", "billing").map(withCleanText),
    inputsQuoting("[redacted]", "billing"),
  );
});

test("credentials that nobody configured go by their shape, and prose stays", () => {
  assert.equal(redact(`+ beat pm_${"x".repeat(43)}`), "+ beat [redacted]");
  assert.equal(redact("x-amz-security-token:IQoJb3/+= host"), "x-amz-security-token:[redacted] host");
  assert.doesNotMatch(redact("-----BEGIN EC PRIVATE KEY-----\nMHcCAQ\nEEIB==\n-----END"), /MHc|EEI/);
  const prose = 'use basic authentication or a bearer token. Basic realm="x"';
  assert.equal(redact(prose), prose);
});

test("secrets are known before their first use, and after a rotation; forbidden ones are not read", async (t) => {
  const directory = scratchDirectory(t, "protect");
  const path = join(directory, "secret");
  const notify = [join(directory, "missing"), path].map((one) => ({ secret: { kind: "file", path: one } }));
  const config = { ...twoSites(), notify: notify as never };
  const store = (text: string) => {
    writeFileSync(path, text);
    return protectSecretsOf(config);
  };
  assert.equal(redact("first-token"), "first-token");
  await store("first-token\n");
  await store("https://chat.example.test/robot/send?access_token=0123456789abcdefgh");
  await store('key "p" { algorithm hmac-sha256; secret "c2VjcmV0LW9mLXRoZS1rZXk="; };');
  for (const secret of ["first-token", "0123456789abcdefgh", "c2VjcmV0LW9mLXRoZS1rZXk="])
    assert.equal(redact(secret), "[redacted]");
  assert.equal(redact("https://chat.example.test"), "https://chat.example.test");
  installGuard({ ofCommand: () => null, ofSecret: () => "forbidden" });
  await store("not-for-us");
  assert.equal(redact("not-for-us"), "not-for-us");
});

test("a database's texts lose their secrets, and what the core compares stays whole", () => {
  const name = "frankfurt-main";
  protectSecret(name);
  const input = (text: string) => {
    const facts = {
      timeline: name,
      following: name,
      waitsFor: [name],
      problem: text,
      progress: text,
      diverged: { id: name, keptIn: text },
    };
    const data = { facts, request: { synced: [name] }, rejoinFailure: text };
    return { kind: "agent_report", report: { groups: [{ data }] } } as unknown as Input;
  };
  assert.notEqual(redact(name), name);
  assert.deepEqual(withCleanText(input(name)), input(redact(name)));
});
