/** What `explain` makes of who reaches which site. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex, witnessId } from "../../src/core/base/ids.js";
import { evaluateGroup } from "../../src/core/health/health.js";
import type { RecordedObservation, WitnessRecord } from "../../src/core/model/state.js";
import { cutOf, describeCut, renderReach } from "../../src/text/reach.js";
import { configOf, targetOf } from "../core/health/fixture.js";

const CONFIG = configOf({ a: [targetOf("web")], b: [targetOf("web")] });
const MEMBERS = ["a", "b", null].map((site, at) => ({ witness: `w${at + 1}`, site }));

function seen(sign: string | undefined): RecordedObservation {
  const kind = sign === "+" ? "ok" : sign === "r" ? "definite" : "ambiguous";
  const evidence = { kind, text: "", count: 1, falseAlarm: null, rttMs: null, loss: null } as const;
  return { opinion: kind === "ok" ? "up" : "down", sinceMs: 0, sinceWallMs: 0, index: logIndex(1), evidence };
}

/** For each witness what it gets from a and b: `+` an answer, `r` a refusal, `-` nothing; or `stale`. */
function rendered(views: string): string[] {
  const records = views.split(" ").map(
    (view, at): WitnessRecord => ({
      witness: witnessId(`w${at + 1}`),
      stale: view === "stale",
      abstaining: false,
      sinceMs: 0,
      observations: { "shop/a/web": seen(view[0]), "shop/b/web": seen(view[1]) },
    }),
  );
  const byName = Object.fromEntries(records.map((record) => [record.witness, record]));
  const sites = CONFIG.groups.flatMap((group) => evaluateGroup(CONFIG, group, byName));
  const cut = cutOf(sites, records, MEMBERS);
  return [
    ...renderReach(sites, records, MEMBERS),
    ...(cut === null ? [] : [Object.values(describeCut(cut)).join(". ")]),
  ];
}

test("nothing is shown while every site answers, even with a refusal", () => {
  assert.deepEqual([rendered("++ ++ ++"), rendered("r+ r+ stale")], [[], []]);
});

test("the table has a row for each witness", () => {
  assert.deepEqual(
    rendered("stale -+ -+")
      .slice(0, 4)
      .map((line) => line.trim().split(/ {2,}/)),
    [
      ["site a", "site b"],
      ["w1 (at a)", "unknown", "unknown"],
      ["w2 (at b)", "no", "yes"],
      ["w3", "no", "yes"],
    ],
  );
});

for (const [views, ...meaning] of [
  [
    "+- -+ ++",
    "the link between sites a and b is cut; both are healthy, so nothing moves. Repair the network between them",
  ],
  ["r- -+ r+", "the link between sites a and b is cut. Repair the network between them"],
  ["stale -+ -+", "site a has failed or is cut off: nothing there answers, and nothing is heard from w1"],
  ["++ -+ -+", "site a answers only from inside, although w1 can be heard: check its firewall and routes"],
  ["-+ -+ -+", "no witness reaches the services of site a: check their hosts"],
  ["++ ++ --", "only w3 does not reach sites a and b. Check its own network"],
  ["++ ++ +-", "only w3 does not reach site b. Check the route and the firewall between them"],
  ["+- ++ -+"],
] as const)
  test(`${views}: ${meaning[0] ?? "no usual pattern"}`, () =>
    assert.deepEqual(rendered(views).slice(4), meaning));
