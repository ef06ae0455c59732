/**
 * What a new process makes of the gates that an earlier one left in the kernel (docs/internals/protocol.md, F7).
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { HostHandover } from "../../../../src/agent/host/contract.js";
import type { GroupResources, HostConfig } from "../../../../src/config/host-config.js";
import type { OpenGate } from "../../../../src/core/agent/contract.js";
import { scratchDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const TABLE = "pointsman-acme-host-1";
/** Longer than any test. */
const LONG_MS = 600_000;

function at(group: string, ...addresses: string[]): GroupResources {
  const prefixOf = (address: string): number => (address.includes(":") ? 64 : 24);
  return groupResources({
    group,
    addresses: addresses.map((address) => ({ address, prefix: prefixOf(address), interface: "eth0" })),
  });
}

const WEB = at("web", "10.77.0.50", "10.77.0.51", "fd77::50");
const DB = at("db", "10.77.0.60");

interface Started {
  readonly host: HostProcess;
  readonly turn: number | null;
  readonly openGates: Readonly<Record<string, OpenGate>>;
}

function scene(t: TestContext) {
  const segment = Segment.create(2);
  t.after(() => segment.destroy());
  let running: HostProcess | null = null;
  const nft = (line: string): string => segment.run(1, "nft", ["--handle", line]);
  return {
    segment,
    nft,
    turn: (): number => Number(/0x[0-9a-f]+/.exec(nft(`list set inet ${TABLE} turn`))?.[0]),
    addresses: (): string => segment.run(1, "ip", ["addr", "show"]),
    /** Kills the process before, if there is one. */
    async start(groups: readonly GroupResources[], more: Partial<HostConfig> = {}): Promise<Started> {
      if (running?.process.kill("SIGKILL")) await once(running.process, "exit");
      const host = new HostProcess(segment, 1, { groups, ...more });
      running = host;
      return { host, ...((await host.call("start")) as Omit<Started, "host">) };
    },
    answers(address: string): boolean {
      segment.run(2, "ip", ["neigh", "flush", "dev", "eth0"]);
      return segment.run(2, "sh", ["-c", `ping -c 1 -W 1 ${address} >/dev/null; echo $?`]).trim() === "0";
    },
  };
}

/** Rules and their handles, without what changes by itself. */
function rulesOf(listing: string): string {
  return listing.replace(/expires \w+|0x[0-9a-f]{8} /g, "");
}

test("an open gate is adopted as it is, and a client sees no gap", { skip }, async (t) => {
  const { segment, start, nft, addresses } = scene(t);
  const first = await start([WEB, DB]);
  await first.host.serve({ slot: 1, forMs: LONG_MS });
  await first.host.call("arm", { slot: 0, forMs: LONG_MS });
  const before = rulesOf(nft("list ruleset"));
  const ping = segment.spawn(2, "ping", ["-n", "-i", "0.01", "10.77.0.50"]);
  let heard = "";
  ping.stdout?.on("data", (text) => {
    heard += text;
  });
  const answered = (): number[] => [...heard.matchAll(/icmp_seq=(\d+) ttl/g)].map(([, seq]) => Number(seq));
  await until("the client is answered", () => answered().length > 0);

  const { host, openGates } = await start([WEB, DB]);
  assert.deepEqual(Object.keys(openGates), ["web"]);
  assert.equal(openGates["web"]?.slot, 1, "the slot that is only armed is no door");
  assert.ok(openGates["web"].leftMs > LONG_MS / 2 && openGates["web"].leftMs < LONG_MS);
  assert.equal(rulesOf(nft("list ruleset")), before);
  await host.serve({ slot: 0, forMs: LONG_MS, fresh: false });
  const count = answered().length;
  await until("the client is still answered", () => answered().length > count + 5);
  assert.deepEqual(
    answered(),
    answered().map((_, index) => index + 1),
  );
  assert.deepEqual(host.problems, []);

  const third = await start([WEB, DB]);
  await third.host.call("close");
  await until("the adopted addresses are removed", () => !/10\.77\.0\.5|fd77::50/.test(addresses()));
});

test("the turn is taken before the slots are read, so a frozen tool cannot open another one", {
  skip,
}, async (t) => {
  const { segment, start, turn, nft } = scene(t);
  const first = await start([WEB]);
  await first.host.serve({ slot: 0, forMs: LONG_MS });
  await first.host.call("arm", { slot: 1, forMs: LONG_MS });
  const old = turn();
  const late = `delete element inet ${TABLE} turn { ${old} }; add element inet ${TABLE} turn { 7 }; flush chain inet ${TABLE} gate-web; add rule inet ${TABLE} gate-web meta protocol @lease-web-1 return; add rule inet ${TABLE} gate-web drop`;
  // An nft that lets the late change run at the worst moment: just before the listing is asked for.
  const tools = scratchDirectory(t, "tools");
  const real = segment.run(1, "sh", ["-c", "command -v nft"]).trim();
  const script = `while read -r line; do case $line in "list table inet"*) ${real} '${late}' 2>${tools}/said;; esac; echo "$line"; done | ${real} -i`;
  writeFileSync(join(tools, "nft"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  first.host.process.kill("SIGKILL");
  const second = new HostProcess(segment, 1, { groups: [WEB] }, tools);
  const found = (await second.call("start")) as Started;
  assert.match(readFileSync(join(tools, "said"), "utf8"), /No such file or directory/);
  assert.deepEqual([found.turn, found.openGates["web"]?.slot], [old, 0]);
  assert.match(nft(`list chain inet ${TABLE} gate-web`), /@lease-web-0/);
});

test("arming the adopted slot shuts it first: the old lease is never extended", { skip }, async (t) => {
  const { start, answers } = scene(t);
  await (await start([WEB])).host.serve({ slot: 1, forMs: LONG_MS });
  const { host } = await start([WEB]);
  assert.ok(answers("10.77.0.50"));
  await host.call("arm", { slot: 1, forMs: LONG_MS });
  assert.ok(!answers("10.77.0.50"));
});

test("an open gate lasts until its wall-clock condition, if that comes before its timer", {
  skip,
}, async (t) => {
  const { start, segment, nft } = scene(t);
  const endIn = (ms: number): void => {
    const time = new Date(Date.now() + ms).toISOString().slice(0, 19).replace("T", " ");
    const chain = `inet ${TABLE} gate-web`;
    const line = `flush chain ${chain}; add rule ${chain} meta protocol @lease-web-0 meta time < "${time}" return; add rule ${chain} drop`;
    segment.run(1, "env", ["TZ=UTC", "nft", line]);
  };
  await (await start([WEB])).host.serve({ forMs: LONG_MS });
  // What a sleep of the machine leaves behind.
  endIn(120_000);
  const leftMs = (await start([WEB])).openGates["web"]?.leftMs ?? 0;
  assert.ok(leftMs > 0 && leftMs <= 120_000, String(leftMs));
  endIn(-1000);
  assert.deepEqual((await start([WEB])).openGates, {});
  assert.doesNotMatch(nft("list ruleset"), /expires/);
});

test("only the next process finds the turn of a handover, and none after a flushed ruleset", {
  skip,
}, async (t) => {
  const { start, nft } = scene(t);
  const leave = async ({ host }: Started): Promise<number> =>
    ((await host.call("leave")) as HostHandover).turn;
  const turn = await leave(await start([WEB]));
  assert.equal((await start([WEB])).turn, turn, "a standby hands over too");
  const third = await start([WEB]);
  assert.notEqual(third.turn, turn);
  await leave(third);
  nft("flush ruleset");
  assert.equal((await start([WEB])).turn, null);
});

test("a changed or removed group is shut and loses its addresses, while the others keep serving", {
  skip,
}, async (t) => {
  const { start, answers, addresses, nft } = scene(t);
  const mail = at("mail", "10.77.0.70");
  const first = await start([WEB, DB, mail]);
  for (const group of ["web", "db", "mail"]) await first.host.serve({ group, forMs: LONG_MS });
  const before = (await start([WEB, DB, mail])).openGates["web"]?.leftMs ?? 0;

  const hooked = { ...WEB, watches: [] };
  const second = await start([hooked, at("db", "10.77.0.61"), at("new", "10.77.0.80")]);
  assert.deepEqual(Object.keys(second.openGates), ["web"]);
  assert.ok(answers("10.77.0.50") && answers("fd77::50"));
  assert.doesNotMatch(addresses(), /10\.77\.0\.[67]0/);
  assert.doesNotMatch(nft("list ruleset"), /mail|10\.77\.0\.60|@lease-db/);
  await second.host.serve({ group: "db", forMs: LONG_MS });
  assert.ok(answers("10.77.0.61"));

  const ports = { ports: [{ protocol: "tcp", from: 80, to: 80 }], allow: [], refuse: "reset" } as const;
  const third = await start([WEB, { ...at("db", "10.77.0.61"), ports }]);
  assert.deepEqual(Object.keys(third.openGates).sort(), ["db", "web"], "ports do not count");
  assert.ok(answers("10.77.0.61"));
  assert.ok((third.openGates["web"]?.leftMs ?? before) < before, "its timer was never set again");

  await start([]);
  assert.equal(nft("list ruleset"), "");
  assert.doesNotMatch(addresses(), /10\.77\.0\.5/);
});

test("a group's ports change, or all go, without shutting its gate", { skip }, async (t) => {
  const { start, nft } = scene(t);
  const fencing = (...numbers: number[]): GroupResources => {
    const ports = numbers.map((port) => ({ protocol: "tcp" as const, from: port, to: port }));
    return { ...at("web"), ports: { ports, allow: [], refuse: "reset" } };
  };
  await (await start([fencing(80, 8080)])).host.serve({ group: "web", forMs: LONG_MS });
  assert.deepEqual(Object.keys((await start([fencing(443, 8080)])).openGates), ["web"]);
  assert.match(nft(`list chain inet ${TABLE} arrive`), /tcp dport \{ 443, 8080 \}/);
  assert.match(nft(`list chain inet ${TABLE} cut-web`), /@lease-web-\d .*return/);
  assert.deepEqual(Object.keys((await start([at("web")])).openGates), ["web"]);
  assert.doesNotMatch(nft("list ruleset"), /dport|cut-web/);
});

test("a table without fingerprints opens no gate, and its addresses are removed", {
  skip,
}, async (t) => {
  const { start, nft, answers, addresses } = scene(t);
  const first = await start([WEB, DB]);
  for (const group of ["web", "db"]) await first.host.serve({ group, forMs: LONG_MS });
  nft(`flush chain inet ${TABLE} built; delete chain inet ${TABLE} built`);
  const { openGates } = await start([WEB, at("db", "10.77.0.61")]);
  assert.deepEqual(openGates, {});
  assert.ok(!answers("10.77.0.51"));
  assert.doesNotMatch(addresses(), /10\.77\.0\.60/);
  assert.match(nft("list ruleset"), /chain built/);
});

test("a table that was emptied between two processes is built again", { skip }, async (t) => {
  const { start, nft } = scene(t);
  await (await start([WEB])).host.serve({ forMs: LONG_MS });
  nft(`flush table inet ${TABLE}`);
  assert.deepEqual((await start([WEB])).openGates, {});
  assert.match(nft(`list chain inet ${TABLE} arrive`), /jump gate-web/);
});

test("a handover leaves the watchdog running while a gate is open, and disarms it otherwise", {
  skip,
}, async (t) => {
  const { start } = scene(t);
  const folder = scratchDirectory(t, "watchdog");
  const watchdog = join(folder, "device");
  writeFileSync(watchdog, "");
  const first = await start([WEB], { watchdog });
  await first.host.serve({ forMs: LONG_MS });
  assert.equal(((await first.host.call("leave")) as HostHandover).watchdog, watchdog);
  assert.match(readFileSync(watchdog, "utf8"), /^\.+$/);
  writeFileSync(watchdog, "");
  const { host } = await start([WEB], { watchdog });
  await until("the successor feeds it", () => readFileSync(watchdog, "utf8") !== "");
  await host.call("close");
  assert.equal(((await host.call("leave")) as HostHandover).watchdog, null);
  assert.match(readFileSync(watchdog, "utf8"), /V$/);

  writeFileSync(watchdog, "");
  const without = await start([WEB]);
  await without.host.call("inherit", { note: { turn: 1, watchdog, bird: [] } });
  await until(
    "a successor whose file has no watchdog disarms it",
    () => readFileSync(watchdog, "utf8") === "V",
  );
});

test("allowing a replaced witness's address keeps the gate open", { skip }, async (t) => {
  const { start, nft } = scene(t);
  const ports = { ports: [{ protocol: "tcp", from: 80, to: 80 }], refuse: "reset" } as const;
  await (await start([{ ...WEB, ports: { ...ports, allow: ["192.0.2.1"] } }])).host.serve({
    slot: 1,
    forMs: LONG_MS,
  });
  await start([{ ...WEB, ports: { ...ports, allow: ["192.0.2.2"] } }]);
  assert.match(nft(`list chain inet ${TABLE} cut-web`), /@lease-web-1/);
  assert.match(nft(`list set inet ${TABLE} lease-web-1`), /expires/);
  assert.deepEqual(nft(`list chain inet ${TABLE} ports-web`).match(/192\.0\.2\.\d/g), ["192.0.2.2"]);
});
