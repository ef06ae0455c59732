/**
 * What the failsafe costs when a failover is right: real faults, played in turns on this build and on another one.
 * Each play has new clusters, because the configuration from `init` holds a group down for a minute after a switch.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Deployment,
  type DeploymentOptions,
  PLACE,
  withDeployment,
} from "../e2e/harness/tickets/deployment.js";
import { clockMs } from "../e2e/harness/tickets/watched.js";

export type Fault = (on: Deployment) => Promise<void> | void;

export interface Failover {
  /** From the fault until the other site answers the client. Unit: ms. */
  readonly tookMs: number;
  readonly overlapMs: number;
}

/** The port that `init` gives the agents. */
const AGENT_PORT = 7404;

/** Site a loses everything on the witnesses' network except the connections between the agents. */
function cutFromWitnesses({ network: { lab } }: Deployment): void {
  const chain = (hook: string, device: string): string =>
    `chain ${hook} { type filter hook ${hook} priority 0; ` +
    `${device} c0 tcp sport ${AGENT_PORT} accept; ${device} c0 tcp dport ${AGENT_PORT} accept; ${device} c0 drop; };`;
  const input = `table ip cut { ${chain("input", "iifname")} ${chain("output", "oifname")} }`;
  lab.run(PLACE.a, "nft", ["-f", "-"], { input });
}

export const FAULTS = {
  "service-killed": (on) => on.service("a").powerOff(),
  "site-cut-off": (on) => on.network.lab.isolate(PLACE.a),
  // The fence must wait out the last promise, so a lease comes on top of what a cut-off site takes.
  "site-reaches-only-standby": cutFromWitnesses,
} satisfies Record<string, Fault>;

/** One play on each deployment, in their order. All rest until their turn, and until the end. */
export async function failOverEach(
  fault: Fault,
  deployments: readonly Deployment[],
  pauseMs: number,
  leaseMs: number,
): Promise<Failover[]> {
  for (const on of deployments) {
    assert.equal((await on.ready()).group.ticket.site, "a");
    await on.lead("c");
  }
  // A new leader could not end a fence in its first lease.
  await sleep(leaseMs);
  const plays = [];
  for (const on of deployments) {
    await sleep(pauseMs);
    const fromMs = clockMs();
    await fault(on);
    plays.push({ on, fromMs, servedMs: (await on.served("b", fromMs)).atMs });
  }
  // A gate that is still open, or opens again, shows within a lease.
  await sleep(leaseMs);
  return plays.map(({ on, fromMs, servedMs }) => ({
    tookMs: Math.round(servedMs - fromMs),
    overlapMs: on.overlapMs({ fromMs, toMs: clockMs() }),
  }));
}

/** The same on two new deployments. */
export function failOverInTurns(
  fault: Fault,
  options: readonly [DeploymentOptions, DeploymentOptions],
  pauseMs: number,
  leaseMs: number,
): Promise<Failover[]> {
  return withDeployment(options[0], (one) =>
    withDeployment(options[1], (other) => failOverEach(fault, [one, other], pauseMs, leaseMs)),
  );
}
