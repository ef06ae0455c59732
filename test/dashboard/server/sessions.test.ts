/** How long the dashboard's sessions last. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Sessions } from "../../../src/dashboard/server/sessions.js";
import { DASHBOARD_SESSION_MS, DASHBOARD_SESSIONS_MAX } from "../../../src/io/limits/dashboard.js";

test("a session ends on time, although the browser keeps its cookie", (t) => {
  let nowMs = 0;
  t.mock.method(Date, "now", () => nowMs);
  const sessions = new Sessions();
  const cookie = sessions.open("pm_anna", "key");
  nowMs = DASHBOARD_SESSION_MS - 1;
  assert.equal(sessions.tokenOf(cookie, "key"), "pm_anna");
  nowMs++;
  assert.equal(sessions.tokenOf(cookie, "key"), null);
});

test("too many logins end the oldest of that token, and nobody else's", () => {
  const sessions = new Sessions();
  const tokens = ["pm_anna", ...Array<string>(DASHBOARD_SESSIONS_MAX + 1).fill("pm_ben")];
  const cookies = tokens.map((token) => sessions.open(token, ""));
  assert.deepEqual(
    cookies.slice(0, 3).map((cookie) => sessions.tokenOf(cookie, "")),
    ["pm_anna", null, "pm_ben"],
  );
});
