/**
 * Real witnesses with real BIND, Knot, PowerDNS and HAProxy. Each row of harness/preflight/rows.ts has a group of its
 * own, and all are broken at once: `status` names each fault, failovers do what it said, and the repair is noticed.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { siteId } from "../../src/core/base/ids.js";
import type { Readiness } from "../../src/core/model/status/readiness.js";
import { temporaryDirectory } from "../support/directories.js";
import { skipHaproxy, startHaproxy } from "../support/haproxy.js";
import { skipNameServer } from "../support/name-servers.js";
import { freePort } from "../support/ports.js";
import { skipPowerdns, startPowerdns } from "../support/powerdns.js";
import { until } from "../support/until.js";
import { Cluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { ADDRESS, CALM_FAST, WITNESSES } from "./harness/document.js";
import { LOOPBACK, type Machine } from "./harness/machine.js";
import { BACKENDS, brokenHaproxyConfig, LEADER, type Row, rowsOf } from "./harness/preflight/rows.js";
import { SECRET, Zones } from "./harness/preflight/zones.js";

const skip = skipNameServer("bind") || skipNameServer("knot") || skipPowerdns() || skipHaproxy();
const B = siteId("b");

/** A service on a port of its own, which can be stopped and started. */
async function service(t: TestContext) {
  const port = await freePort();
  let server: Server | null = null;
  const run = async (isUp: boolean): Promise<void> => {
    server?.close();
    server?.closeAllConnections();
    server = isUp ? createServer((_, answer) => answer.end()).listen(port, "127.0.0.1") : null;
    if (server !== null) await once(server, "listening");
  };
  await run(true);
  t.after(() => run(false));
  return { address: `127.0.0.1:${port}`, run };
}

async function begin(t: TestContext) {
  const directory = temporaryDirectory("preflight");
  const [healthy, webhook] = [await service(t), await service(t)];
  /** The primaries of the rows that fail over, by whether they are said to be ready. */
  const doomed = { ready: await service(t), unready: await service(t) };
  const [bind, knot] = [await Zones.create("bind", directory), await Zones.create("knot", directory)];
  t.after(() => Promise.all([bind.close(), knot.close()]));
  const powerdns = await startPowerdns();
  t.after(() => powerdns.close());
  const sections = BACKENDS.map(
    (name) =>
      `backend ${name}\n  server a1 ${healthy.address} disabled\n  server b1 ${healthy.address} disabled`,
  );
  const haproxy = [
    await startHaproxy({ servers: {}, sections }),
    await startHaproxy({ servers: {}, sections }),
  ] as const;
  t.after(() => Promise.all(haproxy.map((one) => one.close())));
  const rows = rowsOf({ directory, bind, knot, powerdns, haproxy, webhook: `http://${webhook.address}/` });
  for (const { id } of rows.filter((row) => row.id.startsWith("pdns")))
    await powerdns.api("POST", "/zones", {
      name: `${id}.test.`,
      kind: "Native",
      nameservers: [`ns1.${id}.test.`],
    });
  powerdns.util("import-tsig-key", "pdns-update.test", "hmac-sha256", SECRET);
  for (const id of WITNESSES) {
    await mkdir(join(directory, id));
    await writeFile(join(directory, id, "shared"), SECRET, { mode: 0o600 });
    await writeFile(join(directory, id, "api"), powerdns.key, { mode: 0o600 });
  }
  for (const row of rows) if (row.isLive !== true) await row.set?.(false);
  await Promise.all([bind.start(), knot.start()]);

  const machine = (id: string): Machine => ({
    ...LOOPBACK,
    spawn: (program, args, options) => {
      const cwd = join(directory, id);
      return LOOPBACK.spawn(program, args, {
        ...options,
        cwd,
        env: { ...options.env, PATH: `${cwd}:${process.env["PATH"]}` },
      });
    },
  });
  const groupOf = ({ id, group, says, failsOver }: Row) => {
    const primary = failsOver !== true ? healthy : says === "not ready" ? doomed.unready : doomed.ready;
    const site = (name: "a" | "b", tcp: string) => ({
      targets: { web: { tcp } },
      ...("verify" in group ? { records: { [`www.${id}.test`]: { A: ADDRESS[name] } } } : {}),
    });
    const sites = { a: site("a", primary.address), b: site("b", healthy.address) };
    return [id, { sites, holdDown: "1s", stability: "1s", retry: { limit: 30 }, ...group }] as const;
  };
  const cluster = await Cluster.start({
    machines: { "w-a": machine("w-a"), "w-b": machine("w-b"), "w-c": machine("w-c") },
    groups: Object.fromEntries(rows.map(groupOf)),
    extra: {
      timings: { ...CALM_FAST, electionMin: "3s", electionMax: "5s", viewTimeout: "12s" },
      probes: { interval: "2s", timeout: "2s" },
    },
    startServices: false,
  });
  t.after(async () => {
    await cluster.destroy();
    await rm(directory, { recursive: true, force: true });
  });

  const haproxyFile = join(dirname(haproxy[0].path), "haproxy.cfg");
  const haproxyText = await readFile(haproxyFile, "utf8");
  const setAll = async (isBroken: boolean): Promise<void> => {
    for (const row of rows) if (row.isLive !== true) await row.set?.(isBroken);
    bind.hasSpare = !isBroken;
    await Promise.all([bind.reload(), knot.reload(), webhook.run(!isBroken)]);
    for (const row of rows) if (row.isLive === true) await row.set?.(isBroken);
    await writeFile(haproxyFile, isBroken ? brokenHaproxyConfig(haproxyText) : haproxyText);
    await haproxy[0].restart();
    await (isBroken ? haproxy[1].stop() : haproxy[1].start());
  };
  return { cluster, rows, setAll, doomed };
}

/** Waits until `holds` for the readiness of each row. */
async function untilAll(
  cluster: Cluster,
  what: string,
  rows: readonly Row[],
  holds: (row: Row, readiness: Readiness) => boolean,
): Promise<void> {
  const look = async (): Promise<true> => {
    const { groups } = await cluster.status("w-b");
    const open = rows.flatMap((row) => {
      const readiness = groups.find(({ group }) => group.id === row.id)?.readiness;
      return readiness !== undefined && holds(row, readiness)
        ? []
        : [`${row.id}: ${JSON.stringify(readiness)}`];
    });
    if (open.length > 0) throw new Error(open.join("\n"));
    return true;
  };
  await until(what, look, { everyMs: 1000, timeoutMs: 180_000 });
}

function isReady(_: Row, { state, warnings }: Readiness): boolean {
  return state === "ready" && warnings.length === 0;
}

function isNamed({ says, code }: Row, { state, obstacles, warnings }: Readiness): boolean {
  const faults = says === "not ready" ? obstacles : warnings;
  const who = [...new Set(faults.flatMap(({ witnesses }) => witnesses))].sort().join();
  return (
    state === (says === "not ready" ? "not_ready" : "ready") &&
    faults.every((fault) => fault.code === code) &&
    who === (says === "leader" ? LEADER : WITNESSES.join())
  );
}

test("status names each broken means of a switch, and a failover does what it said", { skip }, async (t) => {
  const { cluster, rows, setAll, doomed } = await begin(t);
  const planEverywhere = async (): Promise<void> => {
    for (const { id: group } of rows.filter(({ needsPlan }) => needsPlan === true))
      await Promise.all(WITNESSES.map((id) => cluster.ask(id, { kind: "plan", group, to: B }, 20_000)));
  };
  const cli = (...words: string[]) => command([...words, "-a", cluster.place("w-b").admin]);
  await untilAll(cluster, "all groups are ready", rows, isReady);
  await cluster.lead(LEADER);

  await setAll(true);
  const brokenAtMs = performance.now();
  await planEverywhere();
  await untilAll(cluster, "each fault is named", rows, isNamed);
  t.diagnostic(
    `all ${rows.length} faults were named after ${Math.round((performance.now() - brokenAtMs) / 1000)} s`,
  );

  const [status, refused, plan] = await Promise.all([
    cli("status", "bind-edited"),
    cli("switchover", "bind-frozen", "--to", "b"),
    cli("plan", "bind-verify-one", "--to", "b"),
  ]);
  assert.match(status.stdout, /! www\.bind-edited\.test has A 203\.0\.113\.9/);
  assert.match(refused.stderr, /REFUSED/);
  assert.equal((await cluster.group("w-b", "bind-frozen")).lastEpoch, 1, "no switch has begun");
  assert.match(
    plan.stdout,
    /it would be refused/,
    "a planned move needs the server that a failover passes over",
  );

  const failing = rows.filter(({ failsOver }) => failsOver === true);
  await doomed.ready.run(false);
  for (const { id } of failing.filter(({ says }) => says !== "not ready"))
    await cluster.settled("w-b", "b", id);
  await doomed.unready.run(false);
  for (const { id, code } of failing.filter(({ says }) => says === "not ready")) {
    const hasFailed = async (): Promise<boolean> => {
      const { plan: last, routed } = await cluster.group("w-b", id);
      const isRefused = last?.steps.some(({ outcome }) => outcome?.code === code) === true;
      return last?.kind === "failover" && routed?.site === "a" && isRefused;
    };
    await until(`the failover of ${id} fails with ${code}`, hasFailed, { everyMs: 300 });
  }

  await setAll(false);
  await planEverywhere();
  await untilAll(
    cluster,
    "all are ready again",
    rows.filter(({ failsOver }) => failsOver !== true),
    isReady,
  );
});
