/** What is owed to a receiver, and how it leaves the state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../../src/core/base/ids.js";
import type { Command } from "../../../src/core/model/log/command.js";
import { decodeState, encodeState } from "../../../src/core/model/log/snapshot.js";
import {
  claimableAtMs,
  countEvents,
  NOTIFY_EVENTS,
  type Outbox,
  type OwedMessage,
  type ReceiverConfig,
} from "../../../src/core/model/notify.js";
import {
  A,
  B,
  config,
  decideCommand,
  group,
  type Log,
  seen,
  started,
  W,
  withPrimary,
} from "../model/fixture.js";

const MINUTE_MS = 60_000;
const OPS: ReceiverConfig = {
  id: "ops",
  channel: { kind: "exec", command: ["/bin/true"] },
  events: NOTIFY_EVENTS,
  groups: [],
  timeoutMs: 10_000,
  gatherMs: 2000,
  flapWindowMs: 10 * MINUTE_MS,
};
const DOCUMENT = { ...config(), notify: [OPS] };
const HOLD = { kind: "hold", group: "shop", by: "ann", reason: "" } as const;
const LOST = { kind: "stale", witness: W[1] } as const;
const BACK: Command = {
  kind: "observe",
  witness: W[1],
  abstaining: false,
  observations: [seen("shop/a/web", "up")],
};

function outbox(log: Log): Outbox {
  return log.state.notifications?.outboxes[0] ?? assert.fail("no outbox");
}

function claim(log: Log): Command {
  const { claims } = outbox(log);
  return { kind: "notify_claim", receiver: "ops", claims, by: W[0], incarnation: 1, askedAtMonoMs: 0 };
}

function result({ index, attempts }: OwedMessage, error: string | null): Command {
  return { kind: "notify_result", receiver: "ops", index, attempt: attempts, error };
}

function claimed(log: Log, afterMs: number): OwedMessage {
  log.must(claim(log), afterMs);
  return outbox(log).message ?? assert.fail("no message");
}

/** Lets so much time pass, and delivers each message as soon as it is due. */
function pass(log: Log, ms: number): OwedMessage[] {
  const untilMs = log.nowMs + ms;
  const messages: OwedMessage[] = [];
  for (;;) {
    const atMs = claimableAtMs(outbox(log), OPS, W.length);
    if (atMs === null || atMs > untilMs) break;
    const message = claimed(log, Math.max(0, atMs - log.nowMs));
    log.must(result(message, null), 0);
    messages.push(message);
  }
  log.nowMs = untilMs;
  return messages;
}

const told = ({ notices }: OwedMessage): string =>
  notices.map(({ event, count }) => `${count} ${event}`).join(", ");

test("a first primary and a witness that is first heard of are no news", () => {
  const log = withPrimary(DOCUMENT);
  log.must(BACK);
  log.must({ kind: "note", group: "shop", code: "primary_unknown", message: "who knows", evidence: [] });
  assert.equal(log.state.notifications, undefined);
});

test("a failover that fails at once is one message", () => {
  const log = withPrimary(DOCUMENT);
  log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B }));
  log.must({ kind: "close", group: "shop", epoch: epoch(2), status: "failed", reason: "no", hold: "look" });
  log.must({ kind: "note", group: "shop", code: "hold_blocks", message: "a is down", evidence: [] });
  const messages = pass(log, MINUTE_MS);
  assert.deepEqual(messages.map(told), ["1 switch_begun, 1 switch_failed, 1 on_hold, 1 switch_blocked"]);
  assert.deepEqual(messages[0]?.notices[1]?.switch, { kind: "failover", from: "a", to: "b", epoch: 2 });
});

test("a receiver gets only its events and its groups", () => {
  const log = started({
    ...config([group(), group({ id: "mail" })]),
    notify: [{ ...OPS, events: ["on_hold", "witness_lost"], groups: ["m*"] }],
  });
  for (const command of [HOLD, { ...HOLD, group: "mail" }, BACK, LOST, BACK]) log.must(command);
  assert.deepEqual(
    outbox(log).notices.map(({ event, subject }) => `${event} ${subject}`),
    ["on_hold mail", "witness_lost w-b"],
  );
});

test("600 events of 300 groups within half a minute are five messages", () => {
  const ids = Array.from({ length: 300 }, (_, at) => `g${at}`);
  const log = started({ ...config(ids.map((id) => group({ id }))), notify: [OPS] });
  const messages = ids.flatMap((id) => {
    log.must({ ...HOLD, group: id }, 0);
    log.must({ kind: "resume", group: id, by: "ann" }, 0);
    return pass(log, 105);
  });
  messages.push(...pass(log, 2 * MINUTE_MS));
  assert.deepEqual([messages.length, messages.reduce((sum, one) => sum + countEvents(one), 0)], [5, 600]);
});

test("a receiver that is away for days is owed two messages of bounded size, which count everything", () => {
  const ids = Array.from({ length: 150 }, (_, at) => `g${at}`);
  const log = started({ ...config(ids.map((id) => group({ id }))), notify: [OPS] });
  log.must({ ...HOLD, group: "g0" });
  log.must(result(claimed(log, 2000), "refused"));
  for (let day = 0; day < 3; day++)
    for (const id of ids) {
      log.must({ ...HOLD, group: id, reason: "x".repeat(2000) }, 10 * MINUTE_MS);
      log.must({ kind: "resume", group: id, by: "ann" });
    }
  assert.ok(JSON.stringify(log.state.notifications).length < 150_000);
  assert.deepEqual(
    (decodeState(encodeState(log.state)) as Log["state"]).notifications,
    log.state.notifications,
  );
  const [first, second, ...more] = pass(log, 60 * MINUTE_MS);
  assert.ok(first !== undefined && second !== undefined && more.length === 0);
  assert.deepEqual([told(first), countEvents(second), second.notices.length], ["1 on_hold", 900, 200]);
  assert.deepEqual(Object.keys(second.omitted), ["resumed"], "the least grave events made room");
});

test("a witness that flaps for an hour is reported three times, then once a window, and at once again after a calm", () => {
  const log = started(DOCUMENT);
  log.must(BACK);
  const messages = Array.from({ length: 120 }, (_, at) => (at % 2 === 0 ? LOST : BACK)).flatMap((command) => {
    log.must(command, 0);
    return pass(log, 30_000);
  });
  assert.deepEqual(messages.map(told), [
    "1 witness_lost",
    "1 witness_back",
    "1 witness_lost",
    "8 witness_lost, 9 witness_back",
    ...Array.from({ length: 5 }, () => "10 witness_lost, 10 witness_back"),
  ]);
  assert.deepEqual(pass(log, 10 * MINUTE_MS), []);
  log.must(LOST);
  assert.deepEqual(pass(log, 2000).map(told), ["1 witness_lost"]);
});

test("a cause that flaps holds no other event back", () => {
  const log = started(DOCUMENT);
  for (const command of [BACK, LOST, BACK, LOST]) log.must(command);
  pass(log, MINUTE_MS);
  log.must(BACK);
  assert.deepEqual(pass(log, MINUTE_MS), []);
  log.must(HOLD);
  assert.deepEqual(pass(log, 2000).map(told), ["1 witness_back, 1 on_hold"]);
});

test("a claim is exclusive until it expires, and a late report of a delivery still counts", () => {
  const log = started(DOCUMENT);
  log.must(HOLD);
  const early = claim(log);
  assert.equal(log.push(early).accepted, false, "while notices are gathered");
  const first = claimed(log, 2000);
  assert.equal(log.push(claim(log), 24_000).accepted, false, "while the claim runs");
  assert.equal(log.push(early, 1000).accepted, false, "a claim that comes twice");
  const second = claimed(log, 0);
  assert.deepEqual([second.index, second.attempts], [first.index, 2]);
  assert.equal(log.push(result(first, "refused")).accepted, false);
  log.must(result(first, null));
  assert.equal(outbox(log).message, null);
});

test("the history tells once that a receiver cannot be reached, and its outbox goes when it is removed", () => {
  const log = started(DOCUMENT);
  log.must(HOLD);
  const records = Array.from(
    { length: 9 },
    () => log.must(result(claimed(log, MINUTE_MS), "refused")).records,
  );
  assert.deepEqual(
    records.flat().map(({ message }) => message),
    ["receiver ops could not be notified in 3 attempts, and is tried again: w-a: refused"],
  );
  log.must({ kind: "configure", config: { ...config(), version: 2 }, hash: "h2" });
  assert.deepEqual(log.state.notifications?.outboxes, []);
});
