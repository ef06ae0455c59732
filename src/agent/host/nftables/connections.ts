/** The TCP connections behind a group's gate: waits for them before a planned move, and resets those that are left. */
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { GroupResources } from "../../../config/host-config.js";
import { firstLine, HostError } from "../host-error.js";
import { launch } from "../launcher.js";
import { toolFailed } from "../tools.js";
import type { Spared } from "./drain-rules.js";
import { readRedirections } from "./redirections.js";

/** The pause between two looks at the connections. Unit: ms. */
const POLL_MS = 25;
/** In all other states the client has acknowledged the whole answer, or the socket only listens. */
const UNFINISHED = ["syn-recv", "established", "close-wait", "fin-wait-1", "closing", "last-ack"];

/**
 * Waits until the group's clients have no connection left, and says how that ended. An idle connection counts too,
 * because a request may arrive on it at any time. If the connections cannot be seen, it waits for the whole limit.
 * Never rejects.
 */
export async function awaitConnections(
  group: GroupResources,
  spared: Spared,
  limitMs: number,
  signal: AbortSignal,
): Promise<string> {
  const peers = noneOf([...spared.peers, ...localPeers()].map(peerIs));
  const own = anyOf([...atAddresses(group), ...atPorts(group)]);
  if (own === "") return "no address or TCP port to drain";
  const filter = allOf([own, peers, noneOf(spared.ports.map((port) => `sport = :${port}`))]);
  const startedAtMs = performance.now();
  const limit = `${limitMs} ms`;
  let ending = `connections were still open after ${limit}`;
  let isOver = false;
  const over = sleep(limitMs, undefined, { signal, ref: false }).catch(() => undefined);
  const watch = async (): Promise<void> => {
    if (await mayBeRedirected(group)) throw new Error("NAT may send them elsewhere");
    while (!isOver && (await ss(filter))) await sleep(POLL_MS);
    ending = `its connections ended after ${Math.round(performance.now() - startedAtMs)} ms`;
  };
  const waitUnseen = ({ message }: Error): Promise<void> => {
    ending = `waited ${limit} for connections that cannot be seen (${message})`;
    return over;
  };
  await Promise.race([watch().catch(waitUnseen), over]);
  isOver = true;
  return ending;
}

/** Resets the connections that the shut gate has cut off, so that their clients need not time out. */
export async function resetConnections(group: GroupResources): Promise<void> {
  const { allow = [], witnesses = [] } = group.ports ?? {};
  const ports = anyOf(atPorts(group));
  const fenced = ports && allOf([ports, noneOf([...allow, ...witnesses, ...localPeers()].map(peerIs))]);
  const filter = anyOf([...atAddresses(group), fenced]);
  // A kernel that cannot close sockets makes `ss` list none of them, and succeed.
  if (filter === "" || (await ss(filter, "--kill")) || !(await ss(filter))) return;
  const message = `the gate works, but the connections of ${group.group} could not be reset, so their clients wait until they time out: that needs a kernel with CONFIG_INET_DIAG_DESTROY`;
  throw new HostError("hands_gate_weak", message);
}

/** Whether `ss` lists a connection. */
async function ss(filter: string, ...options: readonly string[]): Promise<boolean> {
  const states = UNFINISHED.flatMap((state) => ["state", state]);
  const command = ["ss", "-Htn", ...options, ...states, filter] as const;
  const { exitCode, output } = await launch(command);
  if (exitCode !== 0) throw toolFailed(["ss", "-Htn"], `ss failed: ${firstLine(output)}`);
  return /^[A-Z][A-Z\d-]+ +\d/m.test(output);
}

/** A container's sockets are not the host's. */
async function mayBeRedirected({ addresses, ports }: GroupResources): Promise<boolean> {
  const mayRedirect = await readRedirections();
  const fenced = (ports?.ports ?? []).filter(({ protocol }) => protocol === "tcp");
  return [
    ...addresses.map(({ address }) => ({ address })),
    ...fenced.map(({ from, to }) => (from === to ? { port: from } : {})),
  ].some((to) => mayRedirect({ protocol: "tcp", ...to }));
}

function atAddresses({ addresses }: GroupResources): string[] {
  return addresses.map(({ address }) => `src ${ssNetwork(address)}`);
}

function atPorts({ ports }: GroupResources): string[] {
  return (ports?.ports ?? [])
    .filter(({ protocol }) => protocol === "tcp")
    .map(({ from, to }) => `( sport >= :${from} and sport <= :${to} )`);
}

/** The clients on this host, which reach it through `lo`. */
function localPeers(): string[] {
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
  return ["127.0.0.0/8", ...own];
}

function peerIs(network: string): string {
  return `dst ${ssNetwork(network)}`;
}

function ssNetwork(network: string): string {
  return isIPv6(network.replace(/\/.*/, "")) ? `[${network}]` : network;
}

// The filters of `ss`. An empty one stands for no condition.

function anyOf(filters: readonly string[]): string {
  const given = filters.filter(Boolean);
  return given.length === 0 ? "" : `( ${given.join(" or ")} )`;
}

function allOf(filters: readonly string[]): string {
  return `( ${filters.filter(Boolean).join(" and ")} )`;
}

function noneOf(filters: readonly string[]): string {
  return filters.length === 0 ? "" : `not ${anyOf(filters)}`;
}
