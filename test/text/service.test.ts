/** An outage leads every view, and a takeover is advised only where it helps. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { renderExplanation } from "../../src/cli/render/explain.js";
import type { GroupReport, StatusReport } from "../../src/core/model/admin.js";
import type { Opinion } from "../../src/core/model/observation.js";
import type { ClientStatus } from "../../src/core/model/status/clients.js";
import { groupFacts } from "../../src/dashboard/server/group-facts.js";
import { answerOf } from "../../src/dashboard/server/headline.js";
import { renderOverview, renderStatus } from "../../src/text/status.js";
import { checkStatus } from "../../src/text/summary.js";
import { PLAIN } from "../../src/text/terminal.js";
import { EXPLANATION, GROUP, LYON, NOW_MS, PARIS, STATUS } from "../witness/admin/samples.js";
import { alone } from "./problem-lines.js";

function clients(state: ClientStatus["state"]): Pick<GroupReport, "clients"> {
  return {
    clients: {
      state,
      forMs: 9000,
      check: "tcp www:443",
      message: "refused",
      passing: [],
      failing: [],
      isLocal: false,
    },
  };
}

const UNSERVED: GroupReport = { ...GROUP, ...clients("not_served") };

function leaderless(...groups: readonly GroupReport[]): StatusReport {
  return {
    ...STATUS,
    raft: { ...STATUS.raft, leader: null },
    leaderContactAgeMs: 60_000,
    members: [],
    groups,
  };
}

/** The primary is lyon. */
function probed(lyon: Opinion, paris: Opinion, more: Partial<GroupReport> = {}): GroupReport {
  const ownProbes = [
    { site: PARIS, opinion: paris, text: "" },
    { site: LYON, opinion: lyon, text: "" },
  ];
  return { ...GROUP, ownProbes, ...more };
}

test("NOT SERVED comes first, even after a failover that worked, and before NO LEADER", () => {
  for (const status of [{ ...STATUS, groups: [UNSERVED] }, leaderless(UNSERVED)]) {
    const { exit, message } = checkStatus(status);
    assert.equal(exit, 2);
    const explained = renderExplanation({ ...EXPLANATION, report: UNSERVED }, status, PLAIN);
    for (const text of [message, renderStatus(status, PLAIN), explained]) {
      assert.match(
        text,
        status.raft.leader === null
          ? /^shop is NOT SERVED: refused;?\sNO LEADER/
          : /^shop is NOT SERVED: refused/,
      );
      assert.doesNotMatch(text, /failed over/);
    }
  }
  const facts = groupFacts(UNSERVED, [], alone(NOW_MS));
  const { title, headline } = answerOf({ warnings: [], witnesses: [] }, [facts]);
  assert.deepEqual(
    [title, headline, facts.row.withoutService],
    ["✕ shop is NOT SERVED", "shop is NOT SERVED.", true],
  );
});

test("among many groups with problems, the one that is not served is shown first", () => {
  const others = Array.from({ length: 20 }, (_, at) => ({
    ...GROUP,
    group: { ...GROUP.group, id: `g${at}` },
  }));
  const status = { ...STATUS, groups: [...others, UNSERVED] };
  assert.match(renderOverview(status, status, PLAIN), /^shop is NOT SERVED.*GROUP shop.*GROUP g0/s);
});

test("a client check without a clear result raises no alarm", () => {
  assert.deepEqual(
    checkStatus({ ...STATUS, groups: [{ ...GROUP, ...clients("unknown") }] }),
    checkStatus(STATUS),
  );
});

test("a takeover is advised only away from a site that is down and serves nothing", () => {
  const advised = (status: StatusReport) => /takeover --to (\w+)/.exec(renderStatus(status, PLAIN))?.[1];
  const failsafe = (state: "in_use" | "unavailable") => ({ failsafe: { state, promises: [], message: "" } });
  assert.equal(advised(leaderless(probed("down", "up"))), "paris");
  const stopped = { ...failsafe("unavailable"), ...clients("not_served") };
  assert.equal(advised(leaderless(probed("up", "down", stopped))), "lyon");
  const cases = {
    "an election": { ...leaderless(probed("down", "up")), leaderContactAgeMs: 900 },
    "clients are served": leaderless(probed("down", "up", clients("served"))),
    "the failsafe is in use": leaderless(probed("down", "up", failsafe("in_use"))),
    "another group is up there": leaderless(probed("down", "up"), probed("up", "up")),
    "only the way to the primary is broken": leaderless(probed("up", "down", clients("not_served"))),
    "it reaches no site": leaderless(probed("down", "down")),
    "it has no probes of its own": leaderless(GROUP),
  };
  for (const [why, status] of Object.entries(cases)) assert.equal(advised(status), undefined, why);
});
