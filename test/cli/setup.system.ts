/** What OpenSSL and a real witness make of the certificates of `pointsman init` and `pointsman tls`. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { start } from "./command.js";
import { FOR_ADDRESS, FOR_OWN_ZONE, folder } from "./setup-fixture.js";

test("every certificate passes OpenSSL's strict check", { skip: skipWithout("openssl") }, async (t) => {
  const { at, run } = folder(t);
  await run(FOR_ADDRESS);
  await run("tls issue viewer ben");
  const verify = (...words: string[]): unknown =>
    execFileSync("openssl", ["verify", "-x509_strict", "-CAfile", "ca.crt", ...words], {
      cwd: at("pointsman-tls"),
    });
  verify("-purpose", "sslclient", "w-a/witness.crt", "agent-a/agent.crt", "admin-anna.pem", "viewer-ben.pem");
  verify("-purpose", "sslserver", "-verify_ip", "2001:db8::5", "w-b/witness.crt");
  verify("-purpose", "sslserver", "-verify_hostname", "cloud.example.net", "w-c/witness.crt");
});

test("a witness does not start with the certificate of another", async (t) => {
  const { at, run, read } = folder(t);
  await run(FOR_OWN_ZONE);
  const tls = `tls: { directory: ${at("pointsman-tls/w-a")} }`;
  writeFileSync(at("other.yaml"), read("pointsman.yaml").replace("tls: {}", tls));
  const witness = await start("run --config other.yaml --witness w-b --data data".split(" ")).done;
  assert.equal(witness.exit, 78, witness.stderr);
});
