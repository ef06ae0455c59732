/** The offline commands on the packaged layout: the data directory is the witness's own, and its parent is root's. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { stringify } from "yaml";
import { startAdminServer } from "../../../src/witness/admin/server.js";
import { withPrimary } from "../../core/model/fixture.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { SILENT_LOG } from "../../support/silent-log.js";
import { SampleBackend } from "../../witness/admin/samples.js";
import { type Ended, run } from "../command.js";

const NOBODY = 65534;
const skip = process.getuid?.() !== 0 && process.env["CI"] !== "true" && "needs root";

describe("a data directory of another user", { skip }, () => {
  const parent = temporaryDirectory("owner");
  const backup = join(parent, "backup");
  const config = join(parent, "pointsman.yaml");
  const where = (data: string): string[] => ["--config", config, "--witness", "w-b", "--data", data];
  const restore = (data: string): Promise<Ended> => run(["restore", "--from", backup, ...where(data)]);
  const recover = (data: string, ...flags: string[]): Promise<Ended> =>
    run(["unsafe-recover", "--cluster", "new", ...where(data), ...flags]);
  const rootsFiles = (data: string): string =>
    execFileSync("find", [data, "-uid", "0", "-o", "-gid", "0"], { encoding: "utf8" });

  function writeConfig(version: number): void {
    const witnesses = { "w-b": { peer: "127.0.0.1:7400", admin: "127.0.0.1:7401" } };
    const site = (port: number): object => ({ targets: { web: { tcp: `127.0.0.1:${port}` } } });
    const groups = { shop: { sites: { a: site(81), b: site(82) } } };
    writeFileSync(config, stringify({ cluster: "new", version, witnesses, sites: ["a", "b"], groups }));
  }

  async function restored(name: string): Promise<string> {
    const data = join(parent, name);
    mkdirSync(data, { mode: 0o700 });
    chownSync(data, NOBODY, NOBODY);
    writeConfig(7);
    const { exit, stderr } = await restore(data);
    assert.equal(exit, 0, stderr);
    writeConfig(8);
    return data;
  }

  async function survivor(name: string): Promise<string> {
    const data = await restored(name);
    execFileSync("chown", ["-R", `${NOBODY}:${NOBODY}`, data]);
    return data;
  }

  before(async () => {
    const backend = Object.assign(new SampleBackend(), { replicated: withPrimary().state });
    const server = await startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "" });
    await run(["backup", "--out", backup, "-a", `127.0.0.1:${server.port}`, "--timeout", "5m"]);
    await server.close(0);
    chmodSync(parent, 0o755);
    chmodSync(backup, 0o644);
  });
  after(() => removeDirectory(parent));

  it("keeps its owner when root restores into it", async () => {
    assert.equal(rootsFiles(await restored("restored")), "");
  });

  it("keeps its owner in root's dry run", async () => {
    const data = await survivor("dry");
    assert.match((await recover(data)).stderr, /\[recover_not_accepted\]/);
    assert.equal(rootsFiles(data), "");
  });

  it("keeps its owner and mode when root recovers it", async () => {
    const data = await survivor("recovered");
    const { exit, stderr } = await recover(data, "--i-accept-data-loss");
    assert.equal(exit, 0, stderr);
    assert.equal(rootsFiles(data) + rootsFiles(`${data}.before-recover`), "");
    assert.equal(statSync(data).mode & 0o777, 0o700);
  });

  it("tells its owner and other users to use sudo, even in the dry run", async (t) => {
    const data = await survivor("own");
    const names = readdirSync(parent);
    process.seteuid?.(NOBODY);
    t.after(() => process.seteuid?.(0));
    assert.match((await recover(data)).stderr, /with sudo.*\[recover_directory\]/);
    assert.match((await restore(join(parent, "absent"))).stderr, /with sudo.*\[restore_directory\]/);
    process.seteuid?.(0);
    process.seteuid?.(NOBODY - 1);
    assert.match((await recover(data)).stderr, /with sudo.*\[recover_directory\]/);
    assert.deepEqual(readdirSync(parent), names);
  });
});
