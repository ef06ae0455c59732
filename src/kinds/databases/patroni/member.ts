/** A PostgreSQL server under Patroni. Whenever the agent halts it, Patroni ends too, so only one is in charge. */

import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { SiteId } from "../../../core/base/ids.js";
import { exists, replaceFile } from "../../../io/files.js";
import { type HostPort, splitHostPort } from "../../../io/net/host-port.js";
import type { DatabasePlace } from "../contract.js";
import { DatabaseError } from "../error.js";
import { poll } from "../poll.js";
import { SECURITY_OPTION } from "../postgresql/conninfo.js";
import { Server } from "../postgresql/server.js";
import { type Settings, slotOf } from "../postgresql/settings.js";
import { Cluster } from "./cluster.js";
import { Daemon } from "./daemon.js";
import type { PatroniConfig, PatroniFile } from "./file.js";

const LOCATE_MS = 2000;

export class Member extends Server {
  override readonly isUnderPatroni = true;
  override readonly howToSet = (name: string, value: unknown): string =>
    name === "listen_addresses"
      ? "set Patroni's `postgresql.listen` to `*:PORT`"
      : `run \`patronictl edit-config -p ${name}=${value}\``;
  override readonly streamName =
    "coalesce((SELECT slot_name FROM pg_replication_slots WHERE active_pid = pid), '')";
  override readonly isUpstream: string = `strpos(current_setting('primary_conninfo'), sender_host) > 0
    AND '${slotOf(this.place.site)}' IN (slot_name, substring(conninfo from 'application_name=(\\w+)'))`;
  readonly file: PatroniFile;
  readonly daemon: Daemon;
  readonly cluster: Cluster;
  readonly #hosts: PatroniConfig["hosts"];
  readonly #located = new Map<SiteId, HostPort>();
  /** Marks the site's last primary. Patroni's crash recovery removes the signs of that from the data directory. */
  readonly #leadFile = join(this.place.stateDir, "last-primary");

  constructor(config: PatroniConfig, file: PatroniFile, place: DatabasePlace) {
    const { data, copy, passFile } = config;
    const hosts = Object.fromEntries(
      Object.entries(config.hosts).map(([site, [first = ""]]) => [site, first]),
    );
    const login = file.postgresql?.authentication?.replication ?? {};
    const user = login.username ?? "replicator";
    const security = Object.fromEntries(
      Object.entries(login).flatMap(([name, value]) =>
        value && SECURITY_OPTION.test(name) ? [[name, `${value}`]] : [],
      ),
    );
    const bin = file.postgresql?.bin_dir || null;
    super({ kind: "postgresql", data, hosts, copy, unit: null, bin, user, passFile, security }, place);
    this.file = file;
    this.daemon = new Daemon(config);
    this.cluster = new Cluster(config.config, file, this.daemon);
    this.#hosts = config.hosts;
  }

  override membersAt(site: SiteId): HostPort[] {
    return (this.#hosts[site] ?? []).map((address) => splitHostPort(address) as HostPort);
  }

  get #own(): Partial<HostPort> {
    const address = splitHostPort(this.file.postgresql?.connect_address ?? "", { defaultPort: 5432 });
    return typeof address === "string" ? {} : address;
  }

  /** The other members at this site. */
  get peers(): HostPort[] {
    const all = this.membersAt(this.place.site);
    const own = this.#own;
    return all.filter(({ host, port }) => all.length > 1 && (host !== own.host || port !== own.port));
  }

  /** Makes `address` lead to that site's primary or standby leader, if one answers. */
  async locate(site: SiteId, role: "primary" | "standby", signal: AbortSignal): Promise<void> {
    const members = this.membersAt(site);
    if (members.length === 1) return;
    const leads =
      role === "primary"
        ? "NOT pg_is_in_recovery()"
        : `current_setting('primary_slot_name') = '${slotOf(site)}'`;
    const answers = members.map(async (address) => {
      const answer = await this.remote(address, (session) =>
        session.run(`SELECT ${leads}`, signal, LOCATE_MS),
      );
      return answer === "t" ? address : Promise.reject();
    });
    await Promise.any(answers).then(
      (address) => this.#located.set(site, address),
      () => {},
    );
  }

  override address(site: SiteId): HostPort {
    return this.#located.get(site) ?? super.address(site);
  }

  protected override get ownHost(): string {
    return this.#own.host ?? super.ownHost;
  }

  /** These settings last until Patroni takes over. They name no slot, because another member may be using it. */
  override upstream(site: SiteId): Settings {
    return { ...super.upstream(site), primary_slot_name: "" };
  }

  #isAt(site: SiteId, hosts = "", port?: number | string): boolean {
    return this.membersAt(site).some(
      (one) => hosts.split(",").includes(one.host) && one.port === Number(port),
    );
  }

  override followed(conninfo: string): SiteId | undefined {
    const [, hosts, port] = / host=(\S+) port=(\d+)/.exec(conninfo) ?? [];
    return this.others.find((site) => this.#isAt(site, hosts, port));
  }

  /** What must differ in a postgresql.conf that a copy has brought. */
  override async serverArguments(): Promise<string[]> {
    const { listen = "", config_dir = this.config.data, parameters } = this.file.postgresql ?? {};
    const [, addresses = "", port = 5432] = /^(.*?)(?::(\d+))?$/.exec(listen) ?? [];
    return Object.entries({
      "config-file": join(config_dir, "postgresql.conf"),
      hba_file: resolve(config_dir, parameters?.hba_file ?? "pg_hba.conf"),
      ident_file: resolve(config_dir, parameters?.ident_file ?? "pg_ident.conf"),
      listen_addresses: addresses.replaceAll(/[[\]]/g, ""),
      port,
      cluster_name: this.file.scope,
    }).map(([name, value]) => `--${name}=${value}`);
  }

  override async halt(graceMs: number, signal: AbortSignal): Promise<void> {
    await this.daemon.end().finally(() => super.halt(graceMs, signal));
  }

  /** Never starts Patroni, which might rewind what has not been counted. */
  override async startReadOnly(signal: AbortSignal): Promise<void> {
    if (!(await this.daemon.isRunning())) return super.startReadOnly(signal);
    await this.requireDatabase();
    const answers = async (): Promise<boolean> =>
      (await this.role(signal)) !== null || this.cluster.wake().then(() => false);
    if (!(await poll(answers, signal, 5000)))
      throw new DatabaseError(`Patroni has not started PostgreSQL yet: see ${this.daemon.log}`);
  }

  /** Whether this member was its site's last primary, as far as its jobs have seen. */
  hasLed(): Promise<boolean> {
    return exists(this.#leadFile);
  }

  async recordLead(hasLed: boolean): Promise<void> {
    if (!hasLed) return rm(this.#leadFile, { force: true });
    await mkdir(this.place.stateDir, { recursive: true, mode: 0o700 });
    await replaceFile(this.#leadFile, "");
  }
}
