/** Which news a message puts first, and in which words. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import { ALL_EVENTS, type Notice, type NotifyEvent } from "../../../src/core/model/notify.js";
import { linesOf, testMessage } from "../../../src/kinds/notifiers/message.js";
import { titleOf } from "../../../src/kinds/notifiers/title.js";
import { A, B } from "../../core/model/fixture.js";

const FAILOVER = { kind: "failover", from: A, to: B, epoch: epoch(2) } as const;
const OVER = { outdated: true } as const;

function notice(event: NotifyEvent, more: Partial<Notice> = {}): Notice {
  const times = { count: 1, firstWallMs: 0, wallMs: 0 };
  return { event, subject: "db", group: "db", text: event, switch: null, ...times, ...more };
}

function subjectOf(...notices: Notice[]): string {
  return titleOf("prod", { notices, omitted: {} }).replace(" (cluster prod)", "");
}

function bodyOf(...notices: Notice[]): string[] {
  const lines = linesOf({ ...testMessage("prod", "ops", "w-a", "ann"), test: null, notices });
  return lines.map((line) => line.replace("1970-01-01 00:00:00 UTC", "T"));
}

test("an outage is the subject and the first line, whatever else has happened", () => {
  const others = ALL_EVENTS.filter((event) => event !== "not_served").map((event) =>
    notice(event, { subject: "shop", switch: FAILOVER, takeover: true }),
  );
  const outage = notice("not_served", { takeover: true, text: "stopped: run `pointsman resume db`" });
  const ended = notice("not_served", { subject: "shop", ...OVER });
  assert.equal(subjectOf(...others, ended, outage), "db is NOT SERVED");
  assert.equal(
    bodyOf(...others, ended, outage)[0],
    "T: stopped: run `pointsman resume db`. See: pointsman explain db",
  );
  assert.equal(subjectOf(...others, ended), "earlier, shop was NOT SERVED");
  assert.equal(
    titleOf("prod", { notices: others, omitted: { not_served: 1 } }),
    "others are NOT SERVED (cluster prod)",
  );
});

test("a subject has one piece of news, and old news only if there is no other", () => {
  const [failed, done] = [
    notice("switch_failed", { switch: FAILOVER }),
    notice("switch_done", { switch: FAILOVER }),
  ];
  const stays = notice("switch_done", {
    subject: "shop",
    switch: { ...FAILOVER, from: null },
    takeover: true,
  });
  for (const [notices, subject] of [
    [[notice("not_ready"), notice("served")], "db is served again"],
    ...(["served", "on_hold", "data_set_aside", "gate_gap"] as const).map((event): [Notice[], string] => [
      [notice(event, { subject: "shop" }), notice("on_hold", { leave: "done" })],
      "db has left Pointsman, and no longer fails over",
    ]),
    [[notice("served"), notice("switch_blocked", { subject: "shop" })], "shop CANNOT FAIL OVER"],
    [[notice("switch_blocked", OVER), notice("ready")], "db is ready for a failover again"],
    [[notice("switch_blocked", OVER), notice("on_hold", OVER)], "earlier, db could not fail over"],
    [[notice("on_hold", OVER), notice("on_hold", { subject: "shop" })], "shop is on hold"],
    [[notice("on_hold"), notice("on_hold", { subject: "shop" })], "db, shop are on hold"],
    [[failed, done], "db FAILED OVER from a to b"],
    [[done, failed], "failover FAILED for db"],
    [[failed, { ...done, switch: { ...FAILOVER, kind: "rollback" } }], "failover FAILED for db"],
    [[stays], "TAKEOVER: shop stays at b"],
    [[stays, { ...done, takeover: true }], "TAKEOVER: db FAILED OVER from a to b"],
    [[notice("not_ready", { cause: "rejoin_waits" })], "a rejoin of db needs your decision"],
    [
      [notice("served", { text: "db no longer has a client check" })],
      "the outage of db is no longer tracked",
    ],
  ] as const)
    assert.equal(subjectOf(...notices), subject);
});

test("old news is marked before its text, which may end with a command", () => {
  const text = "db is NOT SERVED: run `pointsman resume db`";
  assert.deepEqual(bodyOf(notice("not_served", { text, ...OVER })), [`T (no longer so): ${text}`]);
});
