/** `pointsman init` with its answers in a pipe. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConfig } from "../../src/cli/check/config.js";
import { folder } from "./setup-fixture.js";

test("answers on the standard input do what flags do", async (t) => {
  const { at, run, read } = folder(t);
  const files = "init --witnesses 10.1.0.5,10.2.0.5,192.0.2.77 --sites lyon,paris --despite-checks";
  await run(files, 0, ["www.example.com.", "10.0.0.53", "10.1.0.10", "80", "10.2.0.10", "Shop"].join("\r\n"));
  await run(
    `${files} www.example.com --out flags --cluster shop --serving 10.1.0.10 --standby 10.2.0.10 --check 80 --name-server 10.0.0.53`,
  );
  assert.equal(read("pointsman.yaml"), read("flags/pointsman.yaml"));
  assert.match(read("pointsman.yaml"), /zone: example.com\n/);
  assert.equal((await checkConfig(at("pointsman.yaml"), { probeRtt: false })).ok, true);
});
