/** Records that a new configuration has changed: when they are written, under which epoch, and what is replaced. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import {
  A,
  B,
  config,
  DONE,
  decideCommand,
  FAILED,
  group,
  type Log,
  runToEnd,
  withPrimary,
} from "../model/fixture.js";

function primaryA(): Log {
  const log = withPrimary();
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  return log;
}

function configure(log: Log, change: Partial<GroupConfig>): void {
  const version = (log.state.config?.version ?? 0) + 1;
  log.must({ kind: "configure", config: config([group(change)], { version }), hash: `h${version}` });
}

function addressOfA(address: string): Partial<GroupConfig> {
  const records = [{ name: "shop.example", type: "A", values: [address] }] as const;
  return { sites: group().sites.map((at) => (at.site === A ? { ...at, records } : at)) };
}

const begin = (at: number) => ({ kind: "records_begin", group: "shop", epoch: epoch(at) }) as const;
const finish = (at: number, outcome = DONE) =>
  ({ kind: "records_finish", group: "shop", epoch: epoch(at), outcome }) as const;

test("a new TTL is written at once, and a new timeout is not", () => {
  const log = primaryA();
  configure(log, { route: group().route.map((route) => ({ ...route, timeoutMs: 9_000 })) });
  assert.equal(log.push(begin(2)).accepted, false);
  configure(log, { route: group().route.map((route) => ({ ...route, ttlSeconds: 30 })) });
  log.must(begin(2));
});

test("an update that failed stays due until one is done", () => {
  const log = primaryA();
  configure(log, addressOfA("10.0.0.2"));
  log.must(begin(2));
  log.must(finish(2, FAILED));
  assert.equal(log.group.outdated?.problem?.code, FAILED.code);
  log.must(finish(2));
  assert.equal(log.group.outdated, undefined);
});

test("a second change needs a new epoch, and replaces the records of both earlier versions", () => {
  const log = primaryA();
  configure(log, addressOfA("10.0.0.2"));
  log.must(begin(2));
  configure(log, addressOfA("10.0.0.3"));
  assert.equal(log.push(finish(2)).accepted, false);
  const former = log.group.outdated?.former?.flatMap(({ records }) =>
    records.flatMap(({ values }) => values),
  );
  assert.deepEqual(former, ["10.0.0.1", "10.0.0.2"]);
  log.must(begin(3));
});

test("records that change during a switch are written after it", () => {
  const log = primaryA();
  const steps = ["route", "verify"] as const;
  log.must(decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B, steps, by: "ann" }));
  log.must({ kind: "grant", group: "shop", epoch: epoch(2), site: B });
  configure(log, addressOfA("10.0.0.2"));
  assert.equal(log.push(begin(3)).accepted, false);
  runToEnd(log);
  log.must(begin(3));
});
