/**
 * Takes groups out of a running agent's hands. Every step can be repeated, after a kill or a reboot.
 *
 * A primary first loses every time limit, which takes milliseconds and needs nothing outside the agent's sandbox. Only
 * then comes the slow work that lasts beyond a reboot. A standby goes the other way round: its gate stays shut until
 * nothing is left behind it that could serve, or rules of their own keep the doubtful ports shut (shut-ports.ts).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { AgentConfig } from "../../config/agent-file.js";
import { mayStartBypassed } from "../../core/agent/bypass.js";
import type { AgentEffect, Memory } from "../../core/agent/contract.js";
import type { AgentReport } from "../../core/model/agents/agent.js";
import { lookup } from "../../core/model/group.js";
import { withDeadline } from "../../io/deadline.js";
import type { Log } from "../../io/log/log.js";
import { messageOf } from "../../runtime/failure.js";
import type { HostedDatabase } from "../databases.js";
import { tryDisk } from "../handover-file.js";
import type { LinuxHost } from "../host/host.js";
import type { GroupFault } from "../host/preflight-checks.js";
import { mustSucceed } from "../host/systemd/systemctl.js";
import { asRoot, isAgentUnit } from "./as-root.js";
import { type Departure, groupsOf, joinPlans, type LeavePlan, type Leaving } from "./contract.js";
import { forgetFound, leftGroups, recordLeft, withoutLeft } from "./record.js";
import { mayUseAnyPort, shutPortFaults } from "./shut-faults.js";
import {
  findShutPorts,
  isStray,
  loadedShutPorts,
  notTakenBy,
  type PortRanges,
  portsText,
  withoutPorts,
} from "./shut-ports.js";

/** Unit: ms. */
const RECORD_MS = 300;
/** The pause after a failed attempt to take shut ports over. Unit: ms. */
const RECLAIM_MS = 3000;

type LeaveEffect = Omit<Extract<AgentEffect, { kind: "leave" }>, "kind" | "op">;

export class Departures {
  readonly #config: AgentConfig;
  readonly #host: LinuxHost;
  readonly #databases: ReadonlyMap<string, HostedDatabase>;
  readonly #log: Pick<Log, "info" | "warn">;
  /** By group: the release that is under way. */
  readonly #running = new Map<string, Promise<string | null>>();
  /** By group: what its departure has left on this host. */
  readonly #remarks = new Map<string, string>();
  /** By group: its ports that an earlier departure still keeps shut. */
  readonly #stillShut = new Map<string, PortRanges>();
  /** The groups that have tried to take their ports over. */
  readonly #tried = new Set<string>();
  #isReclaiming = false;

  /** Resumes a primary's interrupted departure, so call it before the core's first effect. */
  constructor(
    config: AgentConfig,
    host: LinuxHost,
    databases: ReadonlyMap<string, HostedDatabase>,
    log: Pick<Log, "info" | "warn">,
  ) {
    this.#config = config;
    this.#host = host;
    this.#databases = databases;
    this.#log = log;
    const shut = findShutPorts(config);
    for (const taker of config.groups) {
      const { group } = taker;
      const own = shut.flatMap(({ name, fence: { ports } }) =>
        withoutPorts(ports, notTakenBy(config, taker, name, ports)),
      );
      if (own.length === 0 || leftGroups(config).has(group)) continue;
      this.#stillShut.set(group, own);
      log.info(
        { group },
        `${group}: an earlier leave keeps ${portsText(own)} shut, until the group has a primary`,
      );
    }
    for (const [group, { role, isDone, remark, baseline }] of leftGroups(config)) {
      if (remark !== undefined) this.#remarks.set(group, remark);
      if (isDone) continue;
      host.letGo(group);
      // A standby is safe as it is, and its release depends on what else leaves.
      if (role === "standby") continue;
      const pending = role === "primary" && databases.has(group) && { pendingDatabase: { baseline } };
      void this.release({ group, together: [{ group, role }], ...pending });
    }
  }

  /** `together`: all groups that leave this host, including this one. Changes nothing, and never rejects. */
  async describe(group: string, together: readonly Departure[]): Promise<LeavePlan> {
    try {
      const leaving = this.#leaving(group, together);
      if (!groupsOf(leaving.config).includes(group)) return joinPlans([]);
      tryDisk(this.#config);
      const facts = await this.#databases.get(group)?.database.read();
      return await asRoot("describe", { ...leaving, facts, isAgentUnit: isAgentUnit() });
    } catch (thrown) {
      return joinPlans([{ obstacles: [messageOf(thrown)] }]);
    }
  }

  /**
   * The core's `leave` effect. From this call on, the gate and the services ignore the core. Null: it has succeeded.
   */
  release({ group, together, pendingDatabase }: LeaveEffect): Promise<string | null> {
    const running =
      this.#running.get(group) ??
      this.#attempt(`${group} has not left yet`, () =>
        this.#release(this.#leaving(group, together), pendingDatabase),
      ).finally(() => this.#running.delete(group));
    this.#running.set(group, running);
    return running;
  }

  /** Call it once the witnesses know of the releases, because it may end this process. Null, or what went wrong. */
  finish(): Promise<string | null> {
    return this.#attempt("the agent could not finish leaving", async () => {
      const isLast = groupsOf(withoutLeft(this.#config)).length === 0;
      const isUnit = isAgentUnit();
      if (isLast) await this.#host.stop();
      for (const warning of await asRoot("finish", { config: this.#config, isAgentUnit: isUnit }))
        this.#log.warn({}, warning);
      // The successor is asked to finish too, and must not reload in turn.
      const isStale = withoutLeft(this.#config) !== this.#config;
      if (isUnit && (isLast || isStale))
        await mustSucceed([isLast ? "stop" : "reload", "--no-block", "pointsman-agent.service"]);
      else if (isLast) this.#log.info({}, "the last group has left: this agent can be stopped");
    });
  }

  /** The core's report, with what the departures have left on this host. */
  withRemarks(report: AgentReport): AgentReport {
    const left = report.left?.map((one) => {
      const remark = this.#remarks.get(one.group);
      return remark === undefined ? one : { ...one, remark };
    });
    return left === undefined ? report : { ...report, left };
  }

  /**
   * Takes over the ports that an earlier departure kept shut, or this site could never serve on them. That waits for a
   * report which shows that their gate is in effect for good, because an observed group's gate lets everything pass.
   * `durable`: the core's memory, as it is on the disk.
   */
  reclaimPorts({ groups, left = [] }: Pick<AgentReport, "groups" | "left">, durable: Memory): void {
    if (this.#stillShut.size === 0 || this.#isReclaiming) return;
    const isGated = ({ group, ungated }: (typeof groups)[number]): boolean =>
      !mayStartBypassed(lookup(durable, group)) &&
      ungated !== true &&
      !left.some((one) => one.group === group);
    const group = groups.find((one) => this.#stillShut.has(one.group) && isGated(one))?.group;
    const taker = this.#config.groups.find((one) => one.group === group);
    if (group === undefined || taker === undefined) return;
    const ports = this.#stillShut.get(group) ?? [];
    this.#isReclaiming = true;
    void this.#attempt(`${group}: an earlier leave still keeps ${portsText(ports)} shut`, async () => {
      await asRoot("reclaim", { config: withoutLeft(this.#config), taker });
      this.#stillShut.delete(group);
      this.#log.info({ group }, `${group}: from now on, only the gate decides about ${portsText(ports)}`);
    }).then(async (failure) => {
      this.#tried.add(group);
      if (failure !== null) await sleep(RECLAIM_MS, null, { ref: false });
      this.#isReclaiming = false;
    });
  }

  /** A preflight check of the shut ports. First it removes those that a saved firewall has brought back. */
  async checkPorts(): Promise<GroupFault[]> {
    const config = withoutLeft(this.#config);
    const takers = config.groups.filter(({ group }) => this.#stillShut.has(group) && !this.#tried.has(group));
    let loaded = await loadedShutPorts(config);
    if (loaded.some((one) => isStray(config, one))) {
      const what = "the firewall has brought back rules of an earlier leave";
      const failure = await this.#attempt(what, async () => void (await asRoot("sweep", { config })));
      const before = loaded;
      loaded = await loadedShutPorts(config);
      if (failure === null && loaded.length < before.length)
        this.#log.warn(
          {},
          `${what}, which are removed again: delete the tables pointsman.shut.* from its saved rules`,
        );
    }
    return shutPortFaults(config, loaded, takers).flatMap((fault) =>
      config.groups.map((one) => ({ ...fault, group: one.group, blocks: mayUseAnyPort(one) })),
    );
  }

  async #release(leaving: Leaving, pendingDatabase: LeaveEffect["pendingDatabase"]): Promise<void> {
    const { group, role, config } = leaving;
    const known = leftGroups(config).get(group);
    if (known !== undefined && known.role !== role && (known.isDone || known.role === "standby"))
      throw new Error(`this host has already left ${group} as ${known.role}, not as ${role}`);
    if (!groupsOf(this.#config).includes(group)) return;
    if (known?.isDone !== true) {
      this.#host.letGo(group);
      const database = this.#databases.get(group);
      const baseline = pendingDatabase?.baseline ?? known?.baseline;
      const recorded = recordLeft(config, group, { role, isDone: false, ...(baseline && { baseline }) });
      // The record comes first, but a slow or full disk must not let the lease run out.
      await withDeadline(Promise.allSettled([recorded]), RECORD_MS, null);
      const results = await Promise.allSettled([
        this.#host.release(group, role),
        role === "standby" && database?.leaveAsStandby(),
        recorded,
      ]);
      for (const result of results) if (result.status === "rejected") throw result.reason;
      if (pendingDatabase !== undefined) return;
      await database?.leave();
      const remark = (await asRoot("release", leaving)).join("; ");
      await recordLeft(config, group, { role, isDone: true, ...(remark !== "" && { remark }) });
      forgetFound(config, group);
      if (remark !== "") {
        this.#remarks.set(group, remark);
        this.#log.warn({ group }, `${group}: ${remark}`);
      }
      this.#log.info({ event: "left", group }, `${group}: this host has left Pointsman's hands as ${role}`);
    }
    await this.#host.removeGate(group);
  }

  #leaving(group: string, together: readonly Departure[]): Leaving {
    const own = together.find((one) => one.group === group);
    if (own === undefined) throw new Error(`${group} is not among the groups that leave`);
    // Witnesses that were restored may not know that the group has had a primary.
    const role = own.role === "observed" ? (leftGroups(this.#config).get(group)?.role ?? own.role) : own.role;
    return { group, role, together, config: withoutLeft(this.#config) };
  }

  async #attempt(what: string, work: () => Promise<void>): Promise<string | null> {
    try {
      await work();
      return null;
    } catch (thrown) {
      this.#log.warn({}, `${what}: ${messageOf(thrown)}`);
      return messageOf(thrown);
    }
  }
}
