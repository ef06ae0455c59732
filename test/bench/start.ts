/**
 * `npm run bench -- start`: how long `pointsman status` and an agent take to start, beside the latest release. Each
 * build has a cluster as `pointsman init` sets it up, with TLS and the supplied units; the two take turns. Needs root,
 * `ip`, `nft`, `ping`, `arping`, perl, overlayfs and the git history.
 *
 *   --rounds N     of each measurement (default 15)
 *   --against DIR  a built checkout that takes the place of the release
 *
 * `status` is timed from its start to its exit. The primary's agent is killed and started, and timed until the kernel
 * reports that its gate is open under a new lease: once as after a crash, and once after its file was edited, when the
 * file must be checked again. The last line is one JSON object.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { readOptions } from "../../sim/command-line.js";
import { columns } from "../../src/text/table.js";
import { type Deployment, withDeployment } from "../e2e/harness/tickets/deployment.js";
import { GROUP } from "../e2e/harness/tickets/scene.js";
import { median } from "../support/median.js";
import { netnsAvailable } from "../support/netns.js";
import { THIS } from "../upgrade/packages.js";
import { installReleased, LATEST } from "../upgrade/released.js";
import { checkout, count, refuse, say } from "./options.js";

/** Node.js compiles hot code in the background of new processes, which would compete for the CPU. Unit: ms. */
const SETTLE_MS = { cluster: 120_000, agent: 5000 };

/** Prints a line whenever a rule opens the gate. `nft monitor` loses track when an agent restarts. */
const MONITOR = `
  $| = 1;
  my ($AF_NETLINK, $SOCK_RAW, $NETFILTER, $NFTABLES_GROUP, $NEW_RULE) = (16, 3, 12, 1 << 6, 0x0a06);
  socket(my $events, $AF_NETLINK, $SOCK_RAW, $NETFILTER) or die $!;
  bind($events, pack("S x2 L L", $AF_NETLINK, 0, $NFTABLES_GROUP)) or die $!;
  while (sysread($events, my $rest, 65536)) {
    while (length $rest) {
      my ($length, $type) = unpack("L S", $rest);
      my $message = substr($rest, 0, ($length + 3) & ~3, "");
      if ($type == $NEW_RULE && $message =~ /lease-${GROUP}-/) { print "opened\\n"; last; }
    }
  }
  die $!;`;

const values = readOptions(import.meta.url, {
  rounds: { type: "string", default: "15" },
  against: { type: "string" },
});
const rounds = count("rounds", values.rounds);
const obstacle = netnsAvailable();
if (obstacle !== null) refuse(`cannot measure here: ${obstacle}`);
const otherRoot = values.against === undefined ? installReleased(LATEST).root : checkout(values.against);

async function status(on: Deployment): Promise<number> {
  const fromMs = performance.now();
  const { exit, stderr } = await on.command("c", ["status"]);
  assert.equal(exit, 0, stderr);
  return performance.now() - fromMs;
}

async function agent(on: Deployment): Promise<number> {
  const monitor = on.host("a").spawn(["perl", "-e", MONITOR], { stdio: ["ignore", "pipe", "inherit"] });
  try {
    const lines = createInterface({ input: monitor.stdout ?? assert.fail() });
    const renewal = (): Promise<unknown> => once(lines, "line", { signal: AbortSignal.timeout(10_000) });
    // Soon after a renewal, so that the lease outlasts even a slow start.
    await renewal();
    await sleep(100);
    await on.agent("a").powerOff();
    const fromMs = performance.now();
    await Promise.all([renewal(), on.agent("a").start()]);
    const tookMs = performance.now() - fromMs;
    await sleep(SETTLE_MS.agent);
    return tookMs;
  } finally {
    monitor.kill();
  }
}

const MEASUREMENTS: Readonly<Record<string, (on: Deployment) => Promise<number>>> = {
  status,
  agent,
  agentAfterEdit(on) {
    appendFileSync(on.host("a").outside("/etc/pointsman/agent.yaml"), "# edited\n");
    return agent(on);
  },
};

async function measure(ours: Deployment, theirs: Deployment): Promise<void> {
  for (const on of [ours, theirs]) {
    await on.ready();
    await on.lead("c");
    on.pace(1000);
  }
  await sleep(SETTLE_MS.cluster);
  const results = [];
  for (const [name, time] of Object.entries(MEASUREMENTS)) {
    const [oursMs, otherMs]: [number[], number[]] = [[], []];
    for (let round = 1; round <= rounds; round++) {
      for (const on of round % 2 === 1 ? [ours, theirs] : [theirs, ours])
        (on === ours ? oursMs : otherMs).push(Math.round(await time(on)));
      say(`${name}, round ${round}: ${oursMs.at(-1)} ms, the other build ${otherMs.at(-1)} ms`);
    }
    results.push({ name, ratio: Number((median(oursMs) / median(otherMs)).toFixed(2)), oursMs, otherMs });
  }
  const rows = results.map(({ name, ratio, oursMs, otherMs }) =>
    [name, median(oursMs), median(otherMs), ratio].map(String),
  );
  console.log(columns([["median, ms", "this", "other", "ratio"], ...rows]).join("\n"));
  console.log(JSON.stringify({ against: values.against ?? LATEST.version, results }));
}

await withDeployment({ root: THIS }, (ours) =>
  withDeployment({ root: otherRoot }, (theirs) => measure(ours, theirs)),
);
