/**
 * `status` and `history --moves` with many groups: the command against an admin server over data.
 */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { connectAdmin } from "../../src/client/connection.js";
import { epoch } from "../../src/core/base/ids.js";
import type { GroupReport, StatusFilter, StatusReport } from "../../src/core/model/admin.js";
import type { Move } from "../../src/core/model/move.js";
import { hasProblem } from "../../src/core/model/status/diagnose.js";
import { ensureFiltered, matchesGlob } from "../../src/core/model/status/status-filter.js";
import { overviewOf } from "../../src/text/overview.js";
import { alarmsOf, problemsOf } from "../../src/text/problems/find.js";
import { renderOverview } from "../../src/text/status.js";
import { checkStatus, findingsOf } from "../../src/text/summary.js";
import { PLAIN } from "../../src/text/terminal.js";
import { type AdminServer, startAdminServer } from "../../src/witness/admin/server.js";
import { SILENT_LOG } from "../support/silent-log.js";
import {
  GROUP,
  LYON,
  PARIS,
  PLAN,
  SampleBackend,
  STATUS,
  WALL_MS,
  WITNESSES,
} from "../witness/admin/samples.js";
import { run } from "./command.js";

/** The sample group, whose site paris is down, under another name. */
const named = (id: string): GroupReport =>
  JSON.parse(JSON.stringify(GROUP).replaceAll("shop", id)) as GroupReport;

function fine(id: string, change: Partial<GroupReport["group"]> = {}): GroupReport {
  const report = named(id);
  const sites = report.sites.map((site) => ({
    ...site,
    verdict: "up" as const,
    targets: site.targets.map((target) => ({ ...target, verdict: "up" as const })),
  }));
  return { ...report, sites, group: { ...report.group, ...change } };
}

const some = (length: number, make: (id: string) => GroupReport): GroupReport[] =>
  Array.from({ length }, (_, i) => make(`g${i}`));
const statusOf = (groups: readonly GroupReport[]): StatusReport => ({
  ...STATUS,
  witnesses: WITNESSES.slice(0, 2),
  groups,
});

const HELD = { mode: "hold", holdReason: "disk swap" } as const;
const FAILED = { plan: { ...PLAN, status: "failed", endReason: "route failed" } } as const;
const AT_PARIS = { ticket: { ...GROUP.group.ticket, site: PARIS }, routed: { site: PARIS, epoch: epoch(5) } };
const MANY = statusOf([
  ...some(296, fine),
  fine("mail", AT_PARIS),
  GROUP,
  fine("held", HELD),
  fine("broken", FAILED),
]);

const MOVE: Move = {
  epoch: epoch(7),
  kind: "switchover",
  from: PARIS,
  to: LYON,
  by: "ann",
  reason: "work\u001b[2J",
  status: "rolled_back",
  endReason: "fence failed",
  startedAtMs: 1000,
  endedAtMs: 3500,
  startedWallMs: WALL_MS,
  endedWallMs: WALL_MS + 2500,
  steps: [
    { step: "fence", status: "failed", attempt: 3, begunAtMs: 3000, finishedAtMs: 3400, code: "exit_1" },
    { step: "route", status: "pending", attempt: 0, begunAtMs: null, finishedAtMs: null, code: null },
  ],
};

const backend = new SampleBackend();
let server: AdminServer;
const address = (): string => `127.0.0.1:${server.port}`;
const ask = (...args: string[]) => run([...args, "-a", address()]);

before(async () => {
  backend.answer = (request) => {
    if (request.kind === "moves")
      return { kind: "moves", report: { group: request.group, moves: [MOVE], kept: true } };
    const filter = request.kind === "status" ? request.filter : undefined;
    return { kind: "status", status: filter === undefined ? MANY : ensureFiltered(MANY, filter) };
  };
  server = await startAdminServer({ address: "127.0.0.1:0", backend, log: SILENT_LOG, version: "0.1.0" });
});

after(() => server.close(0));

const idsOf = ({ groups }: StatusReport): string[] => groups.map(({ group }) => group.id);

test("status counts the groups and shows those that are not fine, the worst first", async () => {
  const text = await ask("status");
  assert.match(text.stdout, /^groups {4}297 fine, 3 not\nprimary {3}299 groups: lyon; mail: paris\n/);
  assert.deepEqual(text.stdout.match(/^GROUP \S+/gm), ["GROUP broken", "GROUP shop", "GROUP held"]);
  assert.match(text.stdout, /^ {2}! the check db at paris: DOWN .*refused.*\(w1\)/m, "with the evidence");
  assert.deepEqual(
    backend.requests.map((request) => request.kind === "status" && request.filter),
    [{ briefAbove: 10 }, { groups: ["broken", "shop", "held"] }],
  );
});

test("filters go to the witness, and a misspelt name is an error, not an empty answer", async () => {
  const [json, site, group, elsewhere] = await Promise.all([
    ask("status", "*o*", "--problems", "--site", "lyon", "--json"),
    ask("status", "--site", "pari"),
    ask("status", "x*", "--problems"),
    ask("status", "shop", "--site", "paris"),
  ]);
  assert.deepEqual(idsOf(JSON.parse(json.stdout) as StatusReport), ["shop", "broken"]);
  assert.deepEqual([site.exit, group.exit, elsewhere.exit], [1, 1, 0]);
  assert.match(site.stderr, /no group has a site pari \[unknown_site\]/);
  assert.match(group.stderr, /there are: g0, .*g19 and 280 more \[unknown_group\]/);
  assert.match(elsewhere.stdout, /\nno group matches\n$/);
  assert.doesNotMatch(elsewhere.stdout, /no group is configured/);
});

test("a malformed name is an unknown group", async () => {
  const { exit, stderr } = await ask("status", "my shop");
  assert.equal(exit, 1);
  assert.match(stderr, /group my shop is not configured; .* \[unknown_group\]/);
});

test("the witness refuses too many patterns, a long one, and what is no glob", async () => {
  const connection = await connectAdmin(address(), 30_000);
  try {
    for (const groups of [Array<string>(11).fill("a"), ["*".repeat(64)], ["(a+)+"], [""]]) {
      const answer = await connection.request(
        { kind: "status", linearizable: false, filter: { groups } },
        30_000,
      );
      assert.equal(answer.kind === "refused" && answer.code, "invalid", groups.join());
    }
  } finally {
    connection.close();
  }
});

test("history --moves prints each move with its steps, and as JSON loses no field", async () => {
  const [text, json] = await Promise.all([
    ask("history", "shop", "--moves"),
    ask("history", "shop", "--moves", "--json"),
  ]);
  assert.deepEqual(JSON.parse(json.stdout), MOVE);
  assert.match(
    text.stdout,
    /^2026-07-02 03:04:05Z {2}switchover paris → lyon, by ann: rolled back after 2.5 s\n/,
  );
  assert.match(
    text.stdout,
    /fence {2}failed \[exit_1\] {2}attempt 3 began after 2.0 s, took 400 ms\n {2}route {2}not begun/,
  );
  assert.ok(!text.stdout.includes("\u001b"));
});

test("a dead site fits on a screen, and does not hide the one group that is worse off", () => {
  const whole = statusOf([...some(299, named), fine("broken", FAILED)]);
  const brief = ensureFiltered(whole, { briefAbove: 10 });
  const groups = overviewOf(brief).shown.map(({ example }) => example.group.id);
  assert.deepEqual(groups, ["broken", "g0"]);
  const text = renderOverview(brief, ensureFiltered(whole, { groups }), PLAIN);
  assert.match(text, /298 more groups in the same state: g1, g2, g3, g4, g5 and 293 more/);
  assert.ok(text.split("\n").length < 50, text);
});

test("of groups in many different states each is shown, listed or counted", () => {
  const whole = statusOf(some(40, (id) => fine(id, { failedSites: [id as typeof PARIS] })));
  const text = renderOverview(whole, whole, PLAIN);
  assert.equal(text.match(/^GROUP/gm)?.length, 3);
  assert.match(
    text,
    /other groups with problems:\n( {2}g\d+: site g\d+ failed to take over\n){10} {2}and 27 more groups/,
  );
});

test("whatever --check finds is a problem, and it finds the same in a brief answer", () => {
  const unfit = fine("unfit");
  const standing = (change: Partial<GroupReport["standing"]>): GroupReport => ({
    ...fine("g"),
    standing: { ...GROUP.standing, ...change },
  });
  const troubled: GroupReport[] = [
    GROUP,
    fine("g", HELD),
    fine("g", FAILED),
    fine("g", { plan: { ...PLAN, status: "running", endedAtMs: null } }),
    fine("g", { ticket: { ...GROUP.group.ticket, status: "revoked" } }),
    fine("g", { routed: AT_PARIS.routed }),
    fine("g", { failedSites: [PARIS] }),
    standing({ noteworthy: true }),
    standing({ action: "switch" }),
    {
      ...unfit,
      sites: unfit.sites.map((site) => ({
        ...site,
        targets: site.targets.map((target) => ({ ...target, forPromotion: true, verdict: "down" })),
      })),
    },
  ];
  for (const report of troubled) {
    const whole = statusOf([fine("other"), report]);
    const brief = ensureFiltered(whole, { problems: true, briefAbove: 0 });
    assert.notDeepEqual(findingsOf(whole), []);
    // A brief answer lacks each witness's own words.
    const found = (status: StatusReport) =>
      alarmsOf(problemsOf(status)).map(({ code, severity }) => [code, severity]);
    assert.deepEqual(found(brief), found(whole));
    assert.ok(brief.groups.length === 1 && brief.groups.every(hasProblem));
  }
  assert.equal(
    checkStatus(ensureFiltered(statusOf(some(300, fine)), { briefAbove: 0 })).message,
    "primary 300 groups: lyon",
  );
});

test("an answer has the observations of its groups only, and a site has the groups that move from or to it", () => {
  const targets = (filter: StatusFilter): number =>
    ensureFiltered(MANY, filter).witnesses.flatMap(({ observations }) => Object.keys(observations)).length;
  assert.ok(targets({ groups: ["shop"] }) > 0);
  assert.deepEqual([targets({ groups: ["mail"] }), targets({ groups: ["shop"], briefAbove: 0 })], [0, 0]);
  const moving = fine("moving", { plan: { ...PLAN, status: "running" } });
  assert.deepEqual(idsOf(ensureFiltered(statusOf([...MANY.groups, moving]), { site: PARIS })), [
    "mail",
    "moving",
  ]);
});

test("a pattern is a glob for the whole name", () => {
  const fits = (pattern: string): string[] =>
    ["shop", "shop-eu", "a.b", "axb", "aab"].filter((name) => matchesGlob(pattern, name));
  assert.deepEqual(["shop", "shop*", "hop", "a.b", "a?b", "*ab", "**p*u", "shop?"].map(fits), [
    ["shop"],
    ["shop", "shop-eu"],
    [],
    ["a.b"],
    ["a.b", "axb", "aab"],
    ["aab"],
    ["shop-eu"],
    [],
  ]);
  assert.equal(matchesGlob(`${"*a".repeat(31)}b`, "a".repeat(63)), false, "and this one ends");
});
