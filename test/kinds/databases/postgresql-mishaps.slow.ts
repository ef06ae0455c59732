/** What happens behind the agent's back: a data directory is moved or damaged, or a standby gets stuck. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { until } from "../../support/until.js";
import { BINS, exec, type Site, skipWithoutServer, startSites } from "./postgresql.fixture.js";

const STOP = { kind: "stop", graceMs: 0 } as const;
const RESUME = { kind: "promote", holdCommits: false } as const;

function change({ data }: Site, script: string): Promise<string> {
  return exec("sh", "-ec", script, data);
}

function hasPendingReload(pid: number): boolean {
  // SIGHUP is the lowest bit of the mask.
  return /^ShdPnd:.*[13579bdf]$/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
}

for (const [version, bin] of Object.entries(BINS)) {
  const options = { skip: skipWithoutServer(bin) };

  test(`a primary is stopped whatever has become of its directory (${version})`, options, async (t) => {
    const { a } = await startSites(t, bin);
    const mishaps = { moved: ":", unmounted: 'mkdir "$0"', unreadable: 'ln -s "$0" "$0"' };
    for (const [name, script] of Object.entries(mishaps))
      await t.test(name, async (t) => {
        await a.must(RESUME);
        await change(a, `mv "$0" "$0-away"; ${script}`);
        t.after(() => change(a, 'rm -rf "$0"; mv "$0-away" "$0"'));
        await a.must(STOP);
        await assert.rejects(a.insert(1));
      });
    await change(a, 'rm "$0/global/pg_control"');
    await a.must(STOP);
  });

  test(`a standby names the setting that holds up its replay (${version})`, options, async (t) => {
    const { a, b } = await startSites(t, bin);
    await a.lead();
    await b.join(a);
    await a.sql("ALTER SYSTEM SET max_connections = 150");
    await a.must(STOP);
    await a.must(RESUME);
    await b.sql("ALTER SYSTEM SET recovery_min_apply_delay = '1h'", "SELECT pg_reload_conf()");
    const problem = await until("replay pauses", async () => (await b.database.read()).problem);
    const faults = (await b.database.check(true)).map(({ message }) => message).join();
    await t.test("too low", () => assert.match(problem, /max_connections/));
    await t.test("delayed", () => assert.match(faults, /recovery_min_apply_delay = 0/));
  });

  test(`a rejoin wakes a postmaster that has not started the receiver (${version})`, options, async (t) => {
    const { a, b } = await startSites(t, bin);
    await a.lead();
    await b.join(a);
    await b.reopen({ hosts: { ...b.config.hosts, a: `localhost:${a.port}` } });
    // The old receiver is the barrier: replay asks for a new one only after it has exited.
    const receiver = Number(await b.sql("SELECT pid FROM pg_stat_wal_receiver"));
    process.kill(receiver, "SIGSTOP");
    const sleepUntilSignalled = async (): Promise<void> => {
      await until("replay waits for the old receiver", () =>
        b.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'WalReceiverExit'").then(Boolean),
      );
      process.kill(b.pid, "SIGSTOP");
      process.kill(receiver, "SIGCONT");
      await until("the postmaster is signalled", () => hasPendingReload(b.pid)).finally(() =>
        process.kill(b.pid, "SIGCONT"),
      );
    };
    await Promise.all([b.join(a), sleepUntilSignalled()]);
  });
}
