/**
 * The first of several addresses is that of a dead site: it drops packets. The answer comes from the others, and the
 * prompt comes back with it.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type AdminServer, startAdminServer } from "../../src/witness/admin/server.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { type SilentPort, silentPort } from "../support/silent-port.js";
import { until } from "../support/until.js";
import { SampleBackend } from "../witness/admin/samples.js";
import { call, killStarted, run, start } from "./command.js";

describe("a dead site", () => {
  const backend = new SampleBackend();
  let dead: SilentPort;
  let server: AdminServer;
  let addresses: string[];

  before(async () => {
    dead = await silentPort();
    server = await startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0.1.0" });
    addresses = ["-a", `127.0.0.1:${dead.port},127.0.0.1:${server.port}`];
  });
  after(async () => {
    killStarted();
    dead.close();
    await server.close(0);
  });

  const timeout = ["--timeout", "1h"];

  for (const words of [
    ["status", ...timeout],
    ["explain", "shop", ...timeout],
    ["members", ...timeout],
    ["resume", "shop", ...timeout, "--patience", "5m"],
    ["switchover", "shop", "--to", "lyon", ...timeout, "--patience", "0"],
  ]) {
    it(`does not hold up \`${words[0]}\``, async () => {
      const { exit, stdout, stderr } = await run([...words, ...addresses]);
      assert.equal(exit, 0, stderr);
      assert.notEqual(stdout, "");
      assert.ok(!stderr.includes(`:${dead.port}`), `it waited until the dead address had failed: ${stderr}`);
    });
  }

  it("does not hold up `watch`", async () => {
    const watching = call(["watch", "--json", ...timeout, ...addresses]);
    await until("it prints", () => watching.stdout() !== "");
    watching.interrupt();
    assert.equal((await watching.done).exit, 0, watching.stderr());
  });

  it("gives the prompt back when the time is over, for a read and for a change", async () => {
    const only = { POINTSMAN_ADDRESS: `127.0.0.1:${dead.port}` };
    for (const words of [["status"], ["resume", "shop"]]) {
      const { child, done } = start([...words, "--timeout", "1s"], only);
      await until("the process has ended", () => child.exitCode !== null);
      const { exit, stderr } = await done;
      assert.equal(exit, 3, stderr);
      assert.match(stderr, /no witness answers at .* \(silence\)/);
    }
  });
});
