/**
 * The core, which every default run plays: one case for each rule that guards one primary, acknowledged writes or
 * stored data (ARCHITECTURE.md, "Where each promise is kept"). Each kind of database is promoted and rejoins in one.
 *
 * The gate plays these rules in full, so they have no line: an isolated primary stops before another starts
 * (e2e/tickets.system.ts), a primary outlives its agent's restart (e2e/restart.system.ts), a saved firewall opens no
 * gate (boot-fence.system.ts), and a damaged log is detected (witness/storage).
 */
import assert from "node:assert/strict";
import type { Job } from "./job.js";

/** `target`: a test file or a program's job. Without `testCase`, all of it is played. */
type Line = readonly [rule: string, target: string, testCase?: string];

const on = (server: string): string => `test/e2e/databases/${server}.slow.ts`;

export const CORE: readonly Line[] = [
  // One primary
  ["one primary per group, among random faults", "sim/plain-1"],
  ["the same while an operator changes the machines", "sim/year-1"],
  ["no bug that the simulator has found is back", "test/sim/regressions.slow.ts"],
  ["a former leader's late DNS update is refused", "test/e2e/late-update.slow.ts"],
  ["an outdated order of an `exec` route is undone", "test/e2e/read-back.slow.ts"],
  [
    "a new leader waits for every earlier lease",
    "test/e2e/ordeals/leases.slow.ts",
    "a primary that is cut off with the leader is replaced",
  ],
  [
    "the fence waits for the failsafe",
    "test/e2e/ordeals/lines.slow.ts",
    "a primary that reaches only the standby's agent is replaced, and never serves beside it",
  ],
  [
    "services stop before another site starts them",
    "test/e2e/services.slow.ts",
    "services never run at both sites when the primary falls silent",
  ],
  [
    "one host speaks for an agent's name",
    "test/e2e/lifecycle.slow.ts",
    "a clone of the primary's host does not get the lease too, even from a new leader",
  ],
  [
    "no fence overlooks an unknown agent",
    "test/e2e/lifecycle.slow.ts",
    "a host that the survivor of a takeover never knew does not serve beside the next primary",
  ],
  [
    "a takeover supersedes the lost majority",
    "test/e2e/takeover.slow.ts",
    "one command brings the service back, and the lost witnesses rejoin",
  ],
  [
    "`leave` frees the primary only after every standby has stopped",
    "test/e2e/leave.slow.ts",
    "a leave that is interrupted at each step never lets the standby serve",
  ],
  ["a restored cluster opens no gate by itself", on("redis"), "restore/witnesses-from-backup"],

  // Acknowledged writes
  ["no acknowledged write is lost, among random faults", "sim/data-1"],
  ["a database is writable only under the lease", on("postgresql"), "sync/agent-frozen"],
  ["the same, for Patroni", on("patroni"), "async/site-cut-off-with-clients"],
  ["the same, for MySQL", on("mysql"), "async/agent-dead"],
  ["only a fit standby takes over", on("postgresql"), "sync/standby-then-primary-die"],
  ["with `loss: none`, no acknowledged write is lost", on("postgresql"), "sync/site-cut-off-with-clients"],
  ["with `strict`, each write is at two sites", on("postgresql"), "strict/standby-then-primary-lost"],
  ["a planned move loses no write, even without synchronous commits", on("redis"), "async/switchover"],
  ["a database that has gone back in time stays read-only", on("mariadb"), "restore/directory-standby-well"],
  ["what a rejoin sets aside is reported", on("valkey"), "async/site-cut-off-with-clients"],
  ["a crash moves a primary only to a synced standby", on("postgresql-newest"), "breakdown/killed"],
  ["a storage error moves a primary, and loses no write", on("postgresql-newest"), "writes/disk-full"],
  ["a removed database group returns with the newest data", "test/sim/removed-groups.system.ts"],
  [
    "setting up a database empties nothing unasked",
    "test/cli/database/take.slow.ts",
    "PostgreSQL: a wrong port, a stopped primary and somebody's data are named",
  ],

  // The log, and what releases have stored
  ["a vote is on disk before it is sent, and no decision is lost", "test/e2e/soak.slow.ts"],
  ["a witness that lost its disk does not vote", "test/sim/bootstrap.slow.ts"],
  ["a repeated write is applied once", "test/e2e/ask-again.slow.ts"],
  [
    "no change of the configuration is lost",
    "test/e2e/ordeals/changes.slow.ts",
    "no change is lost or made twice, and none moves a group, while leaders die and a group fails over",
  ],
  ["the stored data of every release opens whole", "test/upgrade/stored.slow.ts"],
  [
    "a process that is too old stops the upgrade, not the service",
    "test/upgrade/too-old.slow.ts",
    "an agent that is too old stops the upgrade at the primary, and its clients notice nothing",
  ],
  ["one entry gives the same state in both releases of an upgrade", "test/upgrade/from-0.5.0.slow.ts"],
  ["an upgrade of the package loses no write", "test/upgrade/live-database.slow.ts"],
];

/** The jobs of the stage `core`, made from those of the other stages. The cases of one file share a job. */
export function coreJobs(others: readonly Job[]): Job[] {
  return [...new Set(CORE.map(([, target]) => target))].map((target) => {
    const { load, command, isTestFile } =
      others.find(({ name }) => name.split("#")[0] === target) ??
      assert.fail(`test/long/core.ts names ${target}, which is no job of the long run`);
    const cases = CORE.flatMap(([, one, testCase]) => (one === target && testCase) || []);
    return { name: `${target}#core`, stage: "core", load, command, isTestFile, cases };
  });
}

/** Whether the core plays all of this other job. */
export function isInCore(job: Job): boolean {
  return CORE.some(([, target, testCase]) => target === job.name && testCase === undefined);
}
