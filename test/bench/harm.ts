/**
 * `npm run bench -- harm`: what ordinary events cost the clients of a healthy service, and how long real faults take to
 * fail over, beside the latest release. Real processes in network namespaces, 15 ms apart, with the files and
 * certificates that `pointsman init` writes, started as the supplied units say. A client connects every 20 ms. Needs
 * root, `ip`, `nft`, `ping`, `arping`, perl, /dev/net/tun, overlayfs, a loop device and the git history.
 *
 *   --events NAMES  with commas, or `harm` or `failovers` for all of a kind; a wrong name lists them (default: all)
 *   --plays N       of each event (default 3)
 *   --failovers N   of each fault, on each build (default 9)
 *   --outage N      seconds without any witness in the long outage, which is played once (default 300)
 *   --profile NAME  wan or fast. Default: wan, and then the reloads and the upgrade with fast
 *   --root DIR      measure another built checkout
 *   --against DIR   compare the failovers with this built checkout, or a release such as 0.5.0
 *
 * The last line is one JSON object. Exit code 1: two hosts served at once. POINTSMAN_E2E_KEEP names a folder for the
 * logs. The tests in test/e2e/ordeals play the same events, and judge them.
 */
import { readOptions } from "../../sim/command-line.js";
import { Dice } from "../../sim/dice.js";
import { Deployment, type DeploymentOptions } from "../e2e/harness/tickets/deployment.js";
import { mountFrozenDisk } from "../support/frozen-disk.js";
import { upperMedian } from "../support/median.js";
import { netnsAvailable } from "../support/netns.js";
import { THIS } from "../upgrade/packages.js";
import { installReleased, LATEST } from "../upgrade/released.js";
import { copyOfBuild, EVENTS, type HarmEvent, type Props } from "./harm-events.js";
import { FAULTS, type Failover, type Fault, failOverInTurns } from "./harm-failovers.js";
import { type Play, playOnce } from "./harm-play.js";
import { checkout, count, refuse, say } from "./options.js";

const DELAY_MS = 15;
const LEASE_MS = { wan: 3000, fast: 1000 } as const;
type Profile = keyof typeof LEASE_MS;

const values = readOptions(import.meta.url, {
  events: { type: "string", default: "harm,failovers" },
  plays: { type: "string", default: "3" },
  failovers: { type: "string", default: "9" },
  outage: { type: "string", default: "300" },
  profile: { type: "string" },
  root: { type: "string", default: THIS },
  against: { type: "string" },
});

const kinds = new Map(Object.entries({ harm: Object.keys(EVENTS), failovers: Object.keys(FAULTS) }));
const known = [...kinds.values()].flat();
const names = values.events.split(",").flatMap((name) => kinds.get(name) ?? name);
for (const name of names)
  if (!known.includes(name))
    refuse(`--events does not know "${name}"; choose from:\n  ${known.join("\n  ")}`);
const { profile: chosen = "wan" } = values;
if (chosen !== "wan" && chosen !== "fast") refuse(`--profile takes wan or fast, not "${chosen}"`);
const [plays, failovers, outageMs] = [
  count("plays", values.plays),
  count("failovers", values.failovers),
  count("outage", values.outage) * 1000,
];
const root = checkout(values.root);
const against = values.against === undefined ? null : checkout(values.against);
const obstacle = netnsAvailable();
if (obstacle !== null) refuse(`cannot measure here: ${obstacle}`);

/** The plays in which two hosts served at once. */
const broken: string[] = [];

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0);
}

/** Spreads the plays over the intervals of probes and renewals. Unit: ms. */
function pauseMs(play: number): number {
  return (play * 618) % 1000;
}

function optionsOf(from: string, profile: Profile): DeploymentOptions {
  const edit: DeploymentOptions["edit"] = (document) => {
    document.timings = { profile };
  };
  return { root: from, delayMs: DELAY_MS, edit: profile === "wan" ? undefined : edit };
}

/** All plays share one cluster, until one of them moves the group. */
async function measureHarm(profile: Profile, events: [string, HarmEvent][], props: Props): Promise<object> {
  const result: Record<string, object> = {};
  let on: Deployment | null = null;
  try {
    for (const [name, event] of events) {
      const all: Play[] = [];
      for (let play = 1; play <= (event.isPlayedOnce ? 1 : plays); play++) {
        on ??= await Deployment.create({ ...optionsOf(root, profile), diskOfC: props.disk?.path });
        const one = await playOnce(on, event, props, LEASE_MS[profile], pauseMs(play));
        all.push(one);
        say(`${profile}, ${name}, play ${play}: ${JSON.stringify({ ...one, span: undefined })}`);
        if (one.failovers === 0) continue;
        await on.destroy();
        on = null;
      }
      const costsMs = all.map(({ costMs }) => costMs);
      const summary = {
        medianMs: upperMedian(costsMs),
        costsMs,
        failovers: sum(all.map((one) => one.failovers)),
        overlapMs: sum(all.map((one) => one.overlapMs)),
      };
      result[name] = summary;
      if (summary.overlapMs > 0) broken.push(`${profile}, ${name}: two hosts served at once`);
    }
    return result;
  } catch (error) {
    console.error(on?.tails());
    throw error;
  } finally {
    await on?.destroy();
  }
}

async function measureFailovers(profile: Profile, name: string, fault: Fault): Promise<object> {
  const here = optionsOf(root, profile);
  const there = optionsOf(against ?? installReleased(LATEST).root, profile);
  const [ours, theirs]: [Failover[], Failover[]] = [[], []];
  for (let play = 1; play <= failovers; play++) {
    const isFirst = play % 2 === 1;
    const both = await failOverInTurns(
      fault,
      isFirst ? [here, there] : [there, here],
      pauseMs(play),
      LEASE_MS[profile],
    );
    if (!isFirst) both.reverse();
    ours.push(...both.slice(0, 1));
    theirs.push(...both.slice(1));
    say(
      `${profile}, ${name}, play ${play}: ${JSON.stringify(both[0])}, the other build ${JSON.stringify(both[1])}`,
    );
  }
  const summaryOf = (all: readonly Failover[]) => {
    const tookMs = all.map((one) => one.tookMs);
    return { medianMs: upperMedian(tookMs), tookMs, overlapMs: sum(all.map((one) => one.overlapMs)) };
  };
  const [summary, other] = [summaryOf(ours), summaryOf(theirs)];
  if (summary.overlapMs > 0) broken.push(`${profile}, ${name}: two hosts served at once`);
  return { ...summary, other };
}

const events = Object.entries<HarmEvent>(EVENTS).filter(([name]) => names.includes(name));
const cleanUps: (() => Promise<void>)[] = [];
const owner = {
  after: (cleanUp: () => Promise<void>) => void cleanUps.push(cleanUp),
  skip: (why: string) => refuse(`cannot stall a disk here: it ${why}`),
};
const props: Props = {
  disk: names.includes("leader-disk-stalls-10s") ? mountFrozenDisk(owner) : null,
  copy: names.includes("rolling-upgrade") ? copyOfBuild(root) : root,
  outageMs,
  dice: new Dice(Date.now() % 1e9, "bursts"),
};
const harm: Partial<Record<Profile, object>> = {};
try {
  harm[chosen] = await measureHarm(chosen, events, props);
  const reloads = events.filter(([, event]) => event.isFreeWhenFast && !event.isPlayedOnce);
  if (values.profile === undefined) harm.fast = await measureHarm("fast", reloads, props);
} finally {
  for (const cleanUp of cleanUps) await cleanUp();
}
const compared: Record<string, object> = {};
for (const [name, fault] of Object.entries(FAULTS))
  if (names.includes(name)) compared[name] = await measureFailovers(chosen, name, fault);

for (const line of broken) say(`BROKEN: ${line}`);
console.log(JSON.stringify({ harm, failovers: compared, against: values.against ?? LATEST.version, broken }));
process.exitCode = broken.length > 0 ? 1 : 0;
