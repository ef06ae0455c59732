/** Which `systemctl` commands the agent repeats during a shutdown. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unitsStoppedBy } from "../../../../src/agent/host/systemd/waiting-stops.js";

test("a command is repeated although it stops nothing on this host, or is the repetition itself", () => {
  const unitsOf = (line: string) => unitsStoppedBy([...line.split(" "), ""]);
  assert.deepEqual(unitsOf("/usr/bin/systemctl --no-ask-password stop -- b.service a"), ["b.service", "a"]);
  for (const line of [
    "systemctl status stop",
    "systemctl --host=other stop a",
    "systemctl --user stop a",
    "systemctl stop --job-mode=ignore-dependencies a",
    "echo stop a",
  ])
    assert.deepEqual(unitsOf(line), [], line);
});
