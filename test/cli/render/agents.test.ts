/** `pointsman agents` as people read it: who lets traffic in, and who hears whom. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { renderAgents } from "../../../src/cli/render/agents.js";
import { epoch, logIndex } from "../../../src/core/base/ids.js";
import type { StatusReport } from "../../../src/core/model/admin.js";
import type { TargetVerdict } from "../../../src/core/model/observation.js";
import type { RecordedObservation } from "../../../src/core/model/state.js";
import { PLAIN } from "../../../src/text/terminal.js";
import { GROUP, LYON, NOW_MS, PARIS, STATUS, W1, W2, W3, WITNESSES } from "../../witness/admin/samples.js";

const SILENT: RecordedObservation = {
  opinion: "down",
  sinceMs: NOW_MS - 4_000,
  sinceWallMs: 0,
  index: logIndex(9),
  evidence: {
    kind: "ambiguous",
    text: "agent b-1 is silent for 3530 ms",
    count: 1,
    falseAlarm: null,
    rttMs: null,
    loss: null,
  },
};

function verdict(target: string, change: Partial<TargetVerdict> = {}): TargetVerdict {
  const sees = { up: [W1, W2, W3], down: [], unknown: [], reasons: [] };
  return { target, required: true, verdict: "up", sinceMs: 0, ...sees, ...change };
}

const lease = { agents: ["a-1"], leaseMs: 3000, waitMs: 3030 };
const LEASED: StatusReport = {
  ...STATUS,
  witnesses: WITNESSES.map((record) =>
    record.witness === W2
      ? { ...record, observations: { ...record.observations, "shop/paris/agent b-1": SILENT } }
      : record,
  ),
  groups: [
    {
      ...GROUP,
      fence: "agent",
      group: { ...GROUP.group, ticket: { ...GROUP.group.ticket, lease } },
      sites: [
        {
          site: LYON,
          verdict: "up",
          sinceMs: 0,
          targets: [verdict("shop/lyon/web"), verdict("shop/lyon/agent a-1")],
        },
        {
          site: PARIS,
          verdict: "up",
          sinceMs: 0,
          targets: [verdict("shop/paris/agent b-1", { up: [W1], down: [W2], unknown: [W3] })],
        },
      ],
    },
  ],
  agents: [{ agent: "a-1", ageMs: 120, groups: [{ group: "shop", serving: epoch(5), trouble: null }] }],
};

it("shows what each agent lets in, which witnesses hear it, and what the others say", () => {
  assert.equal(
    renderAgents(LEASED, PLAIN),
    `GROUP shop   primary lyon   for 39 s   lease 3.0 s   answered by w1
  agent  site   gate                 heard by
  a-1    lyon   open                 all witnesses
  b-1    paris  w1 does not hear it  w1; not by w2; w3 cannot tell
  b-1: w2: agent b-1 is silent for 3530 ms, for 4.0 s`,
  );
});

it("says how groups come to have agents where there is none", () => {
  assert.match(renderAgents(STATUS, PLAIN), /fence: agent/);
});
