/**
 * The explorer itself: it finishes small worlds, it finds what is planted, what it finds can be replayed, and its
 * short cuts (forks, look-ups) change nothing.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nextBelow, randomState } from "../../../../src/core/base/random.js";
import { scaled } from "../../../support/scale.js";
import { identity, loadForkable } from "./forkable.js";
import { CRASH, DELIVER, HEARTBEAT, type Local, Locals, PROPOSE, TIMEOUT, WRITE } from "./locals.js";
import { DEFAULTS, replay, run, type Settings } from "./run.js";

const UNLIMITED = { expired: () => false, maxStates: 1_000_000, maxDepth: Number.POSITIVE_INFINITY };

const WORLDS: readonly (readonly [string, Partial<Settings>])[] = [
  ["one election and one crash on slow disks", { timeouts: 1, proposals: 0, crashes: 1, lags: 1 }],
  ["two elections", { proposals: 0 }],
  ["one election with pre-vote", { timeouts: 1, preVote: true }],
  ["messages that come any number of times", { timeouts: 1, duplicates: "any" }],
  [
    "one change of the members and one election",
    { from: "led", spares: 1, timeouts: 1, proposals: 0, changes: 1 },
  ],
  ["a proposal on slow disks", { from: "led", timeouts: 0, heartbeats: 1, lags: 2 }],
];

for (const [name, settings] of WORLDS.slice(0, scaled(WORLDS.length))) {
  test(`every history of ${name} keeps every invariant`, async () => {
    const result = await run({ ...DEFAULTS, ...settings }, UNLIMITED);
    assert.equal(result.finding?.broken, undefined);
    assert.equal(result.complete, true, `${result.states} states and not done`);
    assert.ok(result.states > 500, `only ${result.states} states: the bounds shut out too much`);
  });
}

const FOUND: readonly (readonly [string, Partial<Settings>, RegExp])[] = [
  ["A1", { timeouts: 1 }, /I12/],
  ["A3", { timeouts: 3, proposals: 0 }, /I1 |I13 /],
  ["B1", { from: "led", timeouts: 1, crashes: 1, entriesPerAppend: 1 }, /I10/],
  ["B11", { timeouts: 1, lags: 1 }, /I8/],
  ["C15", { from: "led", spares: 1, timeouts: 0, changes: 1 }, /I8/],
  ["C2", { from: "led", spares: 1, timeouts: 1, proposals: 0, changes: 2, applyApart: true }, /I\d+/],
  ["B8", { from: "led", timeouts: 0, proposals: 2 }, /I\d+/],
];

for (const [plant, settings, invariant] of FOUND.slice(0, scaled(FOUND.length))) {
  test(`the planted bug ${plant} is found, and its history can be replayed`, async () => {
    const { finding } = await run({ ...DEFAULTS, ...settings, plant }, UNLIMITED);
    assert.match(finding?.broken ?? "nothing found", invariant);
    assert.ok(finding !== null);
    const lines: string[] = [];
    assert.equal(await replay(JSON.parse(JSON.stringify(finding)), (line) => lines.push(line)), true);
    assert.match(lines.at(-1) ?? "", invariant);
    // Without the bug the same steps break nothing, or are not even possible.
    const sound = { ...finding, settings: { ...finding.settings, plant: null } };
    assert.equal(await replay(sound, () => {}), false);
  });
}

test("a planted bug whose line is gone is refused", async () => {
  const edit = { file: "src/core/raft/log.js", find: "no such line", replace: "" };
  await assert.rejects(loadForkable([edit]), /log\.js holds .* 0 times/);
});

test("a state that was looked up equals the state that was lived through", async () => {
  const raft = await loadForkable();
  const options = { members: 3, spares: 0, preVote: true, checkQuorum: true, entriesPerAppend: 0 };
  const random = randomState(7, "walks");
  const KINDS = [TIMEOUT, WRITE, WRITE, DELIVER, DELIVER, DELIVER, DELIVER, PROPOSE, HEARTBEAT, CRASH];
  const busy = new Locals(raft, options);
  for (let walk = 0; walk < scaled(8, 2); walk++) {
    const fresh = new Locals(raft, options);
    const lived = [1, 2, 3].map((id) => fresh.initial(id));
    const looked = [1, 2, 3].map((id) => busy.initial(id));
    for (let step = 0; step < 40; step++) {
      const at = nextBelow(random, 3);
      const mine = fresh.messages.filter((m) => m.to === at + 1);
      const m = mine.length > 0 ? mine[nextBelow(random, mine.length)] : undefined;
      const kind = KINDS[nextBelow(random, KINDS.length)] ?? WRITE;
      if (kind === DELIVER && m === undefined) continue;
      const event = (locals: Locals) =>
        kind === DELIVER && m !== undefined ? DELIVER + locals.number(m) : kind;
      // Other futures of the same state are worked out first, and must leave no trace in it.
      const before = looked[at] as Local;
      for (const other of [TIMEOUT, HEARTBEAT, PROPOSE, CRASH, WRITE]) busy.on(before, other);
      for (const [number, other] of busy.messages.entries())
        if (other.to === at + 1) busy.on(before, DELIVER + number);
      lived[at] = fresh.on(lived[at] as Local, event(fresh)).next;
      looked[at] = busy.on(before, event(busy)).next;
      assert.equal(identity(looked[at].node), identity(lived[at].node), `walk ${walk}, step ${step}`);
      assert.deepEqual(looked[at].seen, lived[at].seen);
    }
  }
});
