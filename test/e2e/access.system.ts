/** People and programs at real witnesses: roles, tokens and revocation by the command. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { WITNESSES } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

test("a follower holds callers to their roles, and a revocation outlasts the restart of all witnesses", () =>
  withCluster({ machines: ON_LOOPBACK, embeddedDns: true, tls: true }, async (cluster) => {
    const leader = await cluster.leader();
    await cluster.settled(leader, "a");
    const follower = WITNESSES.find((id) => id !== leader) ?? "";
    const at = (name: string): string => join(cluster.tlsFolder, name);
    const run = async (line: string, login: readonly string[], exit = 0): Promise<string> => {
      const ended = await command([...line.split(" "), ...login, "--address", cluster.place(follower).admin]);
      assert.equal(ended.exit, exit, ended.stderr);
      return exit === 0 ? ended.stdout : ended.stderr;
    };
    const admin = ["--identity", cluster.identityFile];
    const anna = ["--identity", at("operator-anna.pem")];
    const grafana = ["--token-file", at("token"), "--ca-file", at("ca.crt")];
    await command(["tls", "issue", "operator", "anna", "--dir", cluster.tlsFolder]);
    writeFileSync(at("token"), await run("access grant grafana --role viewer", admin));

    assert.match(await run("status --verbose", grafana), /^TLS required; certificates valid until/m);
    assert.match(
      await run("hold shop --reason x", grafana, 1),
      /needs the role operator, and token grafana has the role viewer/,
    );
    assert.match(await run("hold shop --reason x --by deploy", anna), /operator\/anna \(says: deploy\)/);
    assert.match(await run("access grant grafana", admin, 1), /\[token_exists\]/);
    assert.match(await run("access revoke anna", admin, 1), /as in operator\/anna \[unknown_token\]/);
    await run("access revoke grafana", admin);
    await run("access revoke operator/anna", admin);
    assert.match(await run("access list", admin), /^operator\/anna +revoked [^\n]*\n$/);

    for (const id of WITNESSES) await cluster.kill(id);
    await cluster.startWitness(follower);
    await until("it answers, without a leader", () => cluster.status(follower));
    assert.match(await run("status", anna, 1), /was revoked/);
    assert.match(await run("status", grafana, 1), /\[no_identity\]/);
    await command(["tls", "renew", "operator/anna", "--dir", cluster.tlsFolder]);
    assert.match(await run("history", anna), /certificates of operator\/anna are revoked by admin\/e2e/);
  }));
