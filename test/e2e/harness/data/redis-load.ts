/** Redis's workload for large-database.ts: keys of 1 KB that do not compress, and scripts that rewrite eight each. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { HOSTS, VIP } from "../tickets/network.js";
import type { Case } from "./cases.js";
import { largeDatabase, type Workload } from "./large-database.js";
import type { Redis } from "./redis.js";
import { PASSWORD } from "./redis-client.js";
import type { DataScene, Setup } from "./scene.js";

/** A killed primary may hold one unsent write of each client and writer, and more than ten would need a person. */
const CLIENTS = 4;
const KEYS_PER_WRITE = 8;
const KEYS_PER_MEGABYTE = 1024;
/** The guide's backlog and buffer, copies at full speed, and the default durability. */
const SETTINGS =
  "repl-backlog-size 64mb\nclient-output-buffer-limit replica 1gb 0 0\nrdb-key-save-delay 0\nappendfsync everysec";

/** A value begins with the number of times that it was rewritten. */
const FILL = `for _ = 1, ${KEYS_PER_MEGABYTE} do redis.call('SET', 'k' .. redis.call('INCR', 'size'), '00000000' .. ARGV[1]) end`;
const WRITE = `local count, size = redis.call('INCR', 'transactions'), redis.call('GET', 'size')
  for i = 1, ${KEYS_PER_WRITE} do
    local key = 'k' .. ((count * ${KEYS_PER_WRITE} + i) * 7919 % size + 1)
    local value = redis.call('GET', key)
    redis.call('SET', key, string.format('%08d', value:sub(1, 8) + 1) .. value:sub(9))
  end
  return count`;
const AUDIT = `local rewrites, checksum = tonumber(ARGV[2]), ARGV[3]
  for i = 1, ${KEYS_PER_MEGABYTE} do
    local value = redis.call('GET', 'k' .. (ARGV[1] + i))
    rewrites, checksum = rewrites + value:sub(1, 8), redis.sha1hex(checksum .. value)
  end
  return { rewrites, checksum }`;

/** A connection to a site that has lost the address hangs, so none is used for long. */
async function runClient({ on }: DataScene, signal: AbortSignal): Promise<number> {
  const words = [
    "3",
    "redis-cli",
    "-h",
    VIP,
    "-a",
    PASSWORD,
    "-e",
    "-r",
    "-1",
    "-i",
    "0.005",
    "EVAL",
    WRITE,
    "0",
  ];
  let transactions = 0;
  while (!signal.aborted) {
    const { stdout } = on.network.spawnClient("timeout", words, { stdio: ["ignore", "pipe", "ignore"] });
    const count = (await text(stdout ?? assert.fail())).match(/^\d+$/gm)?.length ?? 0;
    transactions += count;
    if (count === 0) await sleep(100);
  }
  return transactions;
}

const WORKLOAD: Workload = {
  // Replicas confirm only once a second.
  setup: { lossBytes: 32 << 20 },
  megabytes: 1024,
  rejoined: /replicates from site a/,

  async create(server: Redis, megabytes) {
    await server.create();
    for (let done = 0; done < megabytes; done++)
      await server.call("EVAL", FILL, "0", randomBytes(762).toString("base64"));
  },

  async run(scene, signal) {
    const counts = await Promise.all(Array.from({ length: CLIENTS }, () => runClient(scene, signal)));
    return counts.reduce((sum, count) => sum + count);
  },

  async audit(server: Redis) {
    const size = Number(await server.call("GET", "size"));
    const transactions = Number(await server.call("GET", "transactions"));
    let [rewrites, checksum] = [0, ""];
    for (let done = 0; done < size; done += KEYS_PER_MEGABYTE)
      [rewrites, checksum] = await server.call<[number, string]>(
        "EVAL_RO",
        AUDIT,
        "0",
        `${done}`,
        `${rewrites}`,
        checksum,
      );
    assert.equal(rewrites, transactions * KEYS_PER_WRITE, "a script was applied in part");
    return { transactions, checksum };
  },
};

export const LARGE_CASES: readonly Case[] = largeDatabase(WORKLOAD).map((large) => {
  // A copy carries no settings, so the standby needs them too.
  const databases: Setup["databases"] = async (servers, on) => {
    for (const site of HOSTS) (servers[site] as Redis).configure(SETTINGS);
    await large.setup.databases?.(servers, on);
  };
  return { ...large, setup: { ...large.setup, databases } };
});
