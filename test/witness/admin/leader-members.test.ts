/** A follower's own report stands in whenever the leader's cannot be had. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { witnessId } from "../../../src/core/base/ids.js";
import { LeaderMembers } from "../../../src/witness/admin/leader-members.js";
import { MEMBERS_REPORT } from "./samples.js";

const OWN = { ...MEMBERS_REPORT, witness: witnessId("w1") };

test("a silent leader is not waited for", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const asked: string[] = [];
  const fetched = new LeaderMembers((to) => asked.push(to), assert.fail).fetch(OWN);
  t.mock.timers.tick(1000);
  assert.deepEqual([await fetched, asked], [OWN, [OWN.leader]]);
});

test("a damaged report from the leader is not passed on", async () => {
  for (const report of [Buffer.alloc(0), Buffer.alloc(9, 255)]) {
    const follower: LeaderMembers = new LeaderMembers(
      (to, { id }) => void follower.onMessage(to, { kind: "members_answer", id, report }),
      assert.fail,
    );
    assert.equal(await follower.fetch(OWN), OWN);
  }
});
