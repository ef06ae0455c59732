/** What the tools of an agent's host print, and what its routing daemons and their users say. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, isIP } from "node:net";
import { fileURLToPath } from "node:url";
import fc from "fast-check";
import { loadHandover } from "../../src/agent/handover-file.js";
import { Addresses } from "../../src/agent/host/addresses/addresses.js";
import { BirdRoute } from "../../src/agent/host/bgp/bird.js";
import { HostError } from "../../src/agent/host/host-error.js";
import { gateFeatures } from "../../src/agent/host/nftables/gate-features.js";
import { readListing } from "../../src/agent/host/nftables/gate-listing.js";
import { NftShell } from "../../src/agent/host/nftables/nft-shell.js";
import { hostMs } from "../../src/agent/host/route.js";
import { isHandoverState } from "../../src/core/agent/handover-state.js";
import { LEASE_DEFAULTS } from "../../src/core/model/agents/lease.js";
import {
  BIRD_ANSWER_MAX,
  HANDOVER_BYTES_MAX,
  NFT_ANSWER_MAX,
  TOOL_OUTPUT_BYTES_MAX,
} from "../../src/io/limits/host.js";
import { anyText, damagedJson, nested, run } from "./damage.js";
import { reader, thrown } from "./reader.js";

/** An agent renews leases in this thread: a quarter of the shortest one of a profile. Unit: ms. */
const AGENT_MS = 250;

const LISTING = `table inet t {
\tset lease-web-1 {
\t\telements = { ip timeout 2s900ms expires 2s896ms }
\t}
\tchain gate-web {
\t\tmeta protocol @lease-web-1 meta time < "2026-12-31 01:15:56" return
\t\tdrop
\t}
\tchain arrive {
\t\tiifname "eth0" ip daddr { 10.0.0.5, 10.0.0.6 } jump gate-web
\t}
}
`;
const OWNER = { cluster: "c", agent: "a", site: "a", dataDir: "." };

function savedNote(): string {
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  const note = { heardIndex: 3, terms: LEASE_DEFAULTS.wan, groups: [] };
  return JSON.stringify({ ...OWNER, format: 1, boot, host: { turn: 7, watchdog: null, bird: [] }, note });
}

const isHandsError = thrown(HostError);
/** From now on that program prints what stands in the file `answer`, and no other program is found. */
function pretend(tool: "ip" | "nft", script: string): void {
  if (process.env["PATH"] === process.cwd()) return;
  writeFileSync(tool, `#!/bin/sh\n${script}\n`);
  chmodSync(tool, 0o755);
  process.env["PATH"] = process.cwd();
}

const nftAnswer = anyText(
  fc.constantFrom(
    "",
    "Error: Could not process rule: Operation not permitted\nadd table inet x\n^^^^^^^^^^^^^^^^^\n",
    "table inet pointsman-c-a {\n\tset turn {\n\t\ttype mark\n\t\telements = { 0x00000007 }\n\t}\n}\n",
  ),
  [
    "Error: ",
    "not supported",
    "elements = { ",
    "0x",
    "}",
    "\n",
    "meta expression, datatype mark (packet mark)\n",
  ],
);

const shell = new NftShell();

/** What `nft` prints between two of our questions. */
function askNft(answer: string): Promise<string> {
  // It reads the question and the one that marks the end, and answers both.
  const marker = "meta expression, datatype mark (packet mark) (basetype integer), 32 bits";
  pretend("nft", `while read -r question && read -r end; do /bin/cat answer; echo; echo '${marker}'; done`);
  writeFileSync("answer", answer);
  return shell.ask("list tables");
}

const virtual = [
  { address: "192.0.2.10", prefix: 24, interface: "eth0" },
  { address: "2001:db8::10", prefix: 64, interface: "eth0" },
];
const shown = [
  { ifname: "eth0", addr_info: [{ local: "192.0.2.10", prefixlen: 24, valid_life_time: 2 ** 32 - 1 }] },
  { ifname: "eth0", addr_info: [{ local: "2001:db8:0::10", valid_life_time: 12 }] },
];
const ipAnswer = fc
  .tuple(
    damagedJson(fc.constant(shown)),
    fc.constantFrom("", 'Device "eth9" does not exist.\n', "[]\n", "[{}]\n"),
  )
  .map(([json, more]) => `${more}${json}\n`);

let birdSays = "";
let bird: Promise<void> | null = null;

async function tellBird(answer: string): Promise<void> {
  bird ??= new Promise((resolve) => {
    const server = createServer((socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.end(birdSays));
    });
    server.listen("bird.ctl", resolve);
  });
  await bird;
  birdSays = answer;
  await new BirdRoute("bird.ctl", "vip").withdraw();
}

const HELPER = fileURLToPath(new URL("../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const PREFIX = "192.0.2.0/24";
const order = (prefix: string, untilMs: number | null) =>
  JSON.stringify({ prefix, nextHop: "self", epoch: 4, untilMs });
let helper: { readonly process: ChildProcess; told: string } | null = null;

/** Waits until that is so; fails with `what` after a while. */
async function until(what: string, isSo: () => boolean): Promise<void> {
  for (const endAt = performance.now() + 10_000; !isSo();) {
    assert.ok(performance.now() < endAt, what);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

async function startHelper(): Promise<NonNullable<typeof helper>> {
  const started = spawn(process.execPath, [HELPER, "exabgp.sock"], { stdio: ["pipe", "pipe", "ignore"] });
  const made = { process: started, told: "" };
  started.stdout.on("data", (text: Buffer) => {
    made.told += text;
  });
  let isThere = false;
  while (!isThere && started.exitCode === null) {
    isThere = await new Promise<boolean>((resolve) => {
      const socket = connect("exabgp.sock", () => resolve(true)).on("error", () => resolve(false));
      socket.on("close", () => socket.destroy());
    });
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  return made;
}

/** An agent has a route announced, says this, and is gone: the route must end with its lease, whatever it said. */
async function speakToHelper(last: string): Promise<void> {
  if (helper === null || helper.process.exitCode !== null) helper = await startHelper();
  const current = helper;
  current.told = "";
  const agent = connect("exabgp.sock");
  agent.on("error", () => {});
  agent.write(`${order(PREFIX, hostMs() + 60_000)}\n`);
  const isOver = (): boolean => current.process.exitCode !== null;
  await until("it does not announce", () => isOver() || current.told.includes(`announce route ${PREFIX}`));
  await new Promise((resolve) => {
    agent.write(`${order(PREFIX, hostMs() + 50)}\n`);
    let answers = "";
    agent.on("close", resolve).on("data", (text) => {
      answers += text;
      if (answers === "ok\nok\n") resolve(null);
    });
  });
  agent.end(last);
  agent.resume();
  await until("the route stays", () => isOver() || current.told.includes(`withdraw route ${PREFIX}`));
  assert.equal(current.process.exitCode, null, "the helper ended");
}

export const readers = [
  reader({
    name: "what nft says of the gate",
    inputs: nftAnswer,
    call: (answer) => gateFeatures({ ask: async () => answer } as unknown as NftShell),
    refuses: isHandsError,
    worst: {
      "one line": (size) => run("a", size),
      blanks: (size) => run(" ", size),
      lines: (size) => run("\n", size),
    },
    limit: NFT_ANSWER_MAX,
  }),
  reader({
    name: "what nft prints",
    inputs: nftAnswer.filter((text) => !text.includes("datatype mark")),
    call: askNft,
    refuses: (error) => error instanceof Error && error.name === "ProcessLost",
    holds: (heard, answer) => assert.equal(heard, `${Buffer.from(answer).toString()}\n`),
    worst: { lines: (size) => run("a\n", size), "one line": (size) => run("a", size) },
    limit: NFT_ANSWER_MAX,
    weight: 50,
  }),
  reader({
    name: "the gate that an earlier process left",
    inputs: anyText(fc.constant(LISTING), ["\n", "\t", "}", "{ ", "1h", "ms", "9999", "gate-", '"', ", "]),
    call: (text) => readListing(text),
    holds: ({ groups }) => {
      for (const { opening, addresses } of groups.values()) {
        assert.ok(opening === null || (opening.timerMs >= 0 && !Number.isNaN(opening.untilWallMs)));
        assert.ok(addresses.every(({ address }) => isIP(address) !== 0));
      }
    },
    worst: {
      chains: (size) => run("\tchain gate-a {\n", size),
      digits: (size) => LISTING.replace("2s896ms", run("1", size)),
    },
    limit: NFT_ANSWER_MAX,
    // It is read once, before the first renewal.
    withinMs: 2000,
  }),
  reader({
    name: "the note of an earlier process",
    inputs: anyText(fc.constant(null).map(savedNote), ["null", "{}", "[]", '"', "1e999", "-1"]),
    call: (text) => {
      writeFileSync("handover.json", text);
      return loadHandover(OWNER, 7);
    },
    holds: (saved) => assert.ok(saved === null || (saved.host.turn === 7 && isHandoverState(saved.note))),
    worst: { "lists in each other": (size) => nested(size) },
    limit: HANDOVER_BYTES_MAX,
    withinMs: 2000,
    weight: 10,
  }),
  reader({
    name: "what ip prints",
    inputs: ipAnswer,
    call: async (answer) => {
      pretend("ip", "exec /bin/cat answer");
      writeFileSync("answer", answer);
      return new Addresses(virtual).isClear();
    },
    worst: { "lists in each other": (size) => nested(size), "small lists": (size) => run("[]\n", size) },
    limit: TOOL_OUTPUT_BYTES_MAX,
    withinMs: AGENT_MS,
    weight: 200,
  }),
  reader({
    name: "what BIRD says",
    inputs: anyText(
      fc.constantFrom(
        "0001 BIRD 2.17 ready.\n0010-vip: already disabled\n0000 \n",
        "0001 ready\n8003 No protocols match\n",
      ),
      ["0000 \n", "9001 ", "0010-", "\n"],
    ),
    call: tellBird,
    refuses: isHandsError,
    worst: { "small lines": (size) => run("0000-\n", size), digits: (size) => run("0", size) },
    limit: BIRD_ANSWER_MAX,
    weight: 25,
  }),
  reader({
    name: "orders to the helper of ExaBGP",
    inputs: anyText(
      fc.constantFrom(
        `${order("198.51.100.0/24", 1)}\n`,
        `${order("198.51.100.0/24", null)}\n${order("::/0", 1e12)}\n`,
      ),
      ["null", "{}", "[]", "\n", "0", '"', "192.0.2.0/24", "1e999"],
    ),
    call: speakToHelper,
    withinMs: 1000,
    weight: 200,
  }),
];
