/** The rate limit of a running name server, at a public address inside a namespace. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

test("who asks too often from a public address gets the whole answer over TCP", {
  skip:
    process.getuid?.() === 0 || process.env["CI"] === "true" ? false : "needs root for a network namespace",
}, () => {
  const module = (path: string): string =>
    JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href);
  const namespace = `pmrate${process.pid}`;
  const ip = (...words: string[]): string => execFileSync("ip", words, { encoding: "utf8" });
  const script = `
    import { createSocket } from "node:dgram";
    import { queryDns } from ${module("io/dns-client/query.js")};
    import { startDnsServer } from ${module("witness/name-server/server.js")};
    // All questions fall into one second, however slow the machine is.
    performance.now = () => 0;
    const soa = { mname: "ns.pm.test", rname: "a.pm.test", refreshSeconds: 1, retrySeconds: 1, expireSeconds: 1, minimumSeconds: 1, ttlSeconds: 1 };
    const records = [{ name: "app.pm.test", type: "A", ttlSeconds: 1, values: ["192.0.2.1"] }];
    const data = { zones: [{ name: "pm.test", serial: 1, ns: ["ns.pm.test"], stale: false, staleness: "stale", soa, records }] };
    const server = await startDnsServer({ host: "203.0.113.1", port: 0, lookup: () => data });
    const at = "203.0.113.1:" + server.port;
    const ask = () => queryDns(at, "app.pm.test", "A", { timeoutMs: 60000, resendAfterMs: 20 });
    let answers = 0;
    for (let round = 0; round < 5; round++)
      for (const answer of await Promise.all(Array.from({ length: 60 }, ask))) answers += answer.answers.length;
    const { limited, tcpQueries } = server.stats();
    await server.close();
    console.log(JSON.stringify({ answers, isLimited: limited > 0, isByTcp: tcpQueries > 0 }));`;
  try {
    ip("netns", "add", namespace);
    ip("-n", namespace, "link", "set", "lo", "up");
    ip("-n", namespace, "addr", "add", "203.0.113.1/24", "dev", "lo");
    const said = ip("netns", "exec", namespace, process.execPath, "--input-type=module", "-e", script);
    assert.deepEqual(JSON.parse(said), { answers: 300, isLimited: true, isByTcp: true });
  } finally {
    execFileSync("ip", ["netns", "del", namespace]);
  }
});
