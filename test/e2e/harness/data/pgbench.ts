/** PostgreSQL's workload for large-database.ts: pgbench's standard transaction, as fast as its clients can. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { VIP } from "../tickets/network.js";
import { SYNC } from "./cases.js";
import type { Workload } from "./large-database.js";
import type { Postgresql } from "./postgresql.js";

/** Each leaves a waiting commit at a primary that is cut off, as the writers do. */
const CLIENTS = 16;
const MEGABYTES_PER_SCALE = 14.9;
/** The guide's sizes, and a cache for a quarter of the data. */
const SETTINGS = `
wal_keep_size = 1GB
max_slot_wal_keep_size = 10GB
shared_buffers = 512MB
`;
const CONNECTION = `host=${VIP} user=app dbname=postgres connect_timeout=2 keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=3000`;

/** Each transaction adds the same amount to all four tables. */
const AUDIT = `SELECT json_build_object('transactions', transactions, 'checksum', checksum::text,
    'sums', ARRAY[history, accounts, (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches)])
  FROM (SELECT count(*) AS transactions, sum(delta) AS history FROM pgbench_history) h,
    (SELECT sum(abalance) AS accounts, sum(hashint4(aid # abalance)) AS checksum FROM pgbench_accounts) a`;

export const PGBENCH: Workload = {
  setup: SYNC,
  rejoined: /after a rewind/,

  async create(server: Postgresql, megabytes) {
    const { host, bin } = server.place;
    await server.create(SETTINGS);
    await server.sql("GRANT CREATE ON SCHEMA public TO app");
    const scale = `${Math.ceil(megabytes / MEGABYTES_PER_SCALE)}`;
    await host.run([join(bin, "pgbench"), "-iqs", scale, "host=127.0.0.1 user=app dbname=postgres"]);
    await server.sql("CHECKPOINT");
    assert.ok(Number(await server.sql("SELECT pg_database_size('postgres') >> 20")) >= megabytes);
  },

  async run({ on, servers }, signal) {
    const program = join((servers.a as Postgresql).place.bin, "pgbench");
    let transactions = 0;
    // pgbench never reconnects, and prints no count if it is killed.
    while (!signal.aborted) {
      const { stdout } = on.network.spawnClient(program, ["-nT", "5", "-c", `${CLIENTS}`, CONNECTION], {
        stdio: ["ignore", "pipe", "ignore"],
      });
      const count = Number(/actually processed: (\d+)/.exec(await text(stdout ?? assert.fail()))?.[1] ?? 0);
      transactions += count;
      if (count === 0) await sleep(100);
    }
    return transactions;
  },

  async audit(server: Postgresql) {
    const { sums, transactions, checksum } = JSON.parse(await server.sql(AUDIT));
    assert.equal(new Set(sums).size, 1, `the balances at ${server.place.site} differ: ${sums}`);
    return { transactions, checksum };
  },
};
