/** A deployment whose service is a database, with the files that the guide describes, and an operator's commands. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDocument } from "yaml";
import { siteId } from "../../../../src/core/base/ids.js";
import type { AdminRequest, AdminResponse, GroupReport } from "../../../../src/core/model/admin.js";
import { LEASE_DEFAULTS } from "../../../../src/core/model/agents/lease.js";
import { isSafeToRetry } from "../../../../src/core/model/code.js";
import type { SiteData } from "../../../../src/core/model/database/data.js";
import type { AuditRecord } from "../../../../src/core/model/state.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";
import { Deployment, PLACE, PLACES, type Place, THIRD_SITE, type Written } from "../tickets/deployment.js";
import { HOSTS, type HostName, type TicketsNetwork } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { heedBarriers } from "./barrier.js";
import { Disk } from "./disk.js";
import type { Kind, Server } from "./kind.js";
import { Writers } from "./writers.js";

export type Servers = Readonly<Record<HostName, Server>>;

export interface Setup {
  /** Null: `loss: none`. */
  readonly lossBytes: number | null;
  /** Further keys of the group's `data`. */
  readonly data?: object;
  /** Further keys of each site's check. */
  readonly check?: object;
  /** The tie-breaker's host has a database too, as site c. */
  readonly hasThirdSite?: boolean;
  /** Further keys of the group. */
  readonly group?: object;
  /** Has the last word on the witnesses' file. */
  readonly edit?: (document: Written) => void;
  /** Starts the receivers, and returns the `notify` of the witnesses' file. */
  readonly notify?: (network: TicketsNetwork) => Promise<object>;
  /** Each database shares a small disk with its agent. */
  readonly hasSmallDisks?: boolean;
  /** What exists before Pointsman starts. Default: a primary at a, and nothing at b. */
  readonly databases?: (servers: Servers, on: Deployment) => Promise<void>;
  /** For sites with several hosts: how many further machines there are, and the group's `sites`. */
  readonly others?: number;
  readonly sites?: (network: TicketsNetwork) => object;
}

/** How long a packet takes from one site to another. Unit: ms. */
export const DELAY_MS = 10;
/** A site under Patroni can take a minute to rejoin, and longer on a busy machine. */
const PATIENCE_MS = 180_000;
/** Most of a case is the wait for its recovery, and each look asks three witnesses and the databases. */
const SETTLED_EVERY_MS = 500;

export const other = (site: HostName): HostName => (site === "a" ? "b" : "a");

function sitesOf({ hasThirdSite }: Setup): readonly HostName[] {
  return hasThirdSite ? [...HOSTS, THIRD_SITE] : HOSTS;
}

export function dataAt({ data }: GroupReport, site: HostName): SiteData | undefined {
  return data?.sites.find((one) => one.site === site);
}

export class DataScene {
  readonly on: Deployment;
  readonly kind: Kind;
  readonly setup: Setup;
  readonly sites: readonly HostName[];
  readonly servers: Servers;
  readonly writers: Writers;
  /** The `Diverged.id` of each `rejoin --discard`. */
  readonly discarded = new Set<string>();
  /** The switches up to this entry of the log are accounted for. */
  judgedIndex = 0;
  /** What the current case has measured itself. It is printed with the result. */
  figures: object | undefined;

  private constructor(on: Deployment, kind: Kind, setup: Setup, servers: Servers) {
    this.on = on;
    this.kind = kind;
    this.setup = setup;
    this.sites = sitesOf(setup);
    this.servers = servers;
    this.writers = new Writers(on.network, kind.client, this.sites);
  }

  /** `root`: the built checkout or package that is deployed. */
  static async create(kind: Kind, bin: string, setup: Setup, root = THIS): Promise<DataScene> {
    const sites = sitesOf(setup);
    const servers = {} as Record<HostName, Server>;
    const setUp = async (on: Deployment): Promise<void> => {
      const { lab } = on.network;
      for (const place of PLACES) heedBarriers(on.host(place));
      const addresses = {} as Record<HostName, string>;
      for (const site of sites) addresses[site] = lab.address(PLACE[site]);
      for (const site of sites) {
        const [host, managementAddress] = [on.host(site), lab.managementAddress(PLACE[site])];
        const hasSmallDisk = setup.hasSmallDisks === true;
        if (hasSmallDisk) await new Disk(host, kind.home).create();
        servers[site] = kind.server({ site, host, bin, addresses, managementAddress, hasSmallDisk });
        on.otherLogs.set(`database-${site}`, servers[site].log);
        if (servers[site].otherLog) on.otherLogs.set(`manager-${site}`, servers[site].otherLog);
        const file = host.outside("/etc/pointsman/agent.yaml");
        const document = parseDocument(readFileSync(file, "utf8"));
        document.setIn(["groups", GROUP, "database"], servers[site].settings);
        writeFileSync(file, String(document));
      }
      await (setup.databases?.(servers, on) ?? servers.a.create());
    };
    const data = { loss: setup.lossBytes === null ? "none" : `${setup.lossBytes >> 20}MB`, ...setup.data };
    const on = await Deployment.create({
      root,
      sites,
      delayMs: DELAY_MS,
      others: setup.others,
      service: { port: kind.port, setUp },
      edit: async (document, network) => {
        const { groups } = document;
        const written = groups[GROUP] as { sites: Record<string, { targets: { service: object } }> };
        for (const { targets } of Object.values(written.sites)) Object.assign(targets.service, setup.check);
        if (setup.notify) document.notify = await setup.notify(network);
        // The defaults would allow one move a minute.
        groups[GROUP] = {
          ...groups[GROUP],
          data,
          stability: "1s",
          holdDown: "1s",
          ...kind.group,
          ...setup.group,
          ...(setup.sites && { sites: setup.sites(network) }),
        };
        setup.edit?.(document);
      },
    });
    return new DataScene(on, kind, setup, servers);
  }

  /** Waits until the tie-breaker's report gives something. What it throws is shown if that never happens. */
  see<T>(
    what: string,
    look: (report: GroupReport) => Promise<T | false> | T | false | null | undefined,
    at: Place = "c",
    everyMs = 100,
  ): Promise<T> {
    const ask = async (): Promise<T> => {
      const report = (await this.on.status(at)).groups[0] ?? assert.fail("no group");
      const { standing, readiness, data, group } = report;
      return (await look(report)) || assert.fail(JSON.stringify([group.ticket, standing, readiness, data]));
    };
    return until(what, ask, { everyMs, timeoutMs: PATIENCE_MS });
  }

  report(): Promise<GroupReport> {
    return this.see("the tie-breaker answers", (report) => report);
  }

  async history(afterIndex: number): Promise<readonly AuditRecord[]> {
    const connection = await this.on.connect("c");
    const query = { group: GROUP, since: { index: afterIndex, seq: null }, limit: 1000 };
    const page = await connection.history(query, 5000).finally(() => connection.close());
    return "records" in page ? page.records : assert.fail(page.message);
  }

  /** Runs the command, which must succeed, and returns its output. */
  async pointsman(...words: string[]): Promise<string> {
    const { exit, stdout, stderr } = await this.on.command("c", words);
    assert.equal(exit, 0, `pointsman ${words.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Even a forced switchover needs a site that is up and stable, which takes a moment after its database starts. */
  async forceSwitchover(site: HostName, ...flags: string[]): Promise<void> {
    const words = ["switchover", GROUP, "--to", site, "--despite-checks", ...flags];
    const { exit, stdout, stderr } = await until(`site ${site} is up and stable`, async () => {
      const ended = await this.on.command("c", words);
      assert.doesNotMatch(ended.stderr, /\[not_eligible\]/);
      return ended;
    });
    assert.equal(exit, 0, `pointsman ${words.join(" ")}: ${stdout}${stderr}`);
  }

  /** Quicker than the command. The request must be accepted. */
  async order(request: AdminRequest): Promise<void> {
    const answer = await until("the leader takes the request", async () => {
      const one = await this.on.ask("c", request);
      return !(one.kind === "refused" && isSafeToRetry(one.code)) && one;
    });
    assert.equal(answer.kind, "accepted", JSON.stringify(answer));
  }

  /** What `pointsman agent check` prints at each site. */
  async checkAgents(): Promise<string> {
    const ended = await Promise.all(
      this.sites.map((site) => this.on.host(site).type("pointsman agent check")),
    );
    return ended.map(({ output }) => output.replace(/\s+/g, " ")).join("\n");
  }

  /** The switches so far must have lost no row, whatever `loss` allows. */
  async allowNoLoss(): Promise<void> {
    this.judgedIndex = (await this.on.status("c")).raft.applied;
  }

  /** Waits until an old primary follows, waits for consent, or has failed to rejoin. */
  rejoinTried(site: HostName): Promise<SiteData> {
    return this.see(`${site} has tried to rejoin`, (report) => {
      const data = dataAt(report, site);
      return (
        Boolean(data?.rejoinFailure ?? data?.facts?.following ?? data?.facts?.diverged?.isWaiting) && data
      );
    });
  }

  requestMove(to: HostName, despiteChecks = false): Promise<AdminResponse> {
    return this.on.ask("c", {
      kind: "switchover",
      group: GROUP,
      to: siteId(to),
      despiteChecks,
      by: "operator",
      reason: "test",
    });
  }

  /** Resolves once the switchover is decided. It is rightly refused while a busy agent's reading is overdue. */
  async beginMove(to: HostName): Promise<void> {
    const isUnread = (one: AdminResponse): boolean =>
      one.kind === "refused" && one.message.includes("its agent could not read its position");
    let answer = await this.requestMove(to);
    for (const endMs = performance.now() + PATIENCE_MS; isUnread(answer) && performance.now() < endMs;) {
      await sleep(SETTLED_EVERY_MS);
      answer = await this.requestMove(to);
    }
    assert.equal(answer.kind, "accepted", JSON.stringify(answer));
  }

  /** Runs `rejoin --discard`, once, if that site waits for it. */
  async consent(report: GroupReport, site: HostName): Promise<void> {
    const diverged = dataAt(report, site)?.facts?.diverged;
    if (diverged?.isWaiting !== true || this.discarded.has(diverged.id)) return;
    await this.pointsman("rejoin", GROUP, "--site", site, "--discard");
    this.discarded.add(diverged.id);
  }

  /** Waits until new rows reach all sites and the group could fail over. Returns the primary. */
  async settle(): Promise<HostName> {
    const primary = await this.#untilReady();
    const isServed = (): Promise<boolean> => this.writers.served(primary).then(() => true);
    await this.on.expectTrueStatus("served", PLACES, { isServed });
    return primary;
  }

  #untilReady(): Promise<HostName> {
    // Until the agents have renewed, "ready" may be from before the fault.
    const fromMs = clockMs() + LEASE_DEFAULTS.wan.renewEveryMs;
    this.writers.run();
    return this.see(
      "all sites get new rows, and the group is ready",
      async (report) => {
        const { ticket, plan } = report.group;
        if (ticket.status !== "held" || plan?.status === "running") return false;
        const primary = ticket.site as string as HostName;
        const standbys = this.sites.filter((site) => site !== primary);
        for (const site of standbys) await this.consent(report, site);
        if (report.readiness?.state !== "ready") return false;
        if (standbys.some((site) => dataAt(report, site)?.unfit !== null)) return false;
        const row = this.writers.latest("outside", primary, fromMs);
        if (row === undefined || this.writers.latest(primary, primary, fromMs) === undefined) return false;
        const views = await Promise.all(PLACES.map((place) => this.on.status(place)));
        if (views.some(({ groups }) => groups[0]?.readiness?.state !== "ready")) return false;
        for (const site of standbys)
          if ((await this.servers[site].isWritable()) || !(await this.servers[site].has(row.id)))
            return false;
        return primary;
      },
      "c",
      SETTLED_EVERY_MS,
    );
  }

  async destroy(): Promise<void> {
    try {
      for (const site of this.sites) await this.on.agent(site).powerOff();
      for (const site of this.sites) await this.servers[site].destroy();
    } finally {
      await this.on.destroy();
    }
  }
}
