/** A large view in parts: whatever the line does to them, the receiver holds only views that the sender had. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { witnessId } from "../../../../src/core/base/ids.js";
import type { GroupView, Opinion, ViewPart } from "../../../../src/core/model/observation.js";
import { ViewJoiner, ViewSplitter } from "../../../../src/core/witness/views/view-parts.js";
import { Views } from "../../../../src/core/witness/views/views.js";
import { scaled } from "../../../support/scale.js";

const GROUPS = ["g0", "g1", "g2", "g3", "g4", "g5"];
const EVIDENCE = { kind: "ok", text: "", count: 1, falseAlarm: null, rttMs: 1, loss: null } as const;

/** A witness with one target in each group; a part holds two groups. */
class Sender {
  readonly opinions = new Map<string, Opinion>(GROUPS.map((group) => [group, "up"]));
  /** What it saw at each sending. */
  readonly had = new Map<number, string>();
  readonly #incarnation: number;
  readonly splitter = new ViewSplitter(GROUPS, (group): GroupView => {
    const opinion = this.opinions.get(group) ?? "unknown";
    return {
      group,
      observations: [{ target: `${group}/a/web`, opinion, evidence: EVIDENCE }],
      unheard: [],
      looks: [],
    };
  });

  constructor(incarnation = 1) {
    this.#incarnation = incarnation;
  }

  send(
    changes: readonly (readonly [string, Opinion])[],
    repeat = 0,
    afterSeq: number | null = null,
  ): ViewPart[] {
    for (const [group, opinion] of changes) this.opinions.set(group, opinion);
    const seq = this.had.size + 1;
    this.had.set(seq, [...this.opinions.values()].join());
    const header = { witness: witnessId("w-a"), incarnation: this.#incarnation, seq, abstaining: false };
    return this.splitter.split(header, {
      touched: changes.map(([group]) => group),
      afterSeq,
      repeat,
      size: 2,
    });
  }
}

const change = fc.tuple(fc.constantFrom(...GROUPS), fc.constantFrom<Opinion>("up", "down", "unknown"));
/** The sender sends; or the line delivers some part that was ever sent, counted from the newest. */
const event = fc.oneof(
  fc.record({ changes: fc.array(change, { maxLength: 5 }), repeat: fc.nat({ max: 2 }) }),
  fc.record({ deliver: fc.nat({ max: 6 }) }),
  fc.record({ deliver: fc.nat({ max: 2 }) }),
);

for (const repair of ["a request", "the repetition in turn"])
  test(`lost, doubled and late parts give no view that the sender never had, and ${repair} makes up for them`, () => {
    fc.assert(
      fc.property(fc.array(event, { maxLength: 60, size: "max" }), (events) => {
        const sender = new Sender();
        const line = sender.send([]);
        const held = new Map<string, Opinion | undefined>();
        let joiner: ViewJoiner | undefined;
        let heldSeq = 0;
        const deliver = (part: ViewPart | undefined): void => {
          if (part === undefined) return;
          assert.ok(part.groups.length <= 2);
          joiner ??= new ViewJoiner(part, 0);
          const joined = joiner.add(part, 0);
          if (joined === null) return;
          for (const { group, observations } of joined.groups) held.set(group, observations[0]?.opinion);
          assert.ok(joined.header.seq > heldSeq);
          heldSeq = joined.header.seq;
          assert.equal(GROUPS.map((group) => held.get(group)).join(), sender.had.get(heldSeq));
        };
        for (const one of events) {
          if ("deliver" in one) deliver(line.at(-1 - one.deliver));
          else line.push(...sender.send(one.changes, one.repeat));
        }
        sender.send([]).forEach(deliver);
        if (repair === "a request")
          sender.send([], 0, joiner?.takeRequest(0)?.afterSeq ?? null).forEach(deliver);
        else for (const _ of GROUPS) sender.send([], 1).forEach(deliver);
        assert.equal(heldSeq, sender.had.size);
      }),
      { numRuns: scaled(500) },
    );
  });

const groupsOf = (parts: readonly ViewPart[]) => parts.map(({ groups }) => groups.map(({ group }) => group));

test("only groups whose opinions changed travel", () => {
  const sender = new Sender();
  assert.equal(sender.send([]).length, 3);
  assert.deepEqual(
    groupsOf(
      sender.send([
        ["g1", "up"],
        ["g4", "down"],
      ]),
    ),
    [["g4"]],
  );
  assert.deepEqual(groupsOf(sender.send([])), [[]]);
  assert.deepEqual(groupsOf(sender.send([], 0, 1)), [["g4"]]);
});

test("under a new configuration the groups that it adds or changes travel, also with the opinions that they had", () => {
  const views = new Views(400);
  const sender = new Sender();
  const deliver = (parts: readonly ViewPart[]) => parts.map((part) => views.onPart(part, 0));
  deliver(sender.send([]));
  sender.splitter.reconfigure([...GROUPS, "new"], ["g2", "new"]);
  const parts = sender.send([
    ["g0", "up"],
    ["g2", "up"],
  ]);
  assert.deepEqual([groupsOf(parts), deliver(parts)], [[["g2", "new"]], [true]]);
  assert.deepEqual(groupsOf(sender.send([["g2", "up"]])), [[]]);
  assert.deepEqual(groupsOf(sender.send([], 7)).flat(), [...GROUPS, "new"], "all are repeated in turn");
});

test("a witness whose view lacks a part does not count as heard, and is asked once for what is missing", () => {
  const changed: string[] = [];
  const views = new Views(400, (group) => changed.push(group));
  const sender = new Sender();
  const deliver = (parts: readonly ViewPart[], monoMs: number) =>
    parts.map((part) => views.onPart(part, monoMs));
  assert.deepEqual(deliver(sender.send([]), 0), [false, false, true]);
  assert.deepEqual(changed.splice(0), GROUPS);
  sender.send([["g2", "down"]]);
  assert.deepEqual(deliver(sender.send([["g3", "down"]]), 100), [false]);
  assert.deepEqual([views.newest(300)[0]?.ageMs, changed], [300, []]);
  assert.deepEqual(views.takeRequests(99), [], "the other parts may be on their way");
  assert.deepEqual(views.takeRequests(100), [{ witness: "w-a", incarnation: 1, afterSeq: 1 }]);
  assert.deepEqual(views.takeRequests(200), []);
  assert.deepEqual(deliver(sender.send([], 0, 1), 300), [true]);
  assert.deepEqual([views.newest(300)[0]?.ageMs, changed.sort()], [0, ["g2", "g3"]]);
});

test("parts of two incarnations are never joined into one view", () => {
  const views = new Views(400);
  const [former, present] = [new Sender(1).send([]), new Sender(2).send([["g0", "down"]])];
  const taken = [former[0], present[1], former[1], present[2], present[0]].map(
    (part) => part !== undefined && views.onPart(part, 0),
  );
  assert.deepEqual(taken, [false, false, false, false, true]);
});
