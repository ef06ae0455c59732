/**
 * Arbitrary reports of agents, replies to them and messages between them, for the tests of every wire.
 */
import fc from "fast-check";
import { epoch, logIndex, siteId } from "../../../src/core/base/ids.js";
import type {
  AgentGroupReply,
  AgentGroupReport,
  AgentReply,
  AgentReport,
} from "../../../src/core/model/agents/agent.js";
import type { FailsafeMessage, FailsafeReport } from "../../../src/core/model/agents/failsafe.js";
import { DATA_ROLES } from "../../../src/core/model/database/data.js";

const name = fc.stringMatching(/^[a-z][a-z0-9-]{0,12}$/);
const text = fc.stringMatching(/^[ -~]{0,40}$/);
const count = fc.oneof(fc.maxSafeNat(), fc.nat(100));
const at = count.map(epoch);
const ms = fc.double({ min: 0, max: 86_400_000, noNaN: true });
const key = (group: string) =>
  fc.record({
    group: fc.constant(group),
    epoch: at,
    step: fc.constantFrom("drain", "promote"),
    attempt: count,
  });

const floor = fc.record({ epoch: at, index: count.map(logIndex) });
const address = name.map((host) => `${host}:7404`);

const flag = fc.boolean();
const outcome = fc.record({
  kind: fc.constantFrom("done", "failed", "unknown"),
  code: text,
  message: text,
  retriable: flag,
  detail: text,
});
const site = name.map(siteId);
const sites = fc.array(site, { maxLength: 2 });
const followers = fc.array(fc.record({ site, position: count }), { minLength: 1, maxLength: 2 });
const reading = fc.record({
  epoch: at,
  incarnation: count,
  seq: count,
  timeline: text,
  position: count,
  followers,
  ageMs: ms,
  unreadMs: ms,
});

const facts = fc.record(
  {
    role: fc.constantFrom(...DATA_ROLES),
    timeline: text,
    position: count,
    problem: text,
    startsWritable: flag,
    followers,
    waitsFor: fc.tuple(site),
    holdsCommits: flag,
    retainedBytes: count,
    following: site,
    applyMs: ms,
    progress: text,
    diverged: fc.record({ id: text, transactions: fc.option(count), keptIn: text, isWaiting: flag }),
  },
  { requiredKeys: ["role", "timeline", "position"] },
);

const dataClaim = fc.record(
  {
    facts,
    reading,
    request: fc.record({ epoch: at, after: count, token: count, synced: sites }),
    rejoinFailure: text,
    verified: fc.record({ epoch: at, outcome }),
  },
  { requiredKeys: ["facts"] },
);

const branches = fc.array(fc.record({ id: text, length: count }), { maxLength: 2 });

const dataReply = fc.record(
  {
    isSynchronous: flag,
    isLeaving: flag,
    isOnHold: flag,
    source: fc.record({ site, epoch: at, synced: sites, token: count }),
    reading,
    expected: fc.record({
      reached: branches,
      durable: fc.tuple(fc.record({ id: text, length: count })),
      lossBytes: count,
      elsewhere: branches,
      confirmed: followers,
      later: fc.tuple(fc.record({ site, branches })),
    }),
    rejoin: fc.record(
      { site, index: count.map(logIndex), discard: text },
      { requiredKeys: ["site", "index"] },
    ),
  },
  { requiredKeys: ["isSynchronous", "isLeaving", "isOnHold"] },
);

const failsafe: fc.Arbitrary<FailsafeReport> = fc.record({
  group: name,
  floor,
  quietMs: ms,
  token: fc.option(count),
  isInUse: fc.boolean(),
  answers: fc.array(fc.record({ agent: name, path: fc.constantFrom("direct", "relayed", "none") }), {
    maxLength: 3,
  }),
});

export const panelMessage: fc.Arbitrary<FailsafeMessage> = fc.record(
  {
    kind: fc.constantFrom("ask", "promise"),
    from: name,
    to: name,
    incarnation: count,
    seq: count,
    asks: fc.array(
      fc.record(
        { group: name, panel: floor, token: count, ask: count, reading },
        { requiredKeys: ["group", "panel", "token", "ask"] },
      ),
      { maxLength: 3 },
    ),
    bypassed: fc.array(name, { minLength: 1, maxLength: 3 }),
  },
  { requiredKeys: ["kind", "from", "to", "incarnation", "seq", "asks"] },
);

const claim: fc.Arbitrary<AgentGroupReport> = name.chain((group) =>
  fc.record(
    {
      group: fc.constant(group),
      seen: at,
      renew: fc.option(fc.record({ ask: count, epoch: at, leaseMs: ms })),
      serving: fc.option(at),
      released: at,
      trouble: fc.option(text),
      outcomes: fc.array(
        fc.record({
          key: key(group),
          outcome,
        }),
        { maxLength: 2 },
      ),
      data: dataClaim,
      gap: fc.record({
        epoch: at,
        atMs: count,
        incarnation: count,
        number: count,
        forMs: count,
        cause: text,
        isFromStart: fc.boolean(),
        isEpochOver: fc.boolean(),
      }),
      opened: fc.record({ epoch: at, atMs: count }),
      shut: fc.record({ epoch: at, atMs: count }),
    },
    { requiredKeys: ["group", "seen", "renew", "serving", "released", "trouble", "outcomes"] },
  ),
);

export const agentReport: fc.Arbitrary<AgentReport> = fc.record(
  {
    agent: name,
    incarnation: count,
    seq: count,
    groups: fc.array(claim, { maxLength: 3 }),
    hardware: text,
    failsafe: fc.array(failsafe, { minLength: 1, maxLength: 3 }),
    address,
    host: fc.stringMatching(/^[0-9a-f]{16}$/),
    remote: name,
    heardIndex: count.map(logIndex),
    clockMs: count,
    isRelayShortOfCpu: fc.boolean(),
  },
  { requiredKeys: ["agent", "incarnation", "seq", "groups", "hardware"] },
);

const word: fc.Arbitrary<AgentGroupReply> = name.chain((group) =>
  fc.record(
    {
      group: fc.constant(group),
      held: fc.option(at),
      over: at,
      renewed: fc.option(count),
      serve: fc.boolean(),
      coming: fc.option(at),
      primary: fc.option(name.map(siteId)),
      orders: fc.array(
        fc.record({
          key: key(group),
          plan: fc.constantFrom("initial", "failover", "failback", "switchover", "rollback"),
          from: fc.option(name.map(siteId)),
          to: name.map(siteId),
          reason: text,
          deadlineMs: ms,
        }),
        { maxLength: 2 },
      ),
      floor,
      data: dataReply,
      gated: fc.constant(true),
      recordedGaps: count,
      peers: fc.array(fc.record({ agent: name, address }, { requiredKeys: ["agent"] }), {
        minLength: 1,
        maxLength: 2,
      }),
      panel: fc.array(
        fc.record({ agent: name, token: count, address }, { requiredKeys: ["agent", "token"] }),
        { maxLength: 2 },
      ),
    },
    { requiredKeys: ["group", "held", "over", "renewed", "serve", "coming", "primary", "orders"] },
  ),
);

export const agentReply: fc.Arbitrary<AgentReply> = fc.record({
  agent: name,
  incarnation: count,
  seq: count,
  index: count.map(logIndex),
  terms: fc.record({
    leaseMs: ms,
    renewEveryMs: ms,
    maxClockDrift: fc.double({ min: 0, max: 1, noNaN: true }),
  }),
  groups: fc.array(word, { maxLength: 3 }),
  holderHardware: text,
});
