/**
 * Real witnesses among hostile neighbours: three witnesses and two agents check a service that answers with the worst
 * of each kind, ask a name server that answers garbage, and have strangers at every port with as many connections as it
 * takes. Meanwhile a group that agents hold fails over now and then.
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { until } from "../../../support/until.js";
import type { Section } from "../document.js";
import { type Machine, siteMachine } from "../machine.js";
import { serviceKilled } from "../tickets/acts.js";
import { HOST, HOSTS, type HostName, type TicketsNetwork } from "../tickets/network.js";
import { type TicketsScene, withTickets } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { UNIT_ENVIRONMENT } from "../unit-environment.js";
import { hostileTargets } from "./services.js";

export interface HostileOptions {
  readonly failovers: number;
  /** The time before each failover. Unit: ms. */
  readonly quietMs: number;
  /** The cluster requires TLS, and strangers also begin 500 handshakes a second. */
  readonly tls: boolean;
  readonly timings: Section;
  readonly probes: Section;
}

export interface HostileReport {
  readonly leaderChanges: number;
  /** How often a host let nothing in any more although nothing was to move. */
  readonly leasesLost: number;
  /** The most memory that a witness has taken. Unit: MB. */
  readonly peakMb: number;
  /** For how long two hosts served at once. Unit: ms. */
  readonly overlapMs: number;
}

/** Of the lab; everything hostile runs there. */
const OUTSIDE = 4;
const [SERVICE_PORT, METRICS_PORT, DNS_PORT] = [8080, 9400, 5353];
const ZONE = "example.test";
/** The hostile programs. */
const [SERVICES, NAME_SERVER, STRANGERS] = [
  new URL("./services.js", import.meta.url),
  new URL("./name-server.js", import.meta.url),
  new URL("./strangers.js", import.meta.url),
].map((url) => fileURLToPath(url)) as [string, string, string];

/**
 * The scene's document with every port that a witness can have, and two groups that have only the hostile to talk to.
 */
function hostileDocument(document: Section, { lab }: TicketsNetwork): Section {
  const witnesses = Object.entries(document["witnesses"] as Record<string, Section>).map(
    ([id, witness], at) => {
      const host = lab.address(at + 1);
      return [id, { ...witness, metrics: `${host}:${METRICS_PORT}`, dns: `${host}:${DNS_PORT}` }];
    },
  );
  const outside = lab.address(OUTSIDE);
  const targets = hostileTargets(outside, SERVICE_PORT);
  const sites = (partsOf: (host: HostName) => Section): Section =>
    Object.fromEntries(HOSTS.map((host) => [host, partsOf(host)]));
  const server = `${outside}:${DNS_PORT}`;
  return {
    ...document,
    witnesses: Object.fromEntries(witnesses),
    dns: {
      zones: { "witnesses.test": { nameServers: ["ns.example.net"], contact: "hostmaster@example.net" } },
    },
    groups: {
      ...(document["groups"] as Section),
      // Nothing but answers that no check was made for.
      services: { fence: "none", sites: sites(() => ({ targets })) },
      // Healthy itself; its names are at a server that answers garbage, for as long as it is asked.
      names: {
        fence: "none",
        sites: sites((host) => ({
          targets: { web: { tcp: `${lab.address(HOST[host])}:80` } },
          records: { [`www.${ZONE}`]: { A: `192.0.2.${HOST[host]}` } },
        })),
        route: [{ rfc2136: { zone: ZONE, server, ttl: "1s" } }],
        verify: { servers: [server], resolvers: [server], timeout: "5s" },
        steps: { route: { onFailure: "retry" }, verify: { onFailure: "retry" } },
      },
    },
  };
}

/** The most memory that each witness has taken so far. Unit: MB. */
function peaksMb(scene: TicketsScene): Record<string, number> {
  return Object.fromEntries(
    scene.cluster.witnesses.map(({ id }) => {
      const status = readFileSync(`/proc/${scene.cluster.pid(id)}/status`, "utf8");
      return [id, Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) / 1024)];
    }),
  );
}

/** How often the hosts stopped to let traffic in. */
function closures(scene: TicketsScene): number {
  return HOSTS.reduce((sum, host) => sum + scene.gates(host).shut, 0);
}

async function term(scene: TicketsScene): Promise<number> {
  const { cluster } = scene;
  const reports = await until("every witness answers", () =>
    Promise.all(cluster.witnesses.map(({ id }) => cluster.status(id))),
  );
  return Math.max(...reports.map(({ raft }) => raft.term));
}

function startHostile(scene: TicketsScene, tls: boolean): void {
  const { network, cluster } = scene;
  const machine = siteMachine(network.lab, OUTSIDE);
  const behind: Machine = {
    ...machine,
    spawn: (command, args, options) => machine.spawn("nice", ["-n", "19", command, ...args], options),
  };
  const host = network.lab.address(OUTSIDE);
  cluster.startProgram("services", behind, [SERVICES, host, String(SERVICE_PORT)]);
  cluster.startProgram("name-server", behind, [NAME_SERVER, host, String(DNS_PORT)]);
  const at = (port: number): string[] =>
    cluster.witnesses.map((_, index) => `${network.lab.address(index + 1)}:${port}`);
  const ports = { peer: at(7400), metrics: at(METRICS_PORT), dns: at(DNS_PORT), tls: tls ? at(7400) : [] };
  cluster.startProgram("strangers", behind, [STRANGERS, JSON.stringify(ports)]);
  // The admin ports are reached from their own hosts alone. No address has strangers and the test's own questions.
  for (const [index, { id, admin }] of cluster.witnesses.entries())
    cluster.startProgram(`strangers-${id}`, siteMachine(network.lab, index + 1), [
      STRANGERS,
      JSON.stringify({ admin: [admin] }),
    ]);
}

/** `say` is told of each failover. */
export function playHostile(options: HostileOptions, say: (line: string) => void): Promise<HostileReport> {
  const { timings, probes, tls } = options;
  return withTickets(
    { timings, probes, others: 1, tls, document: hostileDocument, environment: UNIT_ENVIRONMENT },
    (scene) => watchOver(scene, options, say),
  );
}

async function watchOver(
  scene: TicketsScene,
  { failovers, quietMs, tls }: HostileOptions,
  say: (line: string) => void,
): Promise<HostileReport> {
  await scene.calm();
  const before = { term: await term(scene), closures: closures(scene) };
  startHostile(scene, tls);
  for (let count = 0; count < failovers; count++) {
    await sleep(quietMs);
    say(JSON.stringify({ ...(await serviceKilled(scene)), peaksMb: peaksMb(scene) }));
  }
  const report = {
    leaderChanges: (await term(scene)) - before.term,
    leasesLost: closures(scene) - before.closures - failovers,
    peakMb: Math.max(...Object.values(peaksMb(scene))),
    overlapMs: scene.overlapMs({ fromMs: 0, toMs: clockMs() }),
  };
  // A witness that is restarted gets in among the strangers.
  const leader = await scene.cluster.leader();
  const follower = leader === "w-c" ? "w-b" : "w-c";
  await scene.cluster.stop(follower);
  await scene.cluster.startWitness(follower);
  await scene.cluster.leader();
  return report;
}
