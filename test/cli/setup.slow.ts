/** `pointsman init` with its answers in a pipe. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkConfig } from "../../src/cli/check/config.js";
import { folder } from "./setup-fixture.js";

test("answers on the standard input do what flags do", async (t) => {
  const { at, run, read } = folder(t);
  const typed = [
    "Shop",
    "lyon, paris",
    "10.1.0.5 10.2.0.5 192.0.2.77",
    "10.1.0.10:80,10.2.0.10:80",
    "www.example.com.",
    "",
    "10.0.0.53",
    "",
  ];
  await run("init", 0, typed.join("\r\n"));
  await run(
    "init --out flags --cluster shop --sites lyon,paris --witnesses 10.1.0.5,10.2.0.5,192.0.2.77 --services 10.1.0.10:80,10.2.0.10:80 --move www.example.com --name-server 10.0.0.53",
  );
  assert.equal(read("pointsman.yaml"), read("flags/pointsman.yaml"));
  assert.match(read("pointsman.yaml"), /zone: example.com\n/);
  assert.equal((await checkConfig(at("pointsman.yaml"), { probeRtt: false })).ok, true);
});
