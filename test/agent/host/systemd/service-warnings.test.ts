/** Warnings that depend on systemd's version. services.slow.ts has the others, against the real one. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { serviceWarnings } from "../../../../src/agent/host/systemd/service-warnings.js";
import { readUnit } from "../../../../src/agent/host/systemd/systemctl.js";
import { scratchDirectory } from "../../../support/directories.js";

test("a systemd-analyze that cannot evaluate a condition calls it neither false nor fine", async (t) => {
  const bin = scratchDirectory(t, "analyze");
  process.env["PATH"] = bin;
  const install = (name: string, script: string): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  install("systemctl", "echo ConditionPathExists=/srv");
  const unit = readUnit("Id=w.service\nLoadState=loaded\nFragmentPath=/w.service");
  const warnings = async (said: string): Promise<string> => {
    install("systemd-analyze", `echo "${said}" >&2; exit 1`);
    return (await serviceWarnings([{ unit, isListed: true, after: "", mount: undefined, stopMs: 0 }])).join();
  };
  assert.match(await warnings("Conditions failed."), /would not start/);
  assert.doesNotMatch(await warnings("unrecognized option '--unit=w.service'"), /would not start/);
  assert.match(await warnings("unrecognized option '--unit=w.service'"), /could not be evaluated/);
});
