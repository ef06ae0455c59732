/** The group keys `failsafe` and `powerOff`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { commandsOfCluster } from "../../src/config/commands.js";
import { differencesOf } from "../../src/config/difference.js";
import { failoverBound } from "../../src/core/witness/status/failover-bound.js";
import { usesIn } from "../../src/io/allow/uses.js";
import { accept, changed, refuse } from "./fixture.js";

const HOOK = "powerOff: { exec: [/bin/off] }";
const withKeys = (...lines: string[]): string =>
  changed(["    route:", `${lines.map((line) => `    ${line}\n`).join("")}    route:`]);
const leased = (...lines: string[]) => accept(withKeys("fence: agent", ...lines));

test("the default is stored as absent, and a change is named as the file has it", () => {
  assert.equal(leased("failsafe: standbys").hash, leased().hash);
  assert.deepEqual(
    differencesOf(leased().config, leased("failsafe: always", HOOK).config).map(({ text }) => text),
    ["failsafe standbys → always", "powerOff none → (exec [/bin/off], timeout 10 s)"],
  );
});

test("keys that would have no effect are refused", () => {
  const paths = (...lines: string[]) => refuse(withKeys(...lines)).map(({ path }) => path);
  assert.deepEqual(paths("failsafe: standbys", HOOK), ["groups.shop.failsafe", "groups.shop.powerOff"]);
  assert.deepEqual(paths("fence: agent", "failsafe: off", HOOK), ["groups.shop.powerOff"]);
});

test("the hook is among the programs that are checked and must be allowed", () => {
  const { config } = leased(HOOK);
  assert.ok(commandsOfCluster(config).some(({ path }) => path.join(".") === "groups.shop.powerOff.exec"));
  assert.ok(usesIn(config).some((use) => use.kind === "program" && use.command[0] === "/bin/off"));
});

test("the bound allows one more lease for a primary that still reaches its standbys", () => {
  const extra = (line: string) => {
    const { config } = leased(line);
    const { failsafeMs, needsPowerOff } = failoverBound(config, config.groups[0] ?? assert.fail());
    return failsafeMs ?? needsPowerOff;
  };
  assert.deepEqual(
    ["standbys", "always", "off"].map((mode) => extra(`failsafe: ${mode}`)),
    [3301, true, undefined],
  );
});

test("with two locations, only `always` with the third witness at the standby site gets no warning", () => {
  const remedy = (mode: string, site: string): string =>
    accept(
      withKeys("fence: agent", `failsafe: ${mode}`).replace("w-c: {", `w-c: { site: ${site},`),
    ).warnings.find(({ code }) => code === "site_holds_majority")?.remedy ?? "none";
  assert.equal(remedy("always", "b"), "none");
  assert.match(remedy("always", "a"), /^Move the third witness to the standby site/);
  assert.match(remedy("standbys", "b"), /write `failsafe: always`/);
});
