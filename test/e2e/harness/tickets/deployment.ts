/**
 * A cluster as an operator sets it up: `pointsman init` writes the files for a virtual address, they are copied to
 * three hosts, and the supplied units run there. The group is enabled from the start, so site a becomes primary.
 *
 * Admin ports and dashboards are also reached over the management link, because tests cut the witnesses' network.
 */
import assert from "node:assert/strict";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { parse, stringify } from "yaml";
import { type AdminConnection, connectAdmin } from "../../../../src/client/connection.js";
import { witnessId } from "../../../../src/core/base/ids.js";
import type {
  AdminRequest,
  AdminResponse,
  GroupReport,
  StatusReport,
} from "../../../../src/core/model/admin.js";
import { readIdentityFile } from "../../../../src/io/tls/credentials.js";
import { temporaryDirectory } from "../../../support/directories.js";
import { type Comparison, expectTrueStatus, type Outcome } from "../../../support/true-status.js";
import { until } from "../../../support/until.js";
import { commandIn, isThisBuild } from "../../../upgrade/packages.js";
import { command, type Ended } from "../command.js";
import { writeFiles } from "./first-files.js";
import { tellsOfShutting } from "./gate-log.js";
import { Host } from "./host.js";
import { HOST, HOSTS, type HostName, TicketsNetwork, VIP } from "./network.js";
import { GROUP } from "./scene.js";
import { Systemd } from "./systemd.js";
import { Unit } from "./unit.js";
import { serviceWords, Watched } from "./watched.js";

/** The three hosts, by their number in the lab. */
export const PLACE = { ...HOST, c: 3 } as const;
export type Place = keyof typeof PLACE;
export const PLACES: readonly Place[] = ["a", "b", "c"];

/** The tie-breaker's host as a third site. `HostName` leaves it out, because nearly every test is about a pair. */
export const THIRD_SITE = "c" as HostName;

const ADMIN_PORT = 7401;
export const DASHBOARD_PORT = 7403;
/** The witnesses' user, if they are `unprivileged`. */
export const NOBODY = 65534;

/** The witnesses' file, as far as tests change it. */
export interface Written {
  timings?: object;
  probes?: object;
  notify?: object;
  readonly witnesses: Record<string, object>;
  readonly groups: Record<string, object>;
}

export interface DeploymentOptions {
  /** The built checkout or package whose `init`, programs and units are used. */
  readonly root: string;
  /** How long a packet takes from one host to another. Default: no delay. Unit: ms. */
  readonly delayMs?: number;
  /** Changes the witnesses' file before it is copied. Default: it stays as `writeFiles` returns it. */
  readonly edit?: ((document: Written, network: TicketsNetwork) => void | Promise<void>) | undefined;
  /** True: witnesses run as an ordinary user, as their unit says. Default: as root, so hooks can use a test's files. */
  readonly unprivileged?: boolean;
  /** Default: a and b. */
  readonly sites?: readonly HostName[];
  /** How many further machines the network has. */
  readonly others?: number | undefined;
  /** A folder on the disk that the tie-breaker uses. */
  readonly diskOfC?: string | undefined;
  /** With this, agents run under real systemd. It sets up a host's services, before the agent starts. */
  readonly underSystemd?: (on: Deployment, host: HostName) => Promise<void>;
  /** Replaces the web service and its client. `setUp` runs before any agent starts. */
  readonly service?: { readonly port: number; readonly setUp: (on: Deployment) => Promise<void> };
}

export class Deployment extends Watched {
  /** Files that are shown and kept with the units' logs, by name. */
  readonly otherLogs = new Map<string, string>();
  readonly #directory = temporaryDirectory("deployed");
  readonly #hosts = new Map<Place, Host>();
  readonly #units = new Map<string, Unit>();
  readonly #systemds = new Map<HostName, Systemd>();
  /** Kept, because a handshake for each question would be a load of its own. */
  readonly #connections = new Map<Place, Promise<AdminConnection>>();

  /** Resolves when the processes are started; `ready` waits for the cluster. */
  static async create(options: DeploymentOptions): Promise<Deployment> {
    const deployment = new Deployment(TicketsNetwork.create(options.others));
    process.once("exit", deployment.#removeFiles);
    try {
      await deployment.#setUp(options);
      return deployment;
    } catch (error) {
      await deployment.destroy();
      throw error;
    }
  }

  host(place: Place): Host {
    return this.#hosts.get(place) ?? assert.fail(place);
  }

  witness(place: Place): Unit {
    return this.#units.get(`w-${place}`) ?? assert.fail(place);
  }

  agent(host: HostName): Unit {
    return this.#units.get(`agent-${host}`) ?? assert.fail(host);
  }

  service(host: HostName): Unit {
    return this.#units.get(`service-${host}`) ?? assert.fail(host);
  }

  /** Takes the place of `agent` and `service`, with `underSystemd`. */
  systemd(host: HostName): Systemd {
    return this.#systemds.get(host) ?? assert.fail(host);
  }

  /** Sets up a further machine as a second host of that site. Its agent is not started. */
  async addHost(name: string, number: number, site: HostName): Promise<{ host: Host; agent: Unit }> {
    const { host, agent } = await this.#bootFurther(name, number, site);
    await this.certify(name, host);
    const file = "/etc/pointsman/agent.yaml";
    const model = parse(readFileSync(this.host(site).outside(file), "utf8"));
    const listen = this.network.lab.address(number);
    writeFileSync(host.outside(file), stringify({ ...model, agent: name, listen }));
    return { host, agent };
  }

  /** Sets up a further machine with a copy of that host's files and agent's state. Its agent is not started. */
  async cloneHost(name: string, number: number, original: HostName): Promise<{ host: Host; agent: Unit }> {
    const { host, agent } = await this.#bootFurther(name, number, original);
    for (const folder of ["/etc/pointsman", "/var/lib/pointsman-agent"])
      cpSync(this.host(original).outside(folder), host.outside(folder), { recursive: true });
    return { host, agent };
  }

  /** Issues a certificate for an agent of that name, and installs it at the host. */
  async certify(name: string, host: Host): Promise<void> {
    const { exit, stderr } = await command(["tls", "issue", "agent", name, "--dir", this.tlsFolder]);
    assert.equal(exit, 0, stderr);
    cpSync(join(this.tlsFolder, `agent-${name}`), host.outside("/etc/pointsman/tls"), { recursive: true });
  }

  /** Asks one witness. Throws when it gives no word. */
  async ask(place: Place, request: AdminRequest, timeoutMs = 5000): Promise<AdminResponse> {
    const kept = this.#connections.get(place) ?? this.connect(place);
    this.#connections.set(place, kept);
    try {
      return await (await kept).request(request, timeoutMs);
    } catch (error) {
      this.disconnect(place);
      throw error;
    }
  }

  async status(place: Place): Promise<StatusReport> {
    const answer = await this.ask(place, { kind: "status", linearizable: false });
    if (answer.kind !== "status") throw new Error(JSON.stringify(answer));
    return answer.status;
  }

  /** Runs the `pointsman` command that is installed at a host, against the witness there. */
  command(place: Place, words: readonly string[]): Promise<Ended> {
    const login = ["-a", this.adminAddress(place), "--identity", this.identityFile];
    return command([...words, ...login], { script: commandIn(this.host(place).root) });
  }

  /** Waits until one of these witnesses leads, and the others follow it and have caught up. */
  leader(among = PLACES): Promise<Place> {
    const look = async (): Promise<Place | undefined> => {
      const rafts = (await Promise.all(among.map((place) => this.status(place)))).map(({ raft }) => raft);
      const at = rafts.findIndex(({ role }) => role === "leader");
      const { leader, term, commit } = rafts[at] ?? {};
      const agree = rafts.every(
        (one) => one.leader === leader && one.term === term && one.applied === commit,
      );
      return agree ? among[at] : undefined;
    };
    return until(`one of ${among.join(", ")} leads and the others follow`, look, { everyMs: 250 });
  }

  /** Gives the lead to that witness. */
  async lead(place: Place): Promise<void> {
    await until(`w-${place} leads`, async () => {
      const leader = await this.leader();
      if (leader !== place) await this.ask(leader, { kind: "transfer", to: witnessId(`w-${place}`) });
      return leader === place;
    });
  }

  /** Waits until the leader's report on the group is as wanted. */
  report(what: string, isWanted: (report: GroupReport) => boolean, among = PLACES): Promise<GroupReport> {
    const look = async (): Promise<GroupReport> => {
      const [report] = (await this.status(await this.leader(among))).groups;
      if (report !== undefined && isWanted(report)) return report;
      throw new Error(JSON.stringify([report?.standing, report?.readiness]));
    };
    return until(what, look, { everyMs: 250 });
  }

  /** Waits until the primary serves, and nothing would hold a failover back. */
  async ready(): Promise<GroupReport> {
    const report = await this.report("the group is ready", ({ readiness }) => readiness?.state === "ready");
    await this.served(report.group.ticket.site as string as HostName);
    await this.expectTrueStatus("served");
    return report;
  }

  /** Compares these witnesses with the client. `own`: for a `service` that replaces the web service. */
  expectTrueStatus(
    outcome: Outcome,
    among = PLACES,
    own: Partial<Pick<Comparison, "groups" | "isServed">> = {},
  ): Promise<void> {
    const witnesses = among
      .filter((place) => isThisBuild(this.witness(place).startedFrom))
      .map((place) => [`w-${place}`, () => this.status(place)]);
    return expectTrueStatus(outcome, {
      groups: [GROUP],
      witnesses: Object.fromEntries(witnesses),
      isServed: () => this.isServed(),
      ...own,
    });
  }

  /** Waits until the leader has heard the agent after this call. */
  async heard(host: HostName): Promise<void> {
    const fromMs = performance.now();
    const look = async (): Promise<boolean> => {
      const leader = await this.leader();
      const elapsedMs = performance.now() - fromMs;
      return (await this.status(leader)).agents.some(
        ({ agent, ageMs }) => agent === host && ageMs < elapsedMs,
      );
    };
    await until(`the leader hears agent ${host}`, look, { everyMs: 250 });
  }

  /** The lines in which the agent of a host told that it shut its gate. */
  shuts(host: HostName): string[] {
    const lines = readFileSync(this.agent(host).log, "utf8").split("\n");
    return lines.filter(tellsOfShutting);
  }

  /** The ends of the logs, for when something went wrong. */
  tails(lines = 20): string {
    const parts = this.#logs.map(([name, log]) => {
      if (!existsSync(log)) return `--- ${name} has no log`;
      return `--- ${name}\n${readFileSync(log, "utf8").trimEnd().split("\n").slice(-lines).join("\n")}`;
    });
    return parts.join("\n");
  }

  async destroy(): Promise<void> {
    this.stopWatching();
    for (const place of PLACES) this.disconnect(place);
    await Promise.all([...this.#units.values()].map((unit) => unit.powerOff()));
    for (const systemd of this.#systemds.values()) systemd.powerOff();
    this.network.destroy();
    process.off("exit", this.#removeFiles);
    this.#removeFiles();
  }

  get #logs(): readonly (readonly [name: string, file: string])[] {
    const typedAt = [...this.#hosts].filter(([, { transcript }]) => existsSync(transcript));
    return [
      ...[...this.#units, ...this.#systemds].map(([name, { log }]) => [name, log] as const),
      ...this.otherLogs,
      ...typedAt.map(([place, { transcript }]) => [`terminal-${place}`, transcript] as const),
    ];
  }

  /** POINTSMAN_E2E_KEEP names a directory that gets the logs first. */
  readonly #removeFiles = (): void => {
    const keep = process.env["POINTSMAN_E2E_KEEP"];
    for (const [name, log] of this.#logs)
      if (keep !== undefined && existsSync(log))
        cpSync(log, join(keep, basename(this.#directory), `${name}.log`));
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  };

  /** A new connection, which the caller closes. */
  async connect(place: Place): Promise<AdminConnection> {
    const trust = await readIdentityFile(this.identityFile);
    return connectAdmin(this.adminAddress(place), 2000, undefined, { trust });
  }

  disconnect(place: Place): void {
    this.#connections.get(place)?.then(
      (connection) => connection.close(),
      () => {},
    );
    this.#connections.delete(place);
  }

  get tlsFolder(): string {
    return join(this.#directory, "pointsman-tls");
  }

  get identityFile(): string {
    return join(this.tlsFolder, "admin-operator.pem");
  }

  adminAddress(place: Place): string {
    return `${this.network.lab.managementAddress(PLACE[place])}:${ADMIN_PORT}`;
  }

  async #bootFurther(name: string, number: number, like: HostName): Promise<{ host: Host; agent: Unit }> {
    const host = await Host.boot(this.network.lab, number, join(this.#directory, name));
    host.install(this.host(like).root);
    this.network.join(number);
    const agent = new Unit(host, `agent-${name}`, () => host.unitFile("pointsman-agent.service"));
    this.#units.set(`agent-${name}`, agent);
    return { host, agent };
  }

  async #setUp(options: DeploymentOptions): Promise<void> {
    const { root, delayMs, edit, diskOfC, unprivileged, underSystemd, service, sites = HOSTS } = options;
    const directory = this.#directory;
    const { lab } = this.network;
    this.network.join(PLACE.c);
    if (delayMs !== undefined) await lab.delay(delayMs);
    const address = (place: Place): string => lab.address(PLACE[place]);
    const isSite = (place: Place): place is HostName => sites.some((site) => site === place);
    const document = await writeFiles(root, directory, {
      sites: Object.fromEntries(sites.map((site) => [site, address(site)])),
      witnesses: PLACES.map(address),
      port: service?.port,
    });
    await edit?.(document, this.network);
    writeFileSync(join(directory, "pointsman.yaml"), stringify(document));

    for (const place of PLACES) {
      const disk = place === "c" && diskOfC !== undefined ? mkdtempSync(join(diskOfC, "lib-")) : undefined;
      const host = await Host.boot(lab, PLACE[place], join(directory, place), disk);
      this.#hosts.set(place, host);
      host.install(root);
      const copy = (from: string, to: string): void =>
        cpSync(join(directory, from), host.outside(`/etc/pointsman/${to}`), { recursive: true });
      const add = (name: string, file: () => string): void =>
        void this.#units.set(name, new Unit(host, name, file));
      const rule = `iifname mgmt tcp dport { ${ADMIN_PORT}, ${DASHBOARD_PORT} } dnat to ${address(place)}`;
      const input = `table ip admin { chain in { type nat hook prerouting priority -100; ${rule}; }; }`;
      lab.run(PLACE[place], "nft", ["-f", "-"], { input });
      copy("pointsman.yaml", "pointsman.yaml");
      copy(`pointsman-tls/w-${place}`, "tls");
      if (unprivileged === true) {
        host.witnessUid = NOBODY;
        for (const folder of [directory, host.outside("/etc/pointsman/tls")]) chmodSync(folder, 0o755);
        chownSync(host.outside("/etc/pointsman/tls/witness.key"), NOBODY, 0);
      }
      add(`w-${place}`, () => host.unitFile("pointsman@.service").replaceAll("%i", `w-${place}`));
      if (!isSite(place)) continue;
      copy(`agent-${place}.yaml`, "agent.yaml");
      copy(`pointsman-tls/agent-${place}`, "tls");
      if (underSystemd !== undefined) {
        this.#systemds.set(place, new Systemd(host));
        await this.systemd(place).boot();
        await underSystemd(this, place);
        continue;
      }
      add(`agent-${place}`, () => host.unitFile("pointsman-agent.service"));
      add(`service-${place}`, () => `ExecStart="${[process.execPath, ...serviceWords(place)].join('" "')}"`);
    }
    await service?.setUp(this);
    const start = (host: HostName): Promise<unknown> =>
      this.#systemds.get(host)?.run("systemctl enable --now pointsman-agent") ??
      Promise.all([service === undefined && this.service(host).start(), this.agent(host).start()]);
    // In the order of the commands that `init` prints.
    await Promise.all(sites.map(start));
    await Promise.all(PLACES.map((place) => this.witness(place).start()));
    if (service === undefined) this.watch(VIP);
  }
}

/** Runs `body` with a deployment; when it fails, the ends of the logs are printed with it. */
export async function withDeployment<T>(
  options: DeploymentOptions,
  body: (deployment: Deployment) => Promise<T>,
): Promise<T> {
  const deployment = await Deployment.create(options);
  try {
    return await body(deployment);
  } catch (error) {
    process.stderr.write(`${deployment.tails()}\n`);
    throw error;
  } finally {
    await deployment.destroy();
  }
}
