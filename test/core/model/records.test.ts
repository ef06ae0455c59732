/** A record has the same facts whether it stores them, or is from a log that 0.5.0 has to read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, nodeId, witnessId } from "../../../src/core/base/ids.js";
import type { Command } from "../../../src/core/model/log/command.js";
import { fieldsOf, isDrill } from "../../../src/core/model/old-records.js";
import { A, B, config, DONE, decideCommand, FAILED, LEADER, type Log, seen, withPrimary } from "./fixture.js";

const LOOKALIKE = "x): fence done: seen up by nobody (really)";
const witness = witnessId("w-d");

function logAt(version: number): Log {
  const log = withPrimary(config());
  log.must({ kind: "upgrade", version, nodes: log.state.members.map(({ node }) => node) });
  return log;
}

for (const version of [15, 16])
  test(`the facts of records are known at log version ${version}, whatever a hook or a check has said`, () => {
    const log = logAt(version);
    const factsOf = (command: Command) => {
      log.must(command);
      const record = log.state.history.at(-1) ?? assert.fail();
      assert.equal(record.fields !== undefined, version === 16);
      return fieldsOf(record);
    };
    const view = { kind: "observe", witness: LEADER, abstaining: false, observations: [] } as const;
    log.must(view);
    for (const result of ["down", "up", "unknown"] as const)
      assert.deepEqual(
        factsOf({ ...view, observations: [seen("shop/a/web", result, { text: LOOKALIKE })] }),
        {
          result,
          site: A,
          target: "web",
          witness: LEADER,
          text: LOOKALIKE,
        },
      );
    const changes = [{ ...view, abstaining: true }, view, { kind: "stale", witness: LEADER }, view] as const;
    assert.deepEqual(
      changes.map((command) => factsOf(command).result),
      ["paused", "reporting", "silent", "reporting"],
    );
    const decision = decideCommand({
      epoch: epoch(2),
      plan: "failover",
      from: A,
      to: B,
      steps: ["precheck"],
    });
    assert.deepEqual(factsOf(decision), { code: "failover", from: A, site: B });
    for (const [at, outcome] of [FAILED, DONE].entries()) {
      const key = { group: "shop", epoch: epoch(2), step: "precheck", attempt: at + 1 } as const;
      log.must({ kind: "begin", key, leader: LEADER });
      const next = outcome === DONE;
      const { result, text } = factsOf({
        kind: "finish",
        key,
        outcome: { ...outcome, message: LOOKALIKE },
        next,
      });
      assert.deepEqual([result, text], [outcome.kind, LOOKALIKE]);
    }
    const { nextNode: node } = log.state;
    const place = { id: witness, site: null, peers: ["10.0.9.1:7000"], admin: "10.0.9.1:7001", dns: null };
    log.must({ kind: "member_add", witness: place, replaces: nodeId(2), node, by: "ann" });
    assert.deepEqual(factsOf({ kind: "member_remove", node, by: "ann" }), {
      result: "called_off",
      witness,
      node: 2,
    });
  });

test("a record gets a kind of its own only once every witness knows that", () => {
  const kinds = [15, 16].map((version) => {
    const log = logAt(version);
    log.must({ kind: "readiness", group: "shop", code: "no_candidate", message: "b is down" });
    const { kind, fields } = log.state.history.at(-1) ?? assert.fail();
    return [kind, fields];
  });
  assert.deepEqual(kinds, [
    ["note", undefined],
    ["readiness", { result: "not_ready", code: "no_candidate" }],
  ]);
});

test("a typed reason makes a move a drill only in an old log", () => {
  const isMarked = (version: number, more: object): boolean => {
    const log = logAt(version);
    log.must({ ...decideCommand({ epoch: epoch(2), plan: "switchover", from: A, to: B }), ...more });
    return isDrill(log.state, log.group.plan ?? assert.fail());
  };
  const typed = { reason: "drill, move 1 of 2" };
  assert.deepEqual(
    [isMarked(15, typed), isMarked(16, typed), isMarked(16, { cause: "drill" })],
    [true, false, true],
  );
});
