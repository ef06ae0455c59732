/** The first line of the dashboard, for each state of a cluster, in the order of urgency. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { siteId } from "../../../src/core/base/ids.js";
import { type AnswerCluster, type AnswerGroup, answerOf } from "../../../src/dashboard/server/headline.js";
import type { Row } from "../../../src/dashboard/server/view.js";

const cluster = (...silent: string[]): AnswerCluster => ({
  warnings: [],
  witnesses: ["w1", "w2", "w3"].map((id) => ({ id, responds: !silent.includes(id) })),
});

/** A group that was at fra. */
function group(id: string, row: Partial<Row> = {}, fra: "up" | "down" = "up"): AnswerGroup {
  const readiness = { state: "ready", text: "yes, to dub", problems: [] } as const;
  return {
    row: {
      id,
      state: "fine",
      site: "fra",
      withoutService: false,
      onHold: false,
      justMoved: false,
      status: "",
      readiness,
      lastMoveAtMs: null,
      ...row,
    },
    headline: `${id} is ${row.state}`,
    origin: "fra",
    outcome: row.justMoved
      ? {
          group: id,
          what: "failed over to dub",
          outage: { upToMs: 1400 },
          standby: "No standby until fra returns",
        }
      : null,
    isServed: row.withoutService !== true,
    unserved: null,
    sites: [
      { site: siteId("fra"), verdict: fra, sinceMs: 0 },
      { site: siteId("dub"), verdict: "up", sinceMs: 0 },
    ],
  };
}

const unready = { state: "warning", readiness: { state: "not_ready", text: "no", problems: [] } } as const;
const moved = (id: string) => group(id, { ...unready, site: "dub", justMoved: true }, "down");
const lost = (id: string, state: Row["state"]) => group(id, { state, withoutService: true }, "down");
const LED = cluster();

const CASES: readonly (readonly [
  AnswerCluster,
  readonly AnswerGroup[],
  tone: string,
  headline: string,
  text?: RegExp,
])[] = [
  [
    LED,
    [moved("a"), moved("b"), lost("c", "moving"), lost("d", "approval")],
    "down",
    "Site fra is down. Of its 4 groups, 2 have moved, 1 is moving and 1 waits for you.",
    /^Clients of c and d are without service. The other 2 groups are served.$/,
  ],
  [
    LED,
    [lost("a", "down"), lost("b", "down"), group("c")],
    "down",
    "2 of 3 groups have problems at fra. 2 groups are not being moved.",
    /The other group is served/,
  ],
  [
    LED,
    [lost("a", "moving")],
    "down",
    "Site fra is down. a is moving.",
    /^Clients of a are without service.$/,
  ],
  [
    LED,
    [group("a", { state: "approval" }), group("b", { state: "moving" })],
    "care",
    "1 group is moving and 1 waits for you.",
  ],
  [LED, [group("a", { state: "moving" }), group("b", unready)], "move", "a is moving."],
  [
    LED,
    [moved("a"), moved("b")],
    "care",
    "Site fra is down. All 2 groups are served, but 2 are not ready to fail over.",
    /^a failed over to dub: up to 1.4 s without service; b failed over .*. No standby until fra returns.\n/,
  ],
  [cluster("w3"), [group("a")], "care", "a is served from fra, but w3 does not respond."],
  [
    { ...LED, warnings: ["a file differs"] },
    [group("a"), group("b")],
    "care",
    "All 2 groups are served, with 1 warning.",
  ],
  [LED, [group("a", { state: "warning", site: null })], "care", "a has no primary yet."],
  [
    LED,
    [group("a"), group("b", { ...unready, state: "hold" })],
    "fine",
    "Nothing is wrong. All 2 groups are served.",
    /^1 group is ready to fail over.$/,
  ],
  [LED, [], "unknown", "No group is configured yet."],
];

for (const [at, [witnesses, groups, tone, headline, text = /(?:)/]] of CASES.entries()) {
  test(`${at + 1}: ${headline}`, () => {
    const answer = answerOf(witnesses, groups);
    assert.deepEqual([answer.tone, answer.headline], [tone, headline]);
    assert.match(answer.text, text);
  });
}
