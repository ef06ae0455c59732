/**
 * The scene of the agents' tests: two hosts with a service, an agent and a witness each, a tie-breaker, a client that
 * connects every 20 ms, and a question to each host's own kernel every 20 ms.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { witnessId } from "../../../../src/core/base/ids.js";
import type { AuditRecord } from "../../../../src/core/model/state.js";
import { type NetLab, skipWithoutNetns } from "../../../support/netns.js";
import { expectTrueStatus, type Outcome } from "../../../support/true-status.js";
import { until } from "../../../support/until.js";
import { isThisBuild } from "../../../upgrade/packages.js";
import { Cluster, COMMAND } from "../cluster.js";
import type { Section } from "../document.js";
import { builtIn, type Machine, siteMachine } from "../machine.js";
import { tellsOfOpening, tellsOfShutting } from "./gate-log.js";
import { HOST, HOSTS, type HostName, TicketsNetwork, VIP } from "./network.js";
import { HTTP_PORT, PORT, serviceWords, Watched } from "./watched.js";

export const GROUP = "shop";
export const FAKETIME = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";

/** Why these tests cannot run here, or false. */
export function skipTickets(): string | false {
  const reason = skipWithoutNetns();
  if (reason !== false || process.env["CI"] === "true") return reason;
  const missing = ["ping", "arping"].find((tool) => spawnSync(tool, ["-V"]).error !== undefined);
  if (missing !== undefined) return `${missing} is not installed`;
  return existsSync(FAKETIME) ? false : "faketime is not installed";
}

function hostMachine(lab: NetLab, site: number, root: SceneOptions["root"] = () => null): Machine {
  return builtIn(siteMachine(lab, site), root);
}

/** The checkout or package that a process of ours was started from. */
function rootOf(pid: number): string {
  const words = readFileSync(`/proc/${pid}/cmdline`, "utf8");
  return /([^\0]*)\/dist\/src\//.exec(words)?.[1] ?? assert.fail(words);
}

export interface SceneOptions {
  readonly timings: Section;
  readonly probes: Section;
  /** True: the witnesses ask the services over HTTP, and not by connecting. */
  readonly http?: boolean;
  /** True: each agent watches the process of its service. */
  readonly isWatched?: boolean;
  /** How long a packet takes from one site to another. Default: no delay. Unit: ms. */
  readonly delayMs?: number;
  /** True: the agents run under faketime, which `stepClock` needs and which slows them down. */
  readonly fakeClocks?: boolean;
  /** Further parts of the group. */
  readonly group?: Section;
  /** What belongs to the ticket on each host; default: the address of the segment. */
  readonly holds?: (host: HostName) => Section;
  /** True: witnesses and agents have TLS from their first start. */
  readonly tls?: boolean;
  /** True: each agent lives in the witness of its host. */
  readonly agentsInside?: boolean;
  /** True: no agent is started. */
  readonly withoutAgents?: boolean;
  /** The agents' own hooks. */
  readonly hooks?: Section;
  /** The address that the client connects to, or `own`: those of both hosts, side by side. Default: VIP. */
  readonly address?: string;
  /** Further environment of all processes. */
  readonly environment?: Readonly<Record<string, string>>;
  /** Machines besides the hosts and the tie-breaker: sites 4, 5, … of the lab. Default: none. */
  readonly others?: number;
  /** Makes the cluster's document from the one that the scene has; called when the network is there. */
  readonly document?: (document: Section, network: TicketsNetwork) => Section | Promise<Section>;
  /** The built checkout that a witness or an agent is taken from when it starts; null: this one. Default: null. */
  readonly root?: () => string | null;
  /** Called when the network is there, before any agent is. */
  readonly prepare?: (network: TicketsNetwork, directory: string) => void;
}

/** The `tls` of a cluster without TLS, for the build that founds it. 0.5.0 does not know `off`. */
function plainOf({ root }: SceneOptions): "off" | undefined {
  const founder = root?.() ?? null;
  return founder === null || existsSync(join(founder, "dist/src/agent/tls-default.js")) ? "off" : undefined;
}

export class TicketsScene extends Watched {
  readonly cluster: Cluster;
  readonly #options: SceneOptions;

  private constructor(network: TicketsNetwork, cluster: Cluster, options: SceneOptions) {
    super(network);
    this.cluster = cluster;
    this.#options = options;
  }

  static async create(options: SceneOptions): Promise<TicketsScene> {
    const network = TicketsNetwork.create(options.others);
    try {
      const { lab } = network;
      if (options.delayMs !== undefined) await lab.delay(options.delayMs);
      const sites = Object.fromEntries(
        HOSTS.map((host) => {
          const address = lab.address(HOST[host]);
          const web =
            options.http === true
              ? { http: `http://${address}:${HTTP_PORT}/` }
              : { tcp: `${address}:${PORT}` };
          return [host, { targets: { web } }];
        }),
      );
      const cluster = await Cluster.start({
        machines: {
          "w-a": hostMachine(lab, HOST.a, options.root),
          "w-b": hostMachine(lab, HOST.b, options.root),
          "w-c": hostMachine(lab, 3, options.root),
        },
        startServices: false,
        tls: options.tls === true,
        startWitnesses: options.agentsInside !== true,
        groups: { [GROUP]: { sites, fence: "agent", holdDown: "1s", stability: "1s", ...options.group } },
        extra: { timings: options.timings, probes: options.probes, tls: plainOf(options) },
        ...(options.environment === undefined ? {} : { environment: options.environment }),
        beforeStart: async ({ configFile }) => {
          if (options.document === undefined) return;
          const document = await options.document(
            parse(readFileSync(configFile, "utf8")) as Section,
            network,
          );
          writeFileSync(configFile, stringify(document));
        },
      });
      const scene = new TicketsScene(network, cluster, options);
      options.prepare?.(network, cluster.directory);
      for (const host of HOSTS) {
        scene.startService(host);
        if (options.withoutAgents === true) continue;
        const holds = options.holds?.(host) ?? { addresses: { address: `${VIP}/24`, interface: "lan0" } };
        const watch = options.isWatched === true && { watch: [{ pidFile: scene.#pidFile(host) }] };
        scene.#writeAgent(host, { ...holds, ...watch, ...options.hooks });
        if (options.tls === true) scene.showAgentItsFolder(host);
        if (options.agentsInside !== true) scene.startAgent(host);
      }
      if (options.agentsInside === true) {
        for (const host of HOSTS) await cluster.startWitness(`w-${host}`, ["--agent", scene.agentFile(host)]);
        await cluster.startWitness("w-c");
      }
      scene.watch(options.address ?? VIP);
      return scene;
    } catch (error) {
      network.destroy();
      throw error;
    }
  }

  startService(host: HostName): void {
    const machine = hostMachine(this.network.lab, HOST[host]);
    this.cluster.startProgram(`service-${host}`, machine, serviceWords(host));
    writeFileSync(this.#pidFile(host), `${this.cluster.pid(`service-${host}`)}\n`);
  }

  /** Writes the agent's file of a host. */
  #writeAgent(host: HostName, holds: Section): void {
    const directory = join(this.cluster.directory, `agent-${host}`);
    mkdirSync(directory, { recursive: true });
    const witnesses = Object.fromEntries(this.cluster.witnesses.map(({ id, peer }) => [id, peer]));
    const tls = plainOf(this.#options);
    const parts = { cluster: "e2e", site: host, data: directory, witnesses, tls, groups: { [GROUP]: holds } };
    writeFileSync(this.agentFile(host), stringify(parts));
    writeFileSync(this.#clockFile(host), "+0");
  }

  /** From its next start the agent treats its folder of certificates as it does the usual directory. */
  showAgentItsFolder(host: HostName): void {
    const directory = join(this.cluster.tlsFolder, `agent-${host}`);
    const parts = parse(readFileSync(this.agentFile(host), "utf8"));
    writeFileSync(this.agentFile(host), stringify({ ...parts, tls: { mode: "prefer", directory } }));
  }

  /** How often the gate of a host was opened, and shut, as its agent tells. */
  gates(host: HostName): { readonly opened: number; readonly shut: number } {
    const text = readFileSync(join(this.cluster.directory, `agent-${host}.log`), "utf8");
    const lines = text.split("\n");
    return { opened: lines.filter(tellsOfOpening).length, shut: lines.filter(tellsOfShutting).length };
  }

  /** What the agent of a host logged up to the first time that its gate was shut, for when that was not expected. */
  beforeShut(host: HostName, count = 8): string {
    const lines = readFileSync(join(this.cluster.directory, `agent-${host}.log`), "utf8").split("\n");
    const end = lines.findIndex(tellsOfShutting) + 1;
    return lines.slice(Math.max(0, end - count), end).join("\n");
  }

  /** Starts the agent of a host as a process of its own. */
  startAgent(host: HostName): void {
    const words = [COMMAND, "agent", "--config", this.agentFile(host)];
    const machine = hostMachine(this.network.lab, HOST[host], this.#options.root);
    const faked = {
      LD_PRELOAD: FAKETIME,
      FAKETIME_TIMESTAMP_FILE: this.#clockFile(host),
      FAKETIME_NO_CACHE: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    };
    this.cluster.startProgram(`agent-${host}`, machine, words, this.#options.fakeClocks ? faked : {});
  }

  /** Sets the wall clock that the agent of a host sees, by so many seconds. */
  stepClock(host: HostName, seconds: number): void {
    assert.ok(this.#options.fakeClocks, "stepClock needs a scene with fakeClocks");
    writeFileSync(this.#clockFile(host), `${seconds < 0 ? "" : "+"}${seconds}`);
  }

  /** Waits until everything runs, nothing is under way, and either host could take over; gives who is primary. */
  async calm(): Promise<HostName> {
    const at = await until(
      "everything is at rest",
      async () => {
        const reports = await Promise.all(this.cluster.witnesses.map(({ id }) => this.cluster.status(id)));
        const leader = reports.find(({ raft }) => raft.role === "leader");
        if (leader === undefined || reports.some(({ raft }) => raft.leader !== leader.witness)) return null;
        const report = leader.groups.find(({ group }) => group.id === GROUP);
        if (report === undefined) return null;
        const { ticket, plan, lastSwitchAtMs } = report.group;
        const isLong = (sinceMs: number | null): boolean =>
          sinceMs === null || leader.clusterTimeMs - sinceMs > 1_200;
        const isReady =
          ticket.status === "held" &&
          plan?.status !== "running" &&
          isLong(lastSwitchAtMs) &&
          report.sites.every(({ verdict, sinceMs }) => verdict === "up" && isLong(sinceMs));
        return isReady ? (ticket.site as string as HostName) : null;
      },
      { everyMs: 250 },
    );
    await this.served(at);
    await this.expectTrueStatus("served");
    return at;
  }

  /** Compares the running witnesses with the client. */
  expectTrueStatus(outcome: Outcome): Promise<void> {
    const { cluster } = this;
    const witnesses = cluster.witnesses
      .filter(({ id }) => cluster.isRunning(id) && isThisBuild(rootOf(cluster.pid(id))))
      .map(({ id }) => [id, () => cluster.status(id)]);
    return expectTrueStatus(outcome, {
      groups: [GROUP],
      witnesses: Object.fromEntries(witnesses),
      isServed: () => this.isServed(),
    });
  }

  /** Gives the lead to that witness. */
  async lead(id: string): Promise<void> {
    await until(`${id} leads`, async () => {
      const leader: string = await this.cluster.leader();
      if (leader === id) return true;
      await this.cluster.ask(leader, { kind: "transfer", to: witnessId(id) });
      return false;
    });
  }

  /** The audit records of all groups, from whichever witness knows most. */
  async history(): Promise<readonly AuditRecord[]> {
    return until("a leader tells its history", async () => this.cluster.history(await this.cluster.leader()));
  }

  async destroy(): Promise<void> {
    this.stopWatching();
    await this.cluster.destroy();
    this.network.destroy();
  }

  /** The ends of the agents' logs, for when something went wrong. */
  agentTails(lines = 30): string {
    return HOSTS.map((host) => {
      const path = join(this.cluster.directory, `agent-${host}.log`);
      const text = existsSync(path) ? readFileSync(path, "utf8") : "no log";
      return `--- agent ${host}\n${text.trimEnd().split("\n").slice(-lines).join("\n")}`;
    }).join("\n");
  }

  /** The ends of all logs. */
  async tails(): Promise<string> {
    return `${this.agentTails()}\n${await this.cluster.tails()}`;
  }

  agentFile(host: HostName): string {
    return join(this.cluster.directory, `agent-${host}.yaml`);
  }

  #pidFile(host: HostName): string {
    return join(this.cluster.directory, `service-${host}.pid`);
  }

  #clockFile(host: HostName): string {
    return join(this.cluster.directory, `clock-${host}`);
  }
}

/** Runs `body` with a scene; when it fails, the ends of the logs are printed with it. */
export async function withTickets<T>(
  options: SceneOptions,
  body: (scene: TicketsScene) => Promise<T>,
): Promise<T> {
  const scene = await TicketsScene.create(options);
  try {
    return await body(scene);
  } catch (error) {
    process.stderr.write(`${await scene.tails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
}
