/** The failsafe's messages between agents, over real sockets: relayed by witnesses, and direct with and without TLS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { checkListen } from "../../../src/cli/check/agent.js";
import type { AgentConfig } from "../../../src/config/agent-file.js";
import { epoch, logIndex } from "../../../src/core/base/ids.js";
import type { FailsafeMessage } from "../../../src/core/model/agents/failsafe.js";
import { AGENT_MESSAGE_RATE } from "../../../src/io/limits/peers.js";
import { TlsPins } from "../../../src/io/tls/pins.js";
import { USAGE } from "../../../src/io/tls/verify.js";
import {
  type AgentTransport,
  type AgentTransportOptions,
  openAgentTransport,
} from "../../../src/protocol/transport/agent-transport.js";
import type { TransportOptions } from "../../../src/protocol/transport/transport.js";
import {
  AGENT_STREAM_PATH,
  DIRECT_STREAM_PATH,
  encodeAgentFrame,
} from "../../../src/protocol/transport/wire/agent-stream.js";
import { TestAuthority } from "../../support/certificates.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { clock } from "./clock.js";
import { member, NOWHERE, peersOf } from "./helpers.js";
import { MemoryLog } from "./memory-log.js";
import { openStream } from "./raw-stream.js";
import { relayTo } from "./relay.js";

const ca = await TestAuthority.create();
const [A, B] = [await ca.endpoint("agent/a"), await ca.endpoint("agent/b")];

interface Agent {
  readonly transport: AgentTransport;
  readonly got: { readonly message: FailsafeMessage; readonly isDirect: boolean }[];
  readonly log: MemoryLog;
  reconnections: number;
}

/** An agent at the site of its name, which promises whatever it is asked. `witness`: the port of w1; null: none. */
function agent(
  t: TestContext,
  name: string,
  witness: number | null,
  more: Partial<AgentTransportOptions> = {},
): Agent {
  const log = new MemoryLog();
  const transport = openAgentTransport({
    cluster: "test",
    agent: name,
    site: name,
    incarnation: 7,
    witnesses: witness === null ? [] : peersOf([[1, `127.0.0.1:${witness}`]]),
    onReply: () => {},
    onMessage: (message, isDirect) => {
      opened.got.push({ message, isDirect });
      if (message.kind === "ask") transport.sendMessage(promiseFor(message), null);
    },
    onReconnected: () => void opened.reconnections++,
    log,
    nowMs: clock.nowMs,
    ...more,
  });
  t.after(() => transport.close());
  const opened: Agent = { transport, got: [], log, reconnections: 0 };
  return opened;
}

/** Returns the port of w1. */
async function witness(t: TestContext, more: Partial<TransportOptions> = {}): Promise<number> {
  const agents = { siteOf: (name: string) => name, onReport: () => {} };
  const { transport } = await member(1, [[9, NOWHERE]], { agents, ...more });
  t.after(() => transport.close());
  return transport.ports[0] ?? 0;
}

function ask(seq: number, more: Partial<FailsafeMessage> = {}): FailsafeMessage {
  const asks = [{ group: "shop", panel: { epoch: epoch(3), index: logIndex(40) }, token: 99, ask: seq }];
  return { kind: "ask", from: "a", to: "b", incarnation: 7, seq, asks, ...more };
}

function promiseFor(message: FailsafeMessage): FailsafeMessage {
  return { ...message, kind: "promise", from: message.to, to: message.from };
}

/** Agent a asks b again and again, as a holder does. */
function keepAsking(t: TestContext, a: Agent, address: string | null): void {
  let seq = 0;
  const timer = setInterval(() => a.transport.sendMessage(ask(++seq), address), 30);
  t.after(() => clearInterval(timer));
}

async function isPromised({ got }: Agent): Promise<void> {
  const newest = got.at(-1)?.message.seq ?? 0;
  await until("a new promise", () => (got.at(-1)?.message.seq ?? 0) > newest + 1);
}

async function logs({ log }: Agent, words: RegExp): Promise<void> {
  await until(String(words), () => log.lines.some(({ message }) => words.test(message)));
}

/** Opens a stream as agent a, and writes these messages. */
function write(t: TestContext, port: number, to: "w1" | "b", messages: readonly FailsafeMessage[]) {
  const { stream, end } = openStream(t, port, {}, to === "b" ? DIRECT_STREAM_PATH : AGENT_STREAM_PATH);
  const hello = { protocol: 1, cluster: "test", agent: "a", site: "a", to, incarnation: 7, node: "20.0.0" };
  stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "hello", hello } }));
  for (const message of messages)
    stream.write(encodeAgentFrame({ sentMs: 1, body: { kind: "panel_message", message } }));
  return end;
}

/** Agent b, once it listens. */
async function listening(
  t: TestContext,
  witnessPort: number | null,
  more: Partial<AgentTransportOptions> = {},
) {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const b = agent(t, "b", witnessPort, { listen: address, ...more });
  await logs(b, /listening for other agents/);
  if (witnessPort !== null) await until("b is connected", () => b.reconnections > 0);
  return { b, port, address };
}

test("a witness without a leader relays a lease request and its promise, also one too large for a single write", async (t) => {
  const port = await witness(t);
  const { b } = await listening(t, port);
  const a = agent(t, "a", port);
  const many = Array.from({ length: 1000 }, (_, at) => ask(at).asks).flat();
  a.transport.sendMessage(ask(1, { asks: many }), null);
  await until("the promise", () => a.got.length > 0);
  assert.deepEqual(b.got[0], { message: ask(1, { asks: many }), isDirect: false });
  assert.deepEqual(a.got[0], { message: promiseFor(ask(1, { asks: many })), isDirect: false });
});

test("agents that the configuration no longer lists keep their relay", async (t) => {
  let isListed = true;
  const port = await witness(t, {
    agents: { siteOf: (name) => (isListed ? name : null), onReport: () => {} },
  });
  const a = agent(t, "a", port);
  agent(t, "b", port);
  keepAsking(t, a, null);
  await isPromised(a);
  isListed = false;
  await clock.sleep(300);
  await isPromised(a);
});

for (const [to, what, wrong] of [
  ["w1", "a message in another agent's name", ask(2, { from: "c" })],
  ["b", "a message in another agent's name", ask(2, { from: "c" })],
  ["b", "a promise, which only a dialled agent may give", ask(2, { kind: "promise" })],
] as const)
  test(`${to} ends a stream with ${what}`, async (t) => {
    const witnessPort = await witness(t);
    const { b, port } = await listening(t, witnessPort);
    const end = write(t, to === "b" ? port : witnessPort, to, [ask(1), wrong, ask(3)]);
    await until("the refusal", () => end.error !== null && b.got.length > 0);
    assert.match(end.error?.details ?? "", /^malformed: /);
    await clock.sleep(100);
    assert.deepEqual(new Set(b.got.map(({ message }) => message.seq)), new Set([1]));
  });

for (const to of ["w1", "b"] as const)
  test(`${to} drops a flood of lease requests beyond its rate`, async (t) => {
    // The clock stands still, so only the burst is allowed.
    const witnessPort = await witness(t, { nowMs: () => 0 });
    const { b, port } = await listening(t, witnessPort, { nowMs: () => 0 });
    const flood = Array.from({ length: 2 * AGENT_MESSAGE_RATE.burst }, (_, at) => ask(at + 1));
    const end = write(t, to === "b" ? port : witnessPort, to, flood);
    const newest = (): number => b.got.at(-1)?.message.seq ?? 0;
    await until("the burst", () => newest() >= AGENT_MESSAGE_RATE.burst);
    await clock.sleep(300);
    assert.deepEqual([newest(), end.error], [AGENT_MESSAGE_RATE.burst, null]);
  });

for (const [how, ofA, ofB] of [
  ["with TLS", { tls: A }, { tls: B }],
  ["without TLS", {}, {}],
] as const)
  test(`${how}, a lease request and its promise need no witness`, async (t) => {
    const { b, address } = await listening(t, null, ofB);
    const a = agent(t, "a", null, ofA);
    a.transport.sendMessage(ask(1), address);
    await until("the promise", () => a.got.length > 0);
    assert.deepEqual(b.got[0], { message: ask(1), isDirect: true });
    assert.deepEqual(a.got[0], { message: promiseFor(ask(1)), isDirect: true });
    assert.equal(a.reconnections, 1);
  });

test("a holder follows a member to its new address, and survives one that is no address", async (t) => {
  const [one, other] = [await listening(t, null), await listening(t, null)];
  const a = agent(t, "a", null);
  a.transport.sendMessage(ask(1), "nonsense");
  await logs(a, /"nonsense" of agent b has no port/);
  a.transport.sendMessage(ask(2), one.address);
  await until("the ask at the first address", () => one.b.got.length > 0);
  a.transport.sendMessage(ask(3), other.address);
  await until("the ask at the second", () => other.b.got.length > 0);
  assert.ok(one.b.got.every(({ message }) => message.seq === 2));
});

const foreign = await TestAuthority.create();
for (const [what, ofA, words] of [
  ["no TLS", {}, /tls_required: /],
  ["another agent's certificate", { tls: await ca.endpoint("agent/c") }, /that of agent\/c, not of agent\/a/],
  ["a witness's certificate", { tls: await ca.endpoint("witness/a") }, /that of witness\/a, not of agent\/a/],
  ["a foreign certificate", { tls: await ca.impostor(await foreign.issue("agent/a")) }, /not signed by/],
  ["another cluster's name", { tls: A, cluster: "other" }, /wrong_agent: /],
] as const)
  test(`a holder with ${what} is refused, and hears why`, async (t) => {
    const { b, address } = await listening(t, null, { tls: B });
    const a = agent(t, "a", null, ofA);
    keepAsking(t, a, address);
    await logs(a, words);
    assert.deepEqual([a.got, b.got], [[], []]);
  });

for (const name of ["agent/c", "witness/b"])
  test(`nothing is asked of ${name} at the address of agent b`, async (t) => {
    const { b, address } = await listening(t, null, { tls: await ca.endpoint(name) });
    const a = agent(t, "a", null, { tls: A });
    keepAsking(t, a, address);
    await logs(a, new RegExp(`wrong_certificate: .*that of ${name}`));
    assert.deepEqual([a.got, b.got], [[], []]);
  });

test("an agent's server certificate does not pass for a witness's", async (t) => {
  const port = await witness(t, { tls: await ca.endpoint("agent/w1") });
  const a = agent(t, "a", port, { tls: A });
  await logs(a, /that of agent\/w1, not of a witness/);
  assert.equal(a.reconnections, 0);
});

test("once a witness requires TLS, an agent that only prefers it closes its plain connections", async (t) => {
  const tls = await ca.endpoint("agent/b", { mode: "prefer" });
  const pins = await TlsPins.open(tls.directory, assert.fail);
  const { address } = await listening(t, null, { tls, pins, witnesses: peersOf([[1, NOWHERE]]) });
  const a = agent(t, "a", null);
  keepAsking(t, a, address);
  await isPromised(a);
  pins.set("w1", true);
  await logs(a, /agent b refuses this agent: tls_required: /);
});

test("a certificate of 0.2.0 gets a warning with the remedy, and promises still come through the witness", async (t) => {
  const port = await witness(t, { tls: await ca.endpoint("witness/w1") });
  const tls = await ca.impostor(await ca.issue("agent/b", undefined, { usages: [USAGE.client] }));
  const { b, address } = await listening(t, port, { tls });
  const a = agent(t, "a", port, { tls: A });
  keepAsking(t, a, address);
  await logs(b, /lacks the usage serverAuth.*pointsman tls renew/);
  await logs(a, /not issued for a TLS server/);
  await isPromised(a);
  assert.ok(a.got.every(({ isDirect }) => !isDirect));
});

test("a port that is taken gets a warning, and is bound once it is free", async (t) => {
  const port = await freePort();
  const other = createServer((socket) => socket.destroy());
  await once(other.listen(port, "127.0.0.1"), "listening");
  t.after(() => void other.close());
  const b = agent(t, "b", null, { listen: `127.0.0.1:${port}` });
  const a = agent(t, "a", null);
  keepAsking(t, a, `127.0.0.1:${port}`);
  await logs(b, /is in use by another process/);
  other.close();
  await isPromised(a);
});

test("`agent check` tells the running agent from another process on its port", async (t) => {
  const { address } = await listening(t, null, { tls: B });
  const problemOf = async (name: string, tls: typeof A): Promise<unknown> => {
    const config = { cluster: "test", agent: name, site: name, listen: address } as AgentConfig;
    return (await checkListen(config, tls, new MemoryLog()))[0]?.problem;
  };
  assert.equal(await problemOf("b", B), null);
  assert.match(String(await problemOf("a", A)), /is in use by another process/);
});

test("a member's successor takes over the port, and the holder is told to ask again", async (t) => {
  const { b, address } = await listening(t, null, { tls: B });
  const a = agent(t, "a", null, { tls: A });
  keepAsking(t, a, address);
  await isPromised(a);
  const successor = agent(t, "b", null, { tls: B, listen: address });
  await clock.sleep(200);
  const before = a.reconnections;
  b.transport.close();
  await until("an ask at the successor", () => successor.got.length > 0);
  await until("the notice", () => a.reconnections > before);
  assert.ok(successor.log.lines.every(({ level }) => level !== "warn"));
});

test("a cut too short to be logged still ends with a notice, and a working link gives none", async (t) => {
  const { port, cut } = await relayTo(t, await witness(t));
  const a = agent(t, "a", port);
  await until("the first notice", () => a.reconnections > 0);
  await clock.sleep(1000);
  assert.equal(a.reconnections, 1);
  cut(true);
  await clock.sleep(900);
  cut(false);
  await until("the second notice", () => a.reconnections === 2);
});
