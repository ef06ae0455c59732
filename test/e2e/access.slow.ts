/** Access to real witnesses: revoking a member, and a cluster without TLS. */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { WITNESSES } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";
import { skipTickets, withTickets } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";

test("a member is revoked only by force, and `tls check` then names it", () =>
  withCluster({ machines: ON_LOOPBACK, embeddedDns: true, tls: true }, async (cluster) => {
    const leader = await cluster.leader();
    await cluster.settled(leader, "a");
    const name = `witness/${WITNESSES.find((id) => id !== leader)}`;
    const { admin, data } = cluster.place(leader);
    const login = ["--identity", cluster.identityFile, "--address", `${admin},${join(data, "admin.sock")}`];
    const run = (line: string) => command([...line.split(" "), ...login]);
    const refused = await run(`access revoke ${name}`);
    assert.equal(refused.exit, 2);
    assert.match(refused.stderr, /it could not vote .* or give --force/);
    assert.match((await run("access revoke witness/wa")).stderr, /not in the cluster, which has witness\/w-/);
    const next = join(cluster.directory, "next");
    cpSync(cluster.tlsFolder, next, { recursive: true });
    await command(["tls", "renew", name, "--dir", next, "--days", "100"]);
    const uncopied = join(next, basename(name), "witness.crt");
    assert.match((await run(`access revoke ${name} --older-than ${uncopied}`)).stderr, /not been seen with/);
    const inUse = join(cluster.tlsFolder, basename(name), "witness.crt");
    for (const address of cluster.adminAddresses) {
      const revoke = ["access", "revoke", name, "--identity", cluster.identityFile, "--address", address];
      assert.match((await command(revoke)).stderr, /newer certificate, and it could not vote .*\[usage\]/);
      assert.equal((await command([...revoke, "--older-than", inUse])).exit, 0);
    }
    assert.equal((await run("tls check")).exit, 0);
    assert.equal((await run(`access revoke ${name} --force`)).exit, 0);
    await until("it is named", async () => {
      const { exit, stdout } = await run("tls check");
      return exit === 1 && stdout.includes(`${name} is not connected`);
    });
  }));

test("a cluster without TLS on a network is founded, says so loudly, and takes a replacement", {
  skip: skipTickets(),
}, async () => {
  await withTickets(TEST_OPTIONS, async (scene) => {
    const { cluster } = scene;
    const address = ["--address", cluster.place("w-a").admin];
    await scene.calm();
    assert.ok(
      (await cluster.logLines("w-a")).some(({ level, code }) => level === "error" && code === "no_tls"),
    );
    assert.match((await command(["status", ...address])).stdout, /^! there is no TLS: .*\[no_tls\]$/m);
    assert.doesNotMatch((await command(["status", "--check", ...address])).stdout, /TLS/);
    await cluster.stop("w-c");
    rmSync(cluster.place("w-c").data, { recursive: true });
    await cluster.startWitness("w-c");
    const { exit, stderr } = await command(["members", "replace", "w-c", "--force", "--wait", ...address]);
    assert.equal(exit, 0, stderr);
  });
});
