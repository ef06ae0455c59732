/**
 * The gate on a real segment: what a neighbour gets an answer to is all that counts.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { Slot } from "../../../../src/core/agent/contract.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const V4 = "10.77.0.50";
const V6 = "fd77::50";
const GUARDED = groupResources({
  addresses: [
    { address: V4, prefix: 32, interface: "eth0" },
    { address: V6, prefix: 128, interface: "eth0" },
  ],
});
/** Longer than any test: what ends earlier was ended. */
const LONG_MS = 600_000;

let segment: Segment;
before(() => {
  if (skip === false) segment = Segment.create(2);
});
after(() => segment?.destroy());

/** Whether host 2 gets an answer from an address, asking the neighbours anew. */
function answers(address: string): boolean {
  segment.run(2, "ip", ["neigh", "flush", "dev", "eth0"]);
  try {
    segment.run(2, "ping", ["-c", "1", "-W", "1", address]);
    return true;
  } catch {
    return false;
  }
}

function rules(): string {
  return segment.run(1, "nft", ["list", "ruleset"]);
}

/** Timers of slots that still run, in all families. */
function running(): number {
  return [...rules().matchAll(/ timeout /g)].length;
}

/** Whether some slot is open and its timer runs. */
function passes(): boolean {
  const text = rules();
  const openGates = [...text.matchAll(/meta protocol @(lease-web-\d) .*return/g)].map(([, set]) => set);
  return openGates.some((set) => new RegExp(`set ${set} \\{[^}]*elements`).test(text));
}

async function begin(t: { after(end: () => void): void }, agent = "eu"): Promise<HostProcess> {
  const host = new HostProcess(segment, 1, { agent, groups: [GUARDED] });
  t.after(() => host.process.kill("SIGKILL"));
  await host.call("start");
  // As the core does for a gate that it does not continue.
  await host.call("close");
  return host;
}

test("an agent that is killed serves until the armed time, and not after it, although its addresses are still there", {
  skip,
}, async (t) => {
  const host = await begin(t);
  await host.serve({ slot: 0, forMs: LONG_MS });
  assert.ok(answers(V4) && answers(V6), "an open gate");
  await host.serve({ slot: 1, forMs: 2000, fresh: false });
  await host.call("arm", { slot: 0, forMs: 1000 });
  host.process.kill("SIGKILL");
  // Kept on the host by hand, so that nothing but the gate is left to refuse.
  segment.run(1, "ip", ["addr", "replace", `${V4}/32`, "dev", "eth0"]);
  segment.run(1, "ip", ["addr", "replace", `${V6}/128`, "dev", "eth0", "nodad"]);
  t.after(() => segment.run(1, "ip", ["addr", "del", `${V4}/32`, "dev", "eth0"]));
  t.after(() => segment.run(1, "ip", ["addr", "del", `${V6}/128`, "dev", "eth0"]));
  await until("the timers run out with no process alive", () => running() === 0);
  assert.ok(!answers(V4) && !answers(V6), "a gate whose time has run out");
  const neighbours = segment.run(2, "ip", ["neigh", "show"]);
  assert.doesNotMatch(neighbours, /(10\.77\.0\.50|fd77::50) .*lladdr/, "nobody answers for the address");
  assert.ok(answers(segment.address(1)), "the host's own address");
});

test("an `open` that comes after the armed time opens nothing", { skip }, async (t) => {
  const host = await begin(t);
  await host.call("arm", { forMs: 50 });
  await until("the timer has run out", () => running() === 0);
  assert.equal(await host.call("open"), null);
  assert.match(rules(), /@lease-web-0 .*return/, "the door is open");
  assert.ok(!answers(V4) && !answers(V6));
});

test("a machine that sleeps through the end of its lease wakes up with a shut gate", { skip }, async (t) => {
  const host = await begin(t);
  const beforeMs = Date.now();
  await host.serve({ forMs: 90_000 });
  const afterMs = Date.now();
  // The kernel's timers stand still in sleep, its wall clock does not.
  const said = /meta time < "([^"]+)" return/.exec(
    segment.run(1, "env", ["TZ=UTC", "nft", "list", "ruleset"]),
  );
  const untilMs = Date.parse(`${said?.[1]?.replace(" ", "T")}Z`);
  assert.ok(untilMs >= beforeMs + 90_000 && untilMs <= afterMs + 91_000, `${said?.[0]}`);
});

test("a slot that is armed anew is shut until it is opened, and the other one goes on", {
  skip,
}, async (t) => {
  const host = await begin(t);
  await host.serve({ slot: 0, forMs: LONG_MS });
  await host.call("arm", { slot: 1, forMs: LONG_MS });
  assert.ok(passes() && answers(V4), "slot 0 is open");
  await host.call("arm", { slot: 0, forMs: LONG_MS });
  assert.ok(!answers(V4), "its door was shut before its time began anew");
  await host.call("open", { slot: 1, fresh: false });
  assert.ok(answers(V4));
});

test("a stopped tool does not hold up the gate: it is killed, and its change is made once", {
  skip,
}, async (t) => {
  const host = await begin(t);
  const stopped = segment.run(1, "pgrep", ["-x", "-P", String(host.process.pid), "nft"]).trim();
  process.kill(Number(stopped), "SIGSTOP");
  assert.equal(await host.call("arm", { forMs: LONG_MS }), null);
  assert.equal(await host.call("open"), null);
  assert.ok(answers(V4));
  assert.throws(() => process.kill(Number(stopped), 0), "the stopped tool is gone");
});

test("a host whose agent and tools freeze at any moment, and wake up when the lease is over, serves nobody", {
  skip,
}, async (t) => {
  const host = await begin(t);
  const pid = String(host.process.pid);
  const signalAll = (signal: string): string =>
    segment.run(1, "sh", ["-c", `kill -${signal} ${pid} $(pgrep -P ${pid}) 2>/dev/null; true`]);
  for (let round = 0; round < 4; round++) {
    const slot = (round % 2) as Slot;
    // Everything stops while the order is on its way, now the one and now the other, at once or a moment later.
    const isArmed = round < 2;
    if (isArmed) await host.call("arm", { slot, forMs: 300 });
    const order = host.call(isArmed ? "open" : "arm", { slot, forMs: 60_000, fresh: false });
    if (slot === 1) await new Promise((resolve) => setTimeout(resolve, 1));
    signalAll("STOP");
    if (isArmed) await until("the lease is over", () => running() === 0);
    signalAll("CONT");
    await order;
    assert.ok(!passes(), `round ${round}`);
    await host.call("close");
  }
});

test("a change that was sent before another one, and arrives after it, changes nothing", {
  skip,
}, async (t) => {
  const host = await begin(t, "late");
  const turn = /elements = \{ (0x[0-9a-f]+) \}/.exec(rules())?.[1];
  // As the long-lived nft sends it: what an earlier run may have left in a frozen one.
  const late = `delete element inet pointsman-acme-late turn { ${turn} }; add element inet pointsman-acme-late lease-web-0 { ip timeout 1h }`;
  assert.equal(await host.call("arm", { slot: 1, forMs: 1000 }), null);
  assert.throws(() => segment.run(1, "nft", ["-f", "-"], late), /No such file or directory/);
  assert.doesNotMatch(rules(), /timeout 1h/);
});

test("a table that somebody flushed is laid anew, as it was, and said so", { skip }, async (t) => {
  const host = await begin(t);
  await host.serve({ forMs: LONG_MS });
  segment.run(1, "nft", ["flush", "ruleset"]);
  await until("the table is back", () => rules().includes("chain gate-web"));
  assert.ok(passes() && answers(V4), "the lease goes on");
  await until("it is said", () => host.problems.some(({ code }) => code === "hands_gate_lost"));
  await host.serve({ slot: 1, forMs: LONG_MS, fresh: false });
  assert.ok(answers(V4), "and so does the next one");
});

test("nothing of ours is left on a host whose agent has stopped, nor what a killed one left behind a shut gate", {
  skip,
}, async (t) => {
  const first = await begin(t);
  await first.serve({ forMs: LONG_MS });
  await first.call("arm", { slot: 1, forMs: LONG_MS });
  first.process.kill("SIGKILL");
  segment.run(1, "nft", ["flush set inet pointsman-acme-eu lease-web-0"]);
  const second = await begin(t);
  assert.doesNotMatch(
    segment.run(1, "ip", ["addr", "show"]),
    /10\.77\.0\.50|fd77::50/,
    "an earlier run's addresses",
  );
  assert.equal(running(), 0, "an earlier run's lease");
  await second.serve({ forMs: LONG_MS });
  const stopped = second.call("stop");
  // A service manager ends every process of a service at once.
  segment.run(1, "sh", ["-c", `pkill -TERM -P ${second.process.pid}; true`]);
  await stopped;
  assert.doesNotMatch(segment.run(1, "ip", ["addr", "show"]), /10\.77\.0\.50|fd77::50/);
  assert.doesNotMatch(rules(), /pointsman-acme-eu/);
});

test("a new agent leaves a live address alone until its first lease, and never again after that", {
  skip,
}, async (t) => {
  segment.run(1, "nft", ["flush", "ruleset"]);
  segment.run(1, "ip", ["addr", "replace", `${V4}/32`, "dev", "eth0"]);
  t.after(() => segment.run(1, "ip", ["addr", "del", `${V4}/32`, "dev", "eth0"]));
  const start = async (): Promise<HostProcess> => {
    const host = new HostProcess(segment, 1, { agent: "new", groups: [GUARDED] });
    t.after(() => host.process.kill("SIGKILL"));
    await host.call("start", { fresh: true });
    return host;
  };
  await (await start()).call("stop");
  assert.ok(answers(V4), "after a stop");
  const host = await start();
  segment.run(1, "nft", ["flush", "ruleset"]);
  await until("the tables are back", () => rules().includes("gate-web"));
  assert.ok(answers(V4), "after a reload of the firewall");
  await host.call("close");
  assert.ok(!answers(V4), "shut for lack of a leader");
  await host.call("bypass");
  await host.call("arm", { forMs: 500 });
  assert.ok(answers(V4), "while it asks for a lease");
  await host.call("open");
  host.process.kill("SIGKILL");
  await until("the lease has run out", () => running() === 0);
  await start();
  assert.ok(!answers(V4), "a gate that is in effect stays so, whatever the disk says");
});
