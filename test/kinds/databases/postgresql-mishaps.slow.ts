/** A data directory that is moved or damaged behind the agent's back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../support/until.js";
import { BINS, exec, type Site, skipWithoutServer, startSites } from "./postgresql.fixture.js";

const STOP = { kind: "stop", graceMs: 0 } as const;
const RESUME = { kind: "promote", holdCommits: false } as const;

function change({ data }: Site, script: string): Promise<string> {
  return exec("sh", "-ec", script, data);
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
}
