/** What the tests of the PostgreSQL driver do to their servers, on each version. */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type TestContext, test } from "node:test";
import {
  asPostgres,
  BINS,
  rejoinJob,
  type Site,
  skipWithoutServer,
  startSites,
} from "./postgresql.fixture.js";

export const STOP = { kind: "stop", graceMs: 0 } as const;
export const RESUME = { kind: "promote", holdCommits: false } as const;
export const RELOAD = "SELECT pg_reload_conf()";

type Play = (sites: Record<"a" | "b" | "c", Site>, t: TestContext) => Promise<void>;

export function alone(name: string, play: Play): void {
  for (const [version, bin] of Object.entries(BINS))
    test(`${name} (${version})`, { skip: skipWithoutServer(bin) }, async (t) =>
      play(await startSites(t, bin), t),
    );
}

/** Site b follows site a. */
export function paired(name: string, play: Play): void {
  alone(name, async (sites, t) => {
    await sites.a.lead();
    await sites.b.join(sites.a);
    await play(sites, t);
  });
}

/** Resolves with the id for the consent. */
export async function waitsWith(transactions: number | null, site: Site, source: Site): Promise<string> {
  const { code, message } = await site.attempt(rejoinJob(source, "other"));
  assert.equal(code, "database_diverged", message);
  const { diverged, following } = await site.database.read();
  assert.deepEqual([diverged?.transactions, diverged?.isWaiting, following], [transactions, true, undefined]);
  return diverged?.id ?? "";
}

export async function recycleLog(site: Site): Promise<void> {
  await site.sql("ALTER SYSTEM SET max_slot_wal_keep_size = 0", RELOAD);
  for (let round = 0; round < 4; round++)
    await site.sql("INSERT INTO t VALUES (1)", "SELECT pg_switch_wal()", "CHECKPOINT");
  await site.sql("ALTER SYSTEM RESET max_slot_wal_keep_size", RELOAD);
}

export async function copyByHand(from: Site, to: Site, ...args: string[]): Promise<void> {
  await asPostgres(
    `${to.config.bin}/pg_basebackup`,
    "-D",
    to.data,
    "-h",
    dirname(from.data),
    "-p",
    from.port,
    "-c",
    "fast",
    ...args,
  );
  appendFileSync(`${to.data}/postgresql.conf`, `port = ${to.port}\n`);
  await to.pgCtl("start");
}

/** Gives the site's driver a program that runs `script`, in which $real is the real one. */
export async function wrap(site: Site, program: string, script: string): Promise<void> {
  const bin = `${site.data}-bin`;
  await asPostgres(
    "sh",
    "-ec",
    'mkdir "$0"; ln -s "$1"/p* "$0"; rm "$0/$2"',
    bin,
    `${site.config.bin}`,
    program,
  );
  writeFileSync(`${bin}/${program}`, `#!/bin/sh\nreal=${site.config.bin}/${program}\n${script}\n`, {
    mode: 0o755,
  });
  await site.reopen({ bin });
}

export async function faultsOf(site: Site, isSynchronous: boolean | null = true): Promise<string> {
  return (await site.database.check(isSynchronous)).map(({ message }) => message).join("\n");
}
