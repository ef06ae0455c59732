/**
 * Files as the command gets them: on standard input, as keys, and by mistake.
 */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { GOOD } from "../../config/fixture.js";
import { run, start } from "../command.js";
import { block, directory, errorsWith, file } from "./fixture.js";

describe("the command", () => {
  test("reads a configuration from standard input", async () => {
    const { exit, stdout } = await start(["config", "check", "-"], {}, GOOD).done;
    assert.equal(exit, 0, stdout);
    assert.match(stdout, /^order of sites for shop: a, then b$/m);
  });

  test("refuses 4,000 unknown keys on one screen", async () => {
    const stray = file(
      "stray.json",
      JSON.stringify(Object.fromEntries(Array.from({ length: 4000 }, (_, at) => [`k${at}`, 1]))),
    );
    const { stdout, stderr } = await run(["config", "check", stray]);
    const out = (stdout + stderr).replaceAll(`${directory}/`, "");
    assert.match(out, /3995 more problems/);
    assert.ok(out.split("\n").length < 15 && out.length < 24 * 80, out);
  });

  test("prints the JSON Schema", async () => {
    assert.ok("groups" in JSON.parse((await run(["config", "schema"])).stdout).properties);
  });
});

describe("config check --witness", () => {
  test("takes all that tsig-keygen prints, unless it is another key than the configuration names", async () => {
    assert.equal(await errorsWith(file("k", block("pointsman", "hmac-sha256"))), "");
    assert.match(
      await errorsWith(file("k", block("tsig-key", "hmac-sha256"))),
      /holds the key tsig-key .* names pointsman/,
    );
    assert.match(await errorsWith(file("k", block("pointsman", "hmac-sha512"))), /hmac-sha512.*hmac-sha256/);
  });
});
