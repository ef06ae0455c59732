/** Which certificates of services draw a warning. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { sign, type Validity } from "../../../src/io/tls/issue.js";
import { DAY_MS, USAGE } from "../../../src/io/tls/verify.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { targetOf } from "../../config/fixture.js";
import { temporaryDirectory } from "../../support/directories.js";
import { ANSWER_MS, listen } from "./kinds.fixture.js";

const left = (rest: number, days: number): Validity => ({
  fromWallMs: Date.now() - (days - rest) * DAY_MS,
  days,
});

/** Starts a server. The result runs a check, with AT and TLS for its address and CA, and gives the warning. */
async function serve(t: TestContext, ofLeaf: Validity, ofCa = left(1000, 2000)) {
  const names = { uris: [], hosts: ["127.0.0.1"] };
  const ca = await sign(null, { ...names, commonName: "Company CA", usages: [] }, ofCa);
  const leaf = await sign(ca, { ...names, commonName: "shop", usages: [USAGE.server] }, ofLeaf);
  const [directory, prober] = [temporaryDirectory("expiry"), createProber()];
  t.after(() => rmSync(directory, { recursive: true }));
  t.after(() => prober.close());
  writeFileSync(join(directory, "ca.crt"), ca.cert);
  const at = await listen(
    t,
    createSecureServer({ ...leaf, allowHTTP1: true }, (_, response) => response.end("[]")),
  );
  return async (check = "tcp: { address: AT, TLS }"): Promise<string> => {
    const written = check.replace("AT", at).replace("TLS", `tls: { caFile: ${directory}/ca.crt }`);
    const result = await prober.run(targetOf(written).probe, ANSWER_MS);
    return "expiring" in result ? String(result.expiring) : result.kind;
  };
}

test("every check that speaks TLS reports it", async (t) => {
  const ask = await serve(t, left(5, 90));
  for (const check of [
    "tcp: { address: AT, TLS }",
    "tcp: { address: AT, tls: { verify: false } }",
    "grpc: { address: AT, TLS }",
    'http: { url: "https://AT/", TLS }',
    'prometheus: { url: "https://AT", query: up, below: 1, TLS }',
    'alertmanager: { url: "https://AT", alert: X, TLS }',
    "all: [{ exec: [echo] }, { tcp: { address: AT, TLS } }]",
  ])
    assert.match(await ask(check), /^the certificate "shop" of 127\S+ expires within 7 days, at 2/, check);
});

test("a CA that ends first is named", async (t) => {
  const ask = await serve(t, left(5, 90), left(0.5, 3650));
  assert.match(await ask(), /^the CA certificate "Company CA" of \S+ expires within a day/);
});

test("a short-lived certificate draws no warning until its renewal is overdue, and hides no CA's end", async (t) => {
  for (const validity of [left(0.3, 1), left(1.3, 7), left(29, 90), left(20, 365)])
    assert.equal(await (await serve(t, validity))(), "ok");
  assert.match(await (await serve(t, left(0.1, 1)))(), /"shop"/);
  assert.match(await (await serve(t, left(0.9, 1), left(10, 3650)))(), /"Company CA"/);
});

test("without verification, a recent expiry is reported, and one that nobody has minded is not", async (t) => {
  const check = "tcp: { address: AT, tls: { verify: false } }";
  assert.match(await (await serve(t, left(-1, 365)))(check), /expired at/);
  assert.equal(await (await serve(t, left(-100, 365)))(check), "ok");
});
