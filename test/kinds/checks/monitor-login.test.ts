/** The login of monitors. Neither server checks bearer tokens itself; monitors.system.ts has their passwords. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { parseConfig } from "../../../src/config/config.js";
import { checkSecretFiles } from "../../../src/config/secret-check.js";
import { installGuard } from "../../../src/io/allow/guard.js";
import { usesIn } from "../../../src/io/allow/uses.js";
import { targetOf } from "../../config/fixture.js";
import { goldenFile } from "../../golden/built.js";
import { expectEnd, listen } from "./kinds.fixture.js";

test("a token is sent only if the witness allows it for that server", async (t) => {
  process.env["MONITOR_TOKEN"] = "a-monitor-token";
  const sent: unknown[] = [];
  const server = createServer(({ headers }, response) => {
    sent.push(headers.authorization);
    response.end("[]");
  });
  const url = `http://${await listen(t, server)}`;
  const check = `alertmanager: { url: "${url}/am", alert: X, secretEnv: MONITOR_TOKEN }`;
  assert.deepEqual(
    usesIn(targetOf(check)).map((use) => use.kind === "secret" && use.destinations),
    [[url]],
  );
  await expectEnd(check, "ok", /is not firing/);
  installGuard({ ofCommand: () => null, ofSecret: () => "not listed" });
  t.after(() => installGuard(null));
  await expectEnd(check, "failed", /cannot log in: not listed/);
  assert.deepEqual(sent, ["Bearer a-monitor-token"]);
});

test("half a login, two secrets and a password in the name are refused", () => {
  for (const [login, why] of [
    ["user: ops", /secretFile/],
    ["secretEnv: A, secretFile: /a", /secretFile/],
    ['user: "ops:pw", secretEnv: A', /contains a colon/],
  ] as const)
    assert.throws(() => targetOf(`alertmanager: { url: "https://am.test", alert: X, ${login} }`), why);
});

test("config check finds a monitor's missing secret file", async () => {
  const text = readFileSync(goldenFile("every-kind.yaml"), "utf8");
  const parsed = parseConfig(text.replaceAll("secretFile: /", "secretFile: /no/such/"), "every-kind.yaml");
  assert.ok(parsed.kind === "accepted");
  const paths = (await checkSecretFiles(parsed.config)).map(({ path }) => path.join("."));
  assert.match(paths.join(), /targets\.prometheus\.prometheus\.secretFile/);
});
