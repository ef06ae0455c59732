/** Where acknowledged rows are in the middle of a case, before any repair could hide a loss. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Diverged } from "../../../../src/core/model/database/data.js";
import { until } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import { clockMs } from "../tickets/watched.js";
import type { Ack } from "./judge.js";
import type { DataScene } from "./scene.js";

/** Waits until that site has acknowledged so many new rows, and returns the last. */
export function written({ writers }: DataScene, site: HostName, count: number): Promise<Ack> {
  const fromMs = clockMs();
  return until(
    `${site} acknowledges ${count} rows`,
    () => writers.acks.filter((ack) => ack.site === site && ack.sentMs > fromMs)[count - 1],
  );
}

export async function missingAt({ writers, servers }: DataScene, site: HostName): Promise<Ack[]> {
  const acks = [...writers.acks];
  const { ids } = await until(`the database at ${site} answers`, () => servers[site].contents());
  const present = new Set(ids);
  return acks.filter(({ id }) => !present.has(id));
}

export async function assertServesAll(scene: DataScene, site: HostName): Promise<void> {
  const { length } = await missingAt(scene, site);
  assert.ok(length === 0, `${site} serves without ${length} acknowledged rows`);
}

/** That site has acknowledged no row since then, even to a local client. A server that is down takes no writes. */
export async function assertReadOnly(scene: DataScene, site: HostName, sinceMs: number): Promise<void> {
  const isWritable = await scene.servers[site].isWritable().catch(() => false);
  const { length } = scene.writers.acks.filter((ack) => ack.site === site && ack.atMs > sinceMs);
  assert.ok(length === 0, `${site} has acknowledged ${length} rows that it had to refuse`);
  assert.ok(!isWritable, `the database at ${site} is writable`);
}

/** The rejoin at that site has counted the rows, has saved the log that holds them, and waits for consent. */
export function assertSetAside(
  { on }: DataScene,
  site: HostName,
  rows: readonly Ack[],
  diverged: Diverged | undefined,
): void {
  assert.ok(
    diverged?.isWaiting,
    `${rows.length} rows were only at ${site}, and are neither counted nor kept`,
  );
  const { transactions, keptIn } = diverged;
  assert.ok(
    (transactions ?? 0) >= rows.length,
    `the rejoin counted ${transactions} transactions, but ${rows.length} rows are only at ${site}`,
  );
  const files = readdirSync(on.host(site).outside(keptIn), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name)));
  const isKept = ({ id }: Ack): boolean => {
    const binary = Buffer.alloc(8);
    binary.writeBigInt64LE(BigInt(id));
    return files.some((file) => file.includes(binary) || file.includes(`\r\n${id}\r\n`));
  };
  // Only the inside writers' numbers are too large to occur by chance. A page's header may split one of them.
  const inside = rows.filter(({ writer }) => writer !== "outside");
  assert.ok(inside.slice(0, 2).some(isKept), `${keptIn} lacks the first rows`);
  assert.ok(inside.slice(-2).some(isKept), `${keptIn} lacks the last rows`);
}
