/**
 * `pointsman config check` with many groups: what they add up to, how long the last one waits, and how much is printed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type ConfigCheck, checkConfig } from "../../../src/cli/check/config.js";
import { renderConfigCheck } from "../../../src/cli/render/config.js";
import { parseConfig } from "../../../src/config/config.js";
import { COSTS } from "../../../src/config/cost.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { serverLimitsOf } from "../../../src/core/model/route.js";
import { queueWaits, serverQueues } from "../../../src/core/witness/status/server-queues.js";
import type { Paint } from "../../../src/text/terminal.js";
import { scaled } from "../../support/scale.js";
import { file, HEAD } from "./fixture.js";

const SITES =
  "{ a: { targets: { web: { tcp: a:1 } } }, b: { targets: { web: { tcp: b:1, interval: 2s } } } }";
const ROUTE = "route: [{ webhook: 'https://api.example' }]";

function documentOf(count: number, more: (at: number) => string): string {
  return (
    HEAD +
    Array.from(
      { length: count },
      (_, at) => `  g${at}: { fence: none, sites: ${SITES}, ${more(at)} }\n`,
    ).join("")
  );
}

function check(text: string): Promise<ConfigCheck> {
  return checkConfig(file("pointsman.yaml", text), { probeRtt: false });
}

const plain = new Proxy({}, { get: () => (text: string) => text }) as Paint;

test("the totals count every probe, and the last group waits for all waves before its own", async () => {
  const alone = await check(documentOf(1, () => ROUTE));
  const all = await check(documentOf(100, (at) => `${ROUTE}, priority: ${at === 7 ? 1 : 0}`));
  const ownMs = (alone.totals?.allMovedMs ?? 0) + 99 * COSTS.moveMs;
  const { cpuCores, memoryBytes, ...rest } = all.totals ?? assert.fail();
  assert.deepEqual(rest, {
    groups: 100,
    targets: 200,
    probesPerSecond: 150,
    allMovedMs: ownMs + 3 * 5400,
    allMovedWithElectionMs: ownMs + 3 * 5400 + 4000,
    servers: [{ server: "https://api.example", groups: 100, concurrency: 32, waves: 4 }],
  });
  assert.ok(Math.abs(cpuCores - COSTS.idleCores - 0.15 * COSTS.probeMs) < 0.001);
  assert.equal(memoryBytes, COSTS.idleBytes + 200 * COSTS.targetBytes);
  assert.equal(all.groups[7]?.bound.totalMs, ownMs + 5400, "the most important waits for one wave");

  const text = renderConfigCheck(all, plain);
  assert.equal(all.warnings.filter(({ code }) => code === "cannot_compare").length, 100);
  assert.equal(text.match(/\[cannot_compare\]/g)?.length, 1);
  assert.match(text, /groups\.g0\.route\S* \(and 99 more places\): /);
  assert.match(text, /^group g0 and 98 more: a failover .* other groups .*^group g7: /ms);
  assert.match(text, /takes its 100 groups in 4 waves of 32/);
  const printed = Number(/last group has moved after at most (\d+) s/.exec(text)?.[1]);
  assert.equal(printed, Math.ceil(rest.allMovedMs / 1000));
});

test("groups that all differ do not fill the screen, and the slowest is shown", async () => {
  const more = (at: number): string =>
    `${ROUTE}, promote: { exec: [/p], timeout: ${at + 1}s }, budget: { switches: 9, within: ${at + 1}s }`;
  const text = renderConfigCheck(await check(documentOf(100, more)), plain);
  assert.ok(text.split("\n").length < 60, text);
  assert.match(text, /\(and 90 more of this kind\).*budget_never_spent/);
  assert.match(text, /^group g99: .*^90 more groups/ms);
});

test("an error that many groups have is said once, and hides no other one", async () => {
  for (const count of [20, 300]) {
    const last = `  last: { fence: none, sites: ${SITES}, stability: 7 }\n`;
    const checked = await check(documentOf(count, (at) => `holdDown: ${at + 1}`) + last);
    const [first, second, verdict, ...more] = renderConfigCheck(checked, plain).split("\n");
    assert.ok(first?.includes(`groups.g0.holdDown (and ${count - 1} more groups): `), first);
    assert.match(second ?? "", /groups\.last\.stability: /);
    assert.ok(verdict?.includes(`${count + 1} errors`), verdict);
    assert.deepEqual(more, []);
    assert.equal(checked.errors.length, count === 20 ? 21 : 2, "the JSON has each for as long as all fit");
  }
});

test("a short file that is too long to be replicated is refused, but starts", () => {
  const text = documentOf(
    50,
    (at) => `promote: ${at === 0 ? `&p { exec: [/p, ${"x".repeat(100_000)}] }` : "*p"}`,
  );
  const checked = parseConfig(text, "f");
  assert.match(
    checked.kind === "refused" ? (checked.errors[0]?.message ?? "") : "",
    /with all defaults filled in/,
  );
  assert.equal(parseConfig(text, "f", "start").kind, "accepted");
});

test("the error for a document that is too long says how to shorten it", async () => {
  const { errors, totals } = await check(documentOf(10_000, () => ROUTE));
  assert.match(`${errors[0]?.message} ${errors[0]?.remedy}`, /1 MiB.*on one line.*split the groups/);
  assert.equal(totals, null);
});

test("no group waits for longer than its bound, whenever the others come and whichever servers they share", () => {
  const some = fc.record({
    servers: fc.subarray([0, 1, 2], { minLength: 1 }),
    priority: fc.integer({ min: 0, max: 2 }),
    comesAt: fc.nat(8),
    takes: fc.integer({ min: 1, max: 4 }),
  });
  const property = fc.property(
    fc.array(some, { maxLength: 20, size: "max" }),
    fc.integer({ min: 1, max: 4 }),
    (all, limit) => {
      const groups = all.map((one, at) => {
        const route = one.servers.map((server) => ({
          kind: "exec",
          command: [`/${server}`],
          concurrency: limit + server,
        }));
        return { ...one, id: `g${at}`, route } as unknown as GroupConfig & typeof one;
      });
      const bounds = queueWaits(groups, (group) => (group as (typeof groups)[number]).takes);
      const places = new Map(
        serverQueues(groups).map(({ server, limit }) => [server, Array<number>(limit).fill(0)]),
      );
      const waiting = new Set(groups.toSorted((a, b) => b.priority - a.priority));
      for (let now = 0; waiting.size > 0; now++)
        for (const group of waiting) {
          const own = serverLimitsOf(group).map(({ server }) => places.get(server) ?? []);
          if (group.comesAt > now || !own.every((ends) => ends.some((end) => end <= now))) continue;
          for (const ends of own) ends[ends.findIndex((end) => end <= now)] = now + group.takes;
          waiting.delete(group);
          assert.ok(now - group.comesAt <= (bounds.get(group.id) ?? 0), group.id);
        }
    },
  );
  fc.assert(property, { numRuns: scaled(1000) });
});
