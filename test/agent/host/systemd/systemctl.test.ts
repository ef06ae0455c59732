/** How the answers of `systemctl` are read. services.slow.ts has the real one. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isStopped, showUnits } from "../../../../src/agent/host/systemd/systemctl.js";
import { scratchDirectory } from "../../../support/directories.js";

test("a systemd that is away for a moment is asked again, and only an empty unit is stopped", async (t) => {
  const bin = scratchDirectory(t, "systemctl");
  const script = `#!/bin/sh
[ -e "$0.asked" ] || { : > "$0.asked"; echo "Failed to connect to bus"; exit 1; }
printf 'ControlGroup=\\nActiveState=failed\\n\\nControlGroup=/system.slice/b.service\\nActiveState=failed\\n'`;
  writeFileSync(join(bin, "systemctl"), script, { mode: 0o755 });
  process.env["PATH"] = bin;
  assert.deepEqual((await showUnits(["a.service", "b.service"])).map(isStopped), [true, false]);
});
