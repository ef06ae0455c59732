/**
 * Requests of clients: each is answered once, with the truth, whoever leads in between.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex, term, type WitnessId, witnessId } from "../../../../src/core/base/ids.js";
import { type AdminResponse, refuse, type WriteRequest } from "../../../../src/core/model/admin.js";
import { EMPTY_STATE } from "../../../../src/core/model/state.js";
import type { PeerMessage } from "../../../../src/core/witness/contract.js";
import { entryOf, PendingRequests } from "../../../../src/core/witness/requests/pending-requests.js";
import type { Role } from "../../../../src/core/witness/witness-context.js";

const [A, B] = [witnessId("w-a"), witnessId("w-b")];
const WRITE: WriteRequest = { kind: "hold", group: "shop", by: "me", reason: "" };
const DONE: AdminResponse = { kind: "accepted", index: logIndex(7), epoch: null, message: "done" };

const LED: Role = { term: term(3), state: "StateFollower", leader: B };

function scene() {
  const log: string[] = [];
  const word = (response: AdminResponse): string =>
    response.kind === "refused" ? response.code : response.kind;
  const context = {
    monoMs: 0,
    role: LED,
    state: { ...EMPTY_STATE, appliedIndex: logIndex(7) },
    reply: (id: string, response: AdminResponse) => void log.push(`${id} told ${word(response)}`),
    send(to: WitnessId, message: PeerMessage) {
      if (message.kind === "forward") log.push(`${message.request} to ${to} of term ${message.term}`);
      if (message.kind === "forwarded") log.push(`${message.request} told ${to} ${word(message.response)}`);
    },
    readIndex: () => void log.push("ask"),
  };
  const requests = new PendingRequests(context, { resendMs: 100, timeoutMs: 1000 });
  const tick = (monoMs: number, role: Partial<Role> = {}): void => {
    Object.assign(context, { monoMs, role: { ...LED, ...role } });
    requests.onTick();
  };
  const says = (...expected: string[]): void => assert.deepEqual(log.splice(0), expected);
  return { context, requests, tick, says };
}

test("a write is passed on until its leader answers, and to no later leadership", () => {
  const { requests, tick, says } = scene();
  requests.forward("r", WRITE, B);
  says("r to w-b of term 3");
  tick(99);
  says();
  tick(100);
  says("r to w-b of term 3");
  requests.onForwarded("r", A, DONE);
  says();
  requests.onForwarded("r", B, DONE);
  says("r told accepted");
  requests.onForwarded("r", B, DONE);
  tick(5000);
  says();
});

test("a passed-on write whose leadership ended, by another leader or another term, is unknown, after a wait for the answer", () => {
  for (const now of [
    { leader: A, term: term(4) },
    { leader: B, term: term(5) },
    { leader: null, term: term(4) },
  ]) {
    const { requests, tick, says } = scene();
    requests.forward("r", WRITE, B);
    says("r to w-b of term 3");
    tick(150, now);
    says();
    tick(250, now);
    says("r told unknown_outcome");
  }
});

test("a repeated write is answered as before and not decided again, however many came in between", () => {
  const { requests, says } = scene();
  const peer = { kind: "peer", witness: B } as const;
  assert.equal(requests.isRepeated("r", peer), false);
  requests.onProposed("r", peer);
  assert.equal(requests.isRepeated("r", peer), true, "while it waits");
  requests.onLeadershipLost();
  says("r told w-b unknown_outcome");
  for (let i = 0; i < 4 * 1024; i++) requests.answer(`other ${i}`, peer, refuse("busy", ""));
  says(...Array.from({ length: 4 * 1024 }, (_, i) => `other ${i} told w-b busy`));
  assert.equal(requests.isRepeated("r", peer), true);
  says("r told w-b unknown_outcome");
});

test("copies of a named write wait for the first one in the log, also when its client hung up, and get its answer", () => {
  const { requests, says } = scene();
  const session = { id: "session-of-a-test", sequence: 2 };
  const client = { kind: "client" } as const;
  assert.equal(requests.joins("first", client, session), false);
  requests.onProposed("first", client, session);
  requests.abandon("first");
  assert.equal(requests.joins("second", client, session), true);
  assert.equal(requests.joins("third", { kind: "peer", witness: B }, session), true);
  assert.equal(requests.joins("later", client, { ...session, sequence: 3 }), false);
  assert.equal(requests.joins("unnamed", client, undefined), false);
  const outcome = { kind: "refused", code: "not_held", message: "m" } as const;
  const command = { kind: "resume", group: "shop", by: "me" } as const;
  const envelope = { atMs: 1, wallMs: 1, leader: A, request: "first", session, command };
  const applied = { group: null, records: [], accepted: false, reason: "m", outcome };
  const entry = { index: logIndex(7), term: term(3), envelope, applied };
  requests.onApplied(entry);
  says("second told not_held", "third told w-b not_held");
  requests.onApplied(entry);
  says();
  assert.equal(requests.joins("fourth", client, session), false, "what is applied is looked up in the state");
  requests.onProposed("fourth", client, session);
  requests.joins("fifth", client, session);
  requests.onLeadershipLost();
  says("fourth told unknown_outcome", "fifth told unknown_outcome");
  assert.equal(requests.joins("sixth", client, session), false);
});

test("a refusal of a named write goes through the log, unless it is to be asked again; of another it is reported at once", () => {
  const session = { id: "session-of-a-test", sequence: 1 };
  const no = refuse("not_held", "m");
  assert.deepEqual(entryOf({ ...WRITE, session }, no), { kind: "refuse", code: "not_held", message: "m" });
  assert.equal(entryOf(WRITE, no), no);
  const later = refuse("not_ready", "m");
  assert.equal(entryOf({ ...WRITE, session }, later), later);
});

test("a read is asked again until its index is confirmed, answered when that is applied, and given up in the end", () => {
  const { context, requests, tick, says } = scene();
  context.state.appliedIndex = logIndex(8);
  requests.read("r", () => DONE);
  says("ask");
  tick(100);
  says("ask");
  requests.onReadIndex("r", logIndex(9));
  tick(300);
  says();
  context.state.appliedIndex = logIndex(9);
  requests.answerReads();
  says("r told accepted");
  requests.read("s", () => DONE);
  tick(1300);
  says("ask", "s told no_leader");
});

test("who stops tells all that wait; what may have been decided is not called a failure", () => {
  const { requests, says } = scene();
  requests.onProposed("own", { kind: "client" });
  requests.onProposed("theirs", { kind: "peer", witness: B });
  requests.forward("passed", WRITE, B);
  requests.read("read", () => DONE);
  says("passed to w-b of term 3", "ask");
  requests.end();
  says(
    "own told unknown_outcome",
    "theirs told w-b unknown_outcome",
    "passed told unknown_outcome",
    "read told stopping",
  );
});

test("an abandoned request is forgotten, a peer's is not", () => {
  const { requests, says } = scene();
  requests.forward("passed", WRITE, B);
  requests.onProposed("own", { kind: "client" });
  requests.onProposed("theirs", { kind: "peer", witness: B });
  for (const id of ["passed", "own", "theirs"]) requests.abandon(id);
  says("passed to w-b of term 3");
  requests.end();
  says("theirs told w-b unknown_outcome");
});
