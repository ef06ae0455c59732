/** Heartbeats at real witnesses with TLS: sent by the command, by the client library and by curl. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { parseDocument } from "yaml";
import { AdminClient } from "../../src/index.js";
import { freePort } from "../support/ports.js";
import { until } from "../support/until.js";
import { type Cluster, withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { SITES } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

const EVERY_MS = 1000;

test("a site is left when its job stops sending beats", async (t) => {
  const metricsPort = await freePort();
  const beforeStart = async ({ configFile }: Cluster): Promise<void> => {
    const document = parseDocument(readFileSync(configFile, "utf8"));
    document.setIn(["witnesses", "w-c", "metrics"], `127.0.0.1:${metricsPort}`);
    for (const site of SITES)
      document.setIn(["groups", "shop", "sites", site, "targets", "jobs"], {
        heartbeat: { name: `jobs-${site}`, every: `${EVERY_MS}ms` },
        required: true,
      });
    document.setIn(["groups", "shop", "mode"], "hold");
    writeFileSync(configFile, String(document));
  };
  await withCluster({ machines: ON_LOOPBACK, embeddedDns: true, tls: true, beforeStart }, async (cluster) => {
    const address = cluster.witnesses.map(({ admin }) => admin);
    const caFile = join(cluster.tlsFolder, "ca.crt");
    const admin = new AdminClient({ address, identity: cluster.identityFile, patienceMs: 60_000 });
    const { token } = await admin.grantAccess({ name: "jobs-a.2", role: "heartbeat" });
    const other = (await admin.grantAccess({ name: "jobs-b", role: "heartbeat" })).token;
    const tokenFile = join(cluster.tlsFolder, "token");
    writeFileSync(tokenFile, token);
    const curl = async (name: string, secret: string, method = "POST"): Promise<string> => {
      const words = ["-s", "--noproxy", "*", "-w", "%{http_code}", "-X", method, "--cacert", caFile];
      const url = `https://127.0.0.1:${metricsPort}/beat/${name}`;
      return (await promisify(execFile)("curl", [...words, "-H", `authorization: Bearer ${secret}`, url]))
        .stdout;
    };
    const run = (...words: string[]) =>
      command([...words, "--token-file", tokenFile, "--ca-file", caFile, "--address", address.join(",")]);
    const opinions = async (site: string): Promise<string> => {
      const { witnesses } = await cluster.status("w-c");
      return witnesses.map(({ observations }) => observations[`shop/${site}/jobs`]?.opinion).join();
    };

    await until("no beat has come", async () => (await opinions("a")) === "down,down,down");
    assert.match(
      await curl("jobs-a", other),
      /^not_allowed: token jobs-b may not send the heartbeat jobs-a.*403$/s,
    );
    assert.match(await curl("jobs-a", "pm_guess"), /401$/);
    assert.match(await curl("jobs-a", token, "GET"), /405$/);
    await assert.rejects(admin.beat({ name: "job" }), /no check expects the heartbeat job/);
    assert.match((await run("beat", "jobs-b")).stderr, /\[not_allowed\]/);
    assert.match((await run("status")).stderr, /\[not_allowed\]/);
    assert.equal(await opinions("a"), "down,down,down");
    assert.deepEqual(await run("beat", "jobs-a"), { exit: 0, stdout: "", stderr: "" });
    await until("all have a beat of the command", async () => {
      await run("beat", "jobs-a");
      return (await opinions("a")) === "up,up,up";
    });

    // Site b reaches only one witness.
    const job = new AdminClient({ address, token, caFile });
    const stopA = repeat(EVERY_MS, () => job.beat({ name: "jobs-a" }));
    const stopB = repeat(EVERY_MS, async () => assert.equal(await curl("jobs-b", other), "ok\n200"));
    t.after(() => Promise.allSettled([stopA(), stopB()]));
    await until(
      "both sites are up",
      async () => `${await opinions("a")},${await opinions("b")}` === "up,up,up,up,up,up",
    );
    await admin.resume({ group: "shop" });
    await cluster.settled("w-c", "a");
    await cluster.kill("w-a");
    await cluster.startWitness("w-a");
    await cluster.leader();
    await cluster.calm("w-a");

    await stopA();
    const { plan } = await cluster.settled("w-c", "b");
    assert.match(plan?.evidence.join("\n") ?? "", /no beat of heartbeat jobs-a for more than 3.5 s/);
    await stopB();
  });
});

/** Begins `work` at that pace until the returned function is called, which rejects if any of it has failed. */
function repeat(everyMs: number, work: () => Promise<unknown>): () => Promise<void> {
  const results: Promise<unknown>[] = [];
  const begin = (): void =>
    void results.push(
      work().then(
        () => null,
        (error: unknown) => error,
      ),
    );
  const timer = setInterval(begin, everyMs);
  begin();
  return async () => {
    clearInterval(timer);
    assert.deepEqual(
      (await Promise.all(results)).filter((error) => error !== null),
      [],
    );
  };
}
