/**
 * Programs of the host that never end, never stop talking, or say nonsense: each is named, and nothing is built on it.
 */

import assert from "node:assert/strict";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Addresses } from "../../../src/agent/host/addresses/addresses.js";
import { BirdRoute } from "../../../src/agent/host/bgp/bird.js";
import { HostError } from "../../../src/agent/host/host-error.js";
import { launch } from "../../../src/agent/host/launcher.js";
import { installShutGate } from "../../../src/agent/host/nftables/boot-fence.js";
import { Gate } from "../../../src/agent/host/nftables/gate.js";
import { NftShell } from "../../../src/agent/host/nftables/nft-shell.js";
import {
  HOST_MESSAGE_MAX,
  OUTPUT_BURST,
  TOOL_MS_MAX,
  TOOL_OUTPUT_BYTES_MAX,
} from "../../../src/io/limits/host.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";

/** Runs timeouts at a tenth of their speed, and not at all while this process stalls. */
function slowClock(t: TestContext): void {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const timer = setInterval(() => t.mock.timers.tick(OUTPUT_BURST.pauseMs), 10 * OUTPUT_BURST.pauseMs);
  t.after(() => clearInterval(timer));
}

/** Until the test ends that shell script is found under that name. Gives the folder, which it knows as $HERE. */
function stand(t: TestContext, tool: string, script: string): string {
  const folder = temporaryDirectory("tools");
  writeFileSync(join(folder, tool), `#!/bin/sh\nHERE=${folder}\n${script}\n`);
  chmodSync(join(folder, tool), 0o755);
  const before = process.env["PATH"];
  process.env["PATH"] = `${folder}:${before}`;
  t.after(() => {
    process.env["PATH"] = before;
    removeDirectory(folder);
  });
  return folder;
}

async function failure(work: Promise<unknown>): Promise<HostError> {
  const error: unknown = await work.then(
    () => null,
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof HostError, String(error));
  return error;
}

const ADDRESSES = [{ address: "192.0.2.10", prefix: 24, interface: "eth0" }];
/** What `ip` does when it is asked what is there; and it notes what it is told to do. */
const ip = (answer: string): string =>
  `read -r line; case "$line" in *show*) ${answer};; *) echo "$line" >> "$HERE/told";; esac`;

const answers: readonly (readonly [string, string, RegExp])[] = [
  ["never ends", "exec sleep 60", /^ip gave no answer within 3000 ms: to see why, run `ip -force -json/],
  ["never stops talking", `exec yes '[{"ifname":"eth0"}]'`, /^the output of ip is too long/],
  ["says too much", `head -c ${2 * TOOL_OUTPUT_BYTES_MAX} /dev/zero`, /^the output of ip is too long/],
  ["is killed", "kill $$", /^ip ended: no output/],
  ["breaks off", `echo '[{"ifname"'`, /^ip printed unreadable output/],
  ["says what it never said", `echo '[{"addr_info":5}]'`, /^ip printed unreadable output/],
  ["floods with lists", "yes '[]' | head -n 1000", /^ip printed 1000 lists, but was asked for 1:/],
  ["has lists of nothing", "echo '[null]'", /^ip printed unreadable output/],
];
for (const [what, answer, expected] of answers) {
  test(`an ip that ${what} is named, and no address is taken off on its word`, async (t) => {
    slowClock(t);
    const folder = stand(t, "ip", ip(`: > "$HERE/started"; ${answer}`));
    const failing = failure(new Addresses(ADDRESSES).start());
    if (what === "never ends") {
      await until("ip runs", () => existsSync(join(folder, "started")));
      t.mock.timers.tick(TOOL_MS_MAX);
    }
    const error = await failing;
    assert.equal(error.code, "hands_tool_failed");
    assert.match(error.message, expected);
    assert.equal(existsSync(join(folder, "told")), false, "a person's address may be gone");
  });
}

test("with an ip that answers, what an earlier run left is taken off", async (t) => {
  slowClock(t);
  const folder = stand(
    t,
    "ip",
    ip(`echo '[{"ifname":"eth0","addr_info":[{"local":"192.0.2.10","prefixlen":32,"valid_life_time":3}]}]'`),
  );
  await new Addresses(ADDRESSES).start();
  assert.match(readFileSync(join(folder, "told"), "utf8"), /addr del 192\.0\.2\.10\/32 dev eth0/);
});

test("an interface name that ip would misread never reaches it", async (t) => {
  const folder = stand(t, "ip", `: > "$HERE/started"`);
  for (const name of ["eth0#1", '"eth0"', "eth0\\", "eth0\naddr"]) {
    const error = await failure(
      new Addresses([{ address: "192.0.2.10", prefix: 24, interface: name }]).start(),
    );
    assert.match(error.message, /^ip would misread/);
  }
  assert.equal(existsSync(join(folder, "started")), false);
});

test("programs that share a shell get their arguments as written, and each has its own result", async (t) => {
  slowClock(t);
  stand(t, "ping", `printf %s "$2"; exit "$1"`);
  const odd = "a'; echo $HOME `echo b` \\n *\n#";
  const [first, second, missing] = await Promise.all([
    launch(["ping", "0", odd]),
    launch(["ping", "2", ""]),
    failure(launch(["ping", "127", "/bin/sh: 12: exec: ping: not found"])),
  ]);
  assert.deepEqual(
    [first, second],
    [
      { exitCode: 0, output: odd },
      { exitCode: 2, output: "" },
    ],
  );
  assert.match(missing.message, /^ping could not be started \(ping: not found\): install/);
});

test("an nft that never stops talking is ended, and the next one is asked", async (t) => {
  slowClock(t);
  stand(
    t,
    "nft",
    `if [ -e "$HERE/ran" ]; then
      read question; echo "heard $question"; echo 'meta expression, datatype mark (packet mark)'; exec sleep 60
    fi
    touch "$HERE/ran"; exec yes 'set turn'`,
  );
  const shell = new NftShell();
  t.after(() => shell.close());
  await assert.rejects(shell.ask("list ruleset"), /the output of nft is too long/);
  assert.equal(await shell.ask("again"), "heard again\n");
});

const HOST = { cluster: "acme", agent: "a", groups: [], onLost: () => {} };
/** It passes the probes, and hangs at the first word about a gate. */
const HANGING_NFT = `while read -r line; do
  case "$line" in
    *"set turn"*) exec sleep 600;;
    describe*) echo 'meta expression, datatype mark (packet mark)';;
  esac
done`;

for (const [name, work] of Object.entries<() => Promise<unknown>>({
  fence: () => installShutGate(HOST),
  start: () => new Gate(HOST).start(),
  reload: () => new Gate(HOST).rehearse(),
}))
  test(`an nft that hangs ends a ${name} as a slow tool, and not as a bug`, async (t) => {
    stand(t, "nft", HANGING_NFT);
    t.mock.timers.enable({ apis: ["setTimeout"] });
    const timer = setInterval(() => t.mock.timers.tick(1000), 20);
    t.after(() => clearInterval(timer));
    const { code, message } = await failure(work());
    assert.equal(code, "hands_no_nft");
    assert.match(message, /^nft gave no answer within 30000 ms: is this host overloaded/);
  });

test("an nft that crashes is named, with the usual cause and its remedy", async (t) => {
  stand(t, "nft", `ulimit -c 0\n${HANGING_NFT.replace("exec sleep 600", () => "kill -SEGV $$")}`);
  for (const work of [
    () => installShutGate(HOST),
    () => new Gate(HOST).start(),
    () => new Gate(HOST).rehearse(),
  ]) {
    const { code, message } = await failure(work());
    assert.equal(code, "hands_no_nft");
    assert.match(message, /^nft crashed with SIGSEGV, .*newer nft.*NODE_IMAGE/);
  }
});

test("a BIRD that never stops talking is reported, with its socket, in a message of bounded length", async (t) => {
  slowClock(t);
  const folder = temporaryDirectory("bird");
  const path = join(folder, "bird.ctl");
  let text = "0001 BIRD ready.\n";
  const server = createServer((socket) => {
    const talk = (): void => void (socket.destroyed || socket.write(text, () => setImmediate(talk)));
    socket.on("error", () => {});
    talk();
  });
  t.after(() => {
    server.close();
    removeDirectory(folder);
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  text = "x".repeat(10_000);
  const endless = await failure(new BirdRoute(path, "vip").announce());
  assert.match(endless.message, /bird\.ctl did not enable the protocol vip: its answer is too long/);
  text = `0001 BIRD ready.\n9001 ${"no ".repeat(10_000)}\n`;
  const refused = await failure(new BirdRoute(path, "vip").announce());
  assert.match(refused.message, /enable the protocol vip: no no/);
  assert.equal(refused.message.length, HOST_MESSAGE_MAX);
});
