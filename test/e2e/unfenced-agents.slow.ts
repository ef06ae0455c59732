/** Agents keep a ticket after `fence` has stopped naming them, so removing their group stops its service. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { THIS } from "../upgrade/packages.js";
import { withDeployment } from "./harness/tickets/deployment.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";

test("config diff and config apply both say so", { skip: skipTickets() }, () =>
  withDeployment({ root: THIS }, async (on) => {
    await on.ready();
    const file = on.host("c").outside("/etc/pointsman/next.yaml");
    const document = parse(readFileSync(on.host("c").outside("/etc/pointsman/pointsman.yaml"), "utf8"));
    const unfenced = { ...document.groups[GROUP], fence: "none" };
    writeFileSync(file, stringify({ ...document, groups: { [GROUP]: unfenced } }));
    const applied = await on.command("c", ["config", "apply", file, "--yes"]);
    assert.equal(applied.exit, 0, applied.stderr);
    writeFileSync(file, stringify({ ...document, version: 2, groups: { other: unfenced } }));
    for (const words of [
      ["diff", file],
      ["apply", file, "--yes"],
    ]) {
      const { stdout, stderr } = await on.command("c", ["config", ...words]);
      assert.match(stdout + stderr, /stops serving at a/);
    }
  }),
);
