/**
 * An agent and the witnesses that serve it, over real sockets: what gets through, what is refused, and what a cut
 * costs.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Server, ServerCredentials, type ServerDuplexStream } from "@grpc/grpc-js";
import { epoch, logIndex, witnessId } from "../../../src/core/base/ids.js";
import type { AgentReply, AgentReport } from "../../../src/core/model/agents/agent.js";
import type { FailsafeMessage } from "../../../src/core/model/agents/failsafe.js";
import { UNLISTED_AGENTS_MAX } from "../../../src/io/limits/peers.js";
import {
  type AgentTransport,
  type AgentTransportOptions,
  openAgentTransport,
} from "../../../src/protocol/transport/agent-transport.js";
import type { TransportOptions } from "../../../src/protocol/transport/transport.js";
import {
  AGENT_STREAM_PATH,
  encodeAgentFrame,
  encodeWitnessFrame,
} from "../../../src/protocol/transport/wire/agent-stream.js";
import { config, group } from "../../core/model/fixture.js";
import { until } from "../../support/until.js";
import { clock } from "./clock.js";
import { type Member, member, NOWHERE } from "./helpers.js";
import { MemoryLog } from "./memory-log.js";
import { openStream } from "./raw-stream.js";
import { relayTo } from "./relay.js";

const HOMES: Readonly<Record<string, string>> = { "a-1": "a", "b-1": "b" };

interface Witness {
  readonly reports: AgentReport[];
  readonly refusals: { readonly agent: string; readonly why: string }[];
  /** The site of each agent that its configuration lists. */
  readonly homes: Record<string, string>;
  readonly member: Member;
  readonly address: string;
}

/** Witness w<number>, which knows the agents of HOMES. */
async function witness(
  t: TestContext,
  number: number,
  more: Partial<TransportOptions> = {},
): Promise<Witness> {
  const reports: AgentReport[] = [];
  const refusals: Witness["refusals"] = [];
  const homes = { ...HOMES };
  const agents = {
    siteOf: (agent: string) => homes[agent] ?? null,
    onRefused: (agent: string, why: string) => void refusals.push({ agent, why }),
    onReport: (report: AgentReport) => void reports.push(report),
  };
  const opened = await member(number, [[9, NOWHERE]], { agents, ...more });
  t.after(() => opened.transport.close());
  return { reports, refusals, homes, member: opened, address: `127.0.0.1:${opened.transport.ports[0]}` };
}

interface Agent {
  readonly transport: AgentTransport;
  readonly replies: { readonly reply: AgentReply; readonly from: string }[];
  readonly log: MemoryLog;
}

function agent(
  t: TestContext,
  witnesses: Readonly<Record<string, string>>,
  more: Partial<AgentTransportOptions> = {},
): Agent {
  const replies: Agent["replies"] = [];
  const log = new MemoryLog();
  const transport = openAgentTransport({
    cluster: "test",
    agent: "a-1",
    site: "a",
    incarnation: 7,
    witnesses: Object.entries(witnesses).map(([id, address]) => ({
      witness: witnessId(id),
      addresses: [address],
    })),
    onReply: (reply, from) => void replies.push({ reply, from }),
    log,
    nowMs: clock.nowMs,
    ...more,
  });
  t.after(() => transport.close());
  return { transport, replies, log };
}

function report(seq: number, more: Partial<AgentReport> = {}): AgentReport {
  const claim = { group: "shop", seen: epoch(3), renew: { ask: seq, epoch: epoch(3), leaseMs: 3000 } };
  const groups = [{ ...claim, serving: null, released: epoch(2), trouble: null, outcomes: [] }];
  return { agent: "a-1", incarnation: 7, seq, groups, ...more };
}

function reply(seq: number, more: Partial<AgentReply> = {}): AgentReply {
  const terms = { leaseMs: 3000, renewEveryMs: 500, maxClockDrift: 0.01 };
  return { agent: "a-1", incarnation: 7, seq, index: logIndex(9), terms, groups: [], ...more };
}

test("a report reaches every witness once, and any witness's reply comes back", async (t) => {
  const [one, two] = await Promise.all([witness(t, 1), witness(t, 2)]);
  const a = agent(t, { w1: one.address, w2: two.address });
  a.transport.send(report(1));
  await until("the report at both", () => one.reports.length > 0 && two.reports.length > 0);
  assert.deepEqual(one.reports[0], report(1, { remote: "127.0.0.1" }));
  await until("both connected", () => a.transport.contacts().every(({ isUp }) => isUp));
  for (let seq = 2; seq <= 50; seq++) a.transport.send(report(seq));
  await until("the newest at both", () => one.reports.at(-1)?.seq === 50 && two.reports.at(-1)?.seq === 50);
  const seqs = one.reports.map(({ seq }) => seq);
  assert.deepEqual(
    seqs,
    [...new Set(seqs)].sort((x, y) => x - y),
    "copies or old reports were handed on",
  );
  two.member.transport.reply(reply(50));
  await until("the reply", () => a.replies.length > 0);
  assert.deepEqual(a.replies[0], { reply: reply(50), from: "w2" });
});

test("a reply to a former incarnation of the agent, or to another agent, is not for this one", async (t) => {
  const one = await witness(t, 1);
  const a = agent(t, { w1: one.address });
  a.transport.send(report(1));
  await until("the report", () => one.reports.length > 0);
  one.member.transport.reply(reply(1, { incarnation: 6 }));
  one.member.transport.reply(reply(1, { agent: "b-1" }));
  one.member.transport.reply(reply(2));
  await until("a reply", () => a.replies.length > 0);
  assert.deepEqual(new Set(a.replies.map((each) => each.reply.seq)), new Set([2]));
});

for (const { name, more, reason } of [
  {
    name: "a check of an unlisted agent",
    more: { agent: "c-1", incarnation: 0 },
    reason: /unknown_agent: .*c-1/,
  },
  { name: "an unlisted agent with an odd name", more: { agent: "c`1" }, reason: /unknown_agent: .*c`1/ },
  { name: "an agent of another site", more: { site: "b" }, reason: /unknown_agent: .*belongs to site "a"/ },
  { name: "an agent of another cluster", more: { cluster: "other" }, reason: /foreign_cluster: / },
]) {
  test(`${name} is refused, and reads why in its own log`, async (t) => {
    const one = await witness(t, 1);
    const a = agent(t, { w1: one.address }, more);
    a.transport.send({ ...report(1), agent: more.agent ?? "a-1" });
    const told = () => a.log.lines.find(({ level }) => level === "warn")?.message ?? "";
    await until("the warning", () => told() !== "");
    assert.match(told(), reason);
    assert.match(a.transport.contacts()[0]?.trouble ?? "", reason);
    assert.equal(one.reports.length, 0);
  });
}

/** An agent of that name, which reports again and again. */
function reporting(
  t: TestContext,
  { address }: Witness,
  name: string,
  more: Partial<AgentTransportOptions> = {},
): Agent {
  const opened = agent(t, { w1: address }, { agent: name, ...more });
  let seq = 0;
  const timer = setInterval(() => opened.transport.send(report(++seq, { agent: name })), 50);
  t.after(() => clearInterval(timer));
  return opened;
}

async function hears({ reports }: Witness, name: string): Promise<void> {
  const before = reports.length;
  await until(`a new report of ${name}`, () => reports.slice(before).some(({ agent }) => agent === name));
}

async function logs({ log }: Agent, words: RegExp): Promise<void> {
  await until(String(words), () => log.lines.some(({ message }) => words.test(message)));
}

test("an unlisted agent, which may be serving, is heard and answered, and reads why it gets no lease", async (t) => {
  const one = await witness(t, 1);
  const c = reporting(t, one, "c-1");
  await hears(one, "c-1");
  one.member.transport.reply(reply(1, { agent: "c-1" }));
  await until("the reply", () => c.replies.length > 0);
  await logs(c, /gives this agent no lease: unknown_agent/);
  assert.deepEqual(one.refusals, []);
});

test("too many unlisted agents keep neither a listed one out, nor the next once one has left", async (t) => {
  const one = await witness(t, 1);
  const names = Array.from({ length: UNLISTED_AGENTS_MAX }, (_, at) => `c-${at}`);
  const [first] = names.map((name) => reporting(t, one, name));
  await Promise.all(names.map((name) => hears(one, name)));
  await logs(reporting(t, one, "extra"), /the configuration names no agent "extra"/);
  reporting(t, one, "a-1");
  await hears(one, "a-1");
  assert.ok(one.reports.every(({ agent }) => agent !== "extra"));
  await first?.transport.close();
  await hears(one, "extra");
});

test("an unlisted agent cannot ask for promises through a witness until it is listed", async (t) => {
  const one = await witness(t, 1);
  const got: FailsafeMessage[] = [];
  reporting(t, one, "b-1", { site: "b", onMessage: (message) => void got.push(message) });
  await hears(one, "b-1");
  const { stream } = openStream(t, one.member.transport.ports[0] ?? 0, {}, AGENT_STREAM_PATH);
  const hello = {
    protocol: 1,
    cluster: "test",
    agent: "c-1",
    site: "a",
    to: "w1",
    incarnation: 7,
    node: "20.0.0",
  };
  const ask = (seq: number): void => {
    const message = { kind: "ask", from: "c-1", to: "b-1", incarnation: 7, seq, asks: [] } as const;
    stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "panel_message", message } }));
  };
  stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "hello", hello } }));
  ask(1);
  stream.write(
    encodeAgentFrame({ sentMs: 1, body: { kind: "report", report: report(1, { agent: "c-1" }) } }),
  );
  await hears(one, "c-1");
  one.homes["c-1"] = "a";
  ask(2);
  assert.equal((await until("an ask", () => got[0])).seq, 2);
});

test("an unlisted agent that is then listed at another site does not stay connected", async (t) => {
  const one = await witness(t, 1);
  const c = reporting(t, one, "c-1");
  await hears(one, "c-1");
  one.homes["c-1"] = "b";
  await logs(c, /belongs to site "b"/);
});

test("the refusal of a listed agent is reported with its address, and without the caller's own text", async (t) => {
  const one = await witness(t, 1);
  await logs(reporting(t, one, "c-1", { cluster: "elsewhere" }), /foreign_cluster/);
  reporting(t, one, "a-1", { cluster: "elsewhere" });
  reporting(t, one, "b-1", { site: "elsewhere" });
  const whyOf = (name: string) =>
    until(`the refusal of ${name}`, () => one.refusals.find(({ agent }) => agent === name)?.why);
  assert.match(await whyOf("a-1"), /from 127\.0\.0\.1 is refused \(foreign_cluster\): \w/);
  assert.match(await whyOf("b-1"), /from 127\.0\.0\.1 is refused \(unknown_agent\): \w/);
  assert.doesNotMatch(JSON.stringify(one.refusals), /elsewhere|c-1/);
});

test("an agent cannot choose the address under which it is reported", async (t) => {
  const one = await witness(t, 1);
  agent(t, { w1: one.address }).transport.send(report(1, { remote: "192.0.2.1" }));
  assert.equal((await until("the report", () => one.reports[0])).remote, "127.0.0.1");
});

test("a witness that is not the one it was taken for refuses the agent", async (t) => {
  const one = await witness(t, 1);
  const a = agent(t, { w2: one.address });
  await until("the warning", () => a.log.lines.some(({ message }) => /wrong_witness/.test(message)));
});

test("a report that speaks for another agent than its stream ends the stream", async (t) => {
  const one = await witness(t, 1);
  const port = one.member.transport.ports[0] ?? 0;
  const { stream, end } = openStream(t, port, {}, AGENT_STREAM_PATH);
  const hello = {
    protocol: 1,
    cluster: "test",
    agent: "a-1",
    site: "a",
    to: "w1",
    incarnation: 7,
    node: "20.0.0",
  };
  stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "hello", hello } }));
  stream.write(encodeAgentFrame({ sentMs: 2, body: { kind: "report", report: report(1) } }));
  stream.write(
    encodeAgentFrame({ sentMs: 3, body: { kind: "report", report: report(2, { agent: "b-1" }) } }),
  );
  await until("the refusal", () => end.error !== null);
  assert.match(end.error?.details ?? "", /^malformed: /);
  assert.deepEqual(
    one.reports.map(({ seq }) => seq),
    [1],
  );
});

test("an agent from before the previous release is refused by name, and its report is dropped", async (t) => {
  const one = await witness(t, 1);
  const { stream, end } = openStream(t, one.member.transport.ports[0] ?? 0, {}, AGENT_STREAM_PATH);
  const hello = { protocol: 1, cluster: "test", agent: "a-1", site: "a", to: "w1", incarnation: 7 };
  stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "hello", hello } }));
  stream.write(encodeAgentFrame({ sentMs: 2, body: { kind: "report", report: report(1) } }));
  await until("the refusal", () => end.error !== null);
  assert.match(
    end.error?.details ?? "",
    /^older_protocol: agent "a-1" runs a release older than .*upgrade it/,
  );
  assert.match(one.refusals[0]?.why ?? "", /older_protocol.*upgrade it/);
  assert.deepEqual(one.reports, []);
});

test("a witness from before the previous release is refused by name, and its reply is dropped", async (t) => {
  const server = new Server();
  const bytes = (value: Buffer): Buffer => value;
  server.register(
    AGENT_STREAM_PATH,
    (call: ServerDuplexStream<Buffer, Buffer>) =>
      call.once("data", () => call.write(encodeWitnessFrame({ frames: 1, heldMs: 0, reply: reply(1) }))),
    bytes,
    bytes,
    "bidi",
  );
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    ServerCredentials.createInsecure(),
  );
  t.after(() => server.forceShutdown());
  const a = agent(t, { w1: `127.0.0.1:${port}` });
  await logs(a, /witness "w1" runs a release older than .*upgrade it/);
  const [{ isUp, isTooOld } = assert.fail()] = a.transport.contacts();
  assert.deepEqual([isUp, isTooOld, a.replies], [false, true, []]);
});

test("bytes that are no frame end the stream, and the honest agent is served on", async (t) => {
  const one = await witness(t, 1);
  const a = agent(t, { w1: one.address });
  const port = one.member.transport.ports[0] ?? 0;
  const { stream, end } = openStream(t, port, {}, AGENT_STREAM_PATH);
  stream.write(Buffer.alloc(64, 0xff));
  await until("the refusal", () => end.error !== null);
  assert.match(end.error?.details ?? "", /^bad_hello: /);
  a.transport.send(report(1));
  await until("the honest report", () => one.reports.length > 0);
});

test("after a silent cut the newest report arrives, and nothing that waited out the cut", async (t) => {
  const one = await witness(t, 1);
  const { address, cut } = await relayTo(t, one.member.transport.ports[0] ?? 0);
  let backs = 0;
  const a = agent(t, { w1: address }, { onBack: () => void backs++ });
  let seq = 0;
  const timer = setInterval(() => a.transport.send(report(++seq)), 20);
  t.after(() => clearInterval(timer));
  await until("first reports", () => one.reports.length > 3);
  cut(true);
  // Its own word, which comes with its next look; from then on it has something to come back from.
  const isTold = (): boolean => a.log.lines.some(({ message }) => /is unreachable/.test(message));
  await until("the agent notices", isTold);
  assert.equal(a.transport.contacts()[0]?.isUp, false);
  const cutEnds = seq;
  const seen = one.reports.length;
  cut(false);
  await until("a report after the cut", () => one.reports.length > seen);
  assert.ok((one.reports[seen]?.seq ?? 0) >= cutEnds, "a report of during the cut was delivered");
  await until("the agent is told that the witness is back", () => backs >= 1);
});

test("an answer that is longer than any honest one ends the connection, not the agent", async (t) => {
  const one = await witness(t, 1);
  const a = agent(t, { w1: one.address });
  a.transport.send(report(1));
  await until("the report", () => one.reports.length > 0);
  const word = { group: "x".repeat(1000), held: null, over: epoch(0), renewed: null, serve: false };
  const groups = Array.from({ length: 5000 }, () => ({ ...word, coming: null, primary: null, orders: [] }));
  assert.ok(encodeWitnessFrame({ frames: 1, heldMs: 0, reply: reply(1, { groups }) }).length > 4 * 2 ** 20);
  one.member.transport.reply(reply(1, { groups }));
  await until("the end of the connection", () =>
    a.log.lines.some(({ message }) => message.startsWith("connection ended")),
  );
  const timer = setInterval(() => a.transport.send(report(2)), 20);
  t.after(() => clearInterval(timer));
  await until("a report over another connection", () => one.reports.at(-1)?.seq === 2);
  assert.equal(a.replies.length, 0);
});

test("an agent whose machine was paused, with its clock, is heard again soon after", async (t) => {
  const one = await witness(t, 1);
  let pausedMs = 0;
  const a = agent(t, { w1: one.address }, { nowMs: () => 10_000 + clock.nowMs() - pausedMs });
  let seq = 0;
  const timer = setInterval(() => a.transport.send(report(++seq)), 20);
  t.after(() => clearInterval(timer));
  await until("first reports", () => one.reports.length > 3);
  pausedMs = 2000;
  const before = seq;
  await until("a report after the pause", () => (one.reports.at(-1)?.seq ?? 0) > before);
});

test("a check of the host is given its groups' `stop`", async (t) => {
  const stopsOf = (name: string) => [{ group: `of-${name}`, stopMs: 30_000 }];
  const { address } = await witness(t, 1, { agents: { siteOf: () => "a", stopsOf, onReport: () => {} } });
  const told: unknown[] = [];
  agent(t, { w1: address }, { incarnation: 0, onStops: (stops) => told.push(stops) });
  assert.deepEqual(await until("the witness answers", () => told[0]), stopsOf("a-1"));
});

test("an agent is told the checked ports of its groups, and again only when the configuration changes", async (t) => {
  const fence = { kind: "agent", drainMs: null, promoteMs: null } as const;
  const sites = group().sites.map((at) => ({
    ...at,
    agents: [`${at.site}-1`],
    targets: at.targets.slice(1),
  }));
  const shop = group({ fence, sites });
  let current = config([shop, group({ id: "other" })]);
  const reports: AgentReport[] = [];
  const agents = {
    siteOf: () => "a",
    config: () => current,
    onReport: (one: AgentReport) => reports.push(one),
  };
  const { address } = await witness(t, 1, { agents });
  const told: unknown[] = [];
  const { transport } = agent(t, { w1: address }, { onPorts: (ports) => told.push(ports) });
  let seq = 0;
  const timer = setInterval(() => transport.send(report(++seq)), 20);
  t.after(() => clearInterval(timer));
  await until("several reports have arrived", () => reports.length > 3);
  const probe = { kind: "tcp", host: "10.0.0.100", port: 443 } as const;
  current = config([{ ...shop, promote: null, client: { probe, intervalMs: 1000, timeoutMs: 500 } }]);
  await until("the change is told", () => told.length > 1);
  const own = { port: 80, usesUdp: false };
  assert.deepEqual(told, [
    [{ group: "shop", ports: [own], hasPromote: true }],
    [{ group: "shop", ports: [{ port: 443, usesUdp: false, address: probe.host }, own], hasPromote: false }],
  ]);
});
