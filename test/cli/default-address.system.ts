/** Commands without --address, each on a machine of its own: a network namespace with an empty /var/lib. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { refuse } from "../../src/core/model/admin.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { scratchDirectory, temporaryDirectory } from "../support/directories.js";
import { skipWithoutNetns } from "../support/netns.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { SampleBackend } from "../witness/admin/samples.js";
import { MAIN } from "./command.js";

const skip = skipWithoutNetns();

/** Resolves with the command's stderr. `data` becomes the witness's data directory. */
function complaintOf(line: string, data = "none"): Promise<string> {
  const script = `ip link set lo up; mount -t tmpfs none /var/lib; ln -s ${data} /var/lib/pointsman; exec "$@"`;
  const command = ["-mn", "sh", "-ec", script, "sh", process.execPath, MAIN, ...line.split(" ")];
  const env = { ...process.env, POINTSMAN_IDENTITY: undefined, HOME: "/var/lib" };
  return new Promise((resolve) =>
    execFile("unshare", command, { env }, (_error, _stdout, stderr) => resolve(stderr)),
  );
}

test("invite before init points to init", { skip }, async () => {
  assert.match(await complaintOf("invite witness"), /sudo.*--address.*pointsman init/);
});

test("beside a stopped witness, the advice is to start it, not to begin again", { skip }, async (t) => {
  const data = scratchDirectory(t, "default-address");
  assert.match(await complaintOf("status", data), /pointsman init/);
  writeFileSync(`${data}/identity.json`, "{}");
  const text = await complaintOf("status", data);
  assert.match(text, /not running.*systemctl start.*admin_unreachable/);
  assert.doesNotMatch(text, /7401|pointsman init/);
});

test("on a witness's machine, no error names an address that nobody chose", { skip }, async (t) => {
  const data = temporaryDirectory("default-address");
  const backend = new SampleBackend();
  backend.answer = () => refuse("no_leader", "no leader is known");
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    local: { path: `${data}/admin.sock`, name: "local" },
    backend,
    log: SILENT_LOG,
    version: "0",
  });
  t.after(async () => {
    await server.close(0);
    rmSync(data, { recursive: true });
  });
  for (const line of ["status --linearizable", "resume shop --patience 5s"]) {
    const text = await complaintOf(line, data);
    assert.match(text, /no leader is known/);
    assert.doesNotMatch(text, /7401/);
  }
});
