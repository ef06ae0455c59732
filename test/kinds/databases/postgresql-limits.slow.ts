/** Replies that are too large, and copies that stall. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { DATABASE_REPLY_BYTES_MAX } from "../../../src/io/limits/databases.js";
import { Cluster } from "../../../src/kinds/databases/patroni/cluster.js";
import type { Daemon } from "../../../src/kinds/databases/patroni/daemon.js";
import { Server } from "../../../src/kinds/databases/postgresql/server.js";
import { rejoinJob } from "./postgresql.fixture.js";
import { alone, wrap } from "./postgresql-plays.fixture.js";

alone("a reply that is too large fails only its own query", async ({ a }, t) => {
  const { sql } = new Server(a.config, {
    group: "shop",
    site: a.id,
    stateDir: `${a.data}.state`,
    addresses: [],
    hasLease: "true",
  });
  t.after(() => sql.end());
  await assert.rejects(sql.run(`SELECT repeat('x', ${DATABASE_REPLY_BYTES_MAX})`), /too large/);
  assert.equal(await sql.run("SELECT repeat('€', 100000)"), "€".repeat(100_000));
});

test("Patroni's reply has a size limit", async (t) => {
  const api = createServer((_, answer) => answer.end(Buffer.alloc(DATABASE_REPLY_BYTES_MAX + 1)));
  t.after(() => api.close());
  await once(api.listen(0, "127.0.0.1"), "listening");
  const restapi = { listen: `127.0.0.1:${(api.address() as AddressInfo).port}` };
  await assert.rejects(new Cluster("", { restapi }, {} as Daemon).ask("GET", "/cluster"), /too large/);
});

alone("pg_basebackup is ended if it stalls, but not if it is slow", async ({ a, b }, t) => {
  await a.lead();
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  t.mock.method(performance, "now", () => now() + skippedMs);
  const copy = async (script: string, onlyAfterProgress: boolean): Promise<string> => {
    await wrap(b, "pg_basebackup", script);
    const job = b.attempt(rejoinJob(a));
    let last = "";
    const skipTime = async (): Promise<void> => {
      const { progress = "" } = await b.database.read();
      if (progress.startsWith("copying:") && !(onlyAfterProgress && progress === last)) skippedMs += 240_000;
      last = progress;
    };
    while (!(await Promise.race([job, skipTime()])));
    rmSync(`${b.data}-bin`, { recursive: true });
    return (await job).message;
  };
  assert.match(await copy("exec sleep 1000", false), /pg_basebackup made no progress for 10 minutes/);
  assert.match(await copy('exec $real -r 8M "$@"', true), /after a copy/);
});
