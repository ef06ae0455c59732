/** One Patroni member, for the cases. Each site has one etcd, which stands for a cluster that outlives any one host. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../support/until.js";
import type { Host } from "../tickets/host.js";
import type { HostName } from "../tickets/network.js";
import type { Defect, ServerPlace } from "./kind.js";
import { DATA, HOME, OWN, PASSWORD, POSTGRESQL, Postgresql, REQUIRED } from "./postgresql.js";
import { PORT } from "./postgresql-client.js";
import { other } from "./scene.js";

export const FILE = `${HOME}/patroni.yml`;
const AS_OWNER = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "env", `HOME=${HOME}`];
const API_PORT = 8008;
const ETCD_PORT = 2379;

/** The lines of a postgresql.conf, as Patroni's `parameters`. */
function parametersOf(settings: string): object {
  return Object.fromEntries(
    [...settings.matchAll(/^(\w+) = '?(.*?)'?$/gm)].map(([, name, value]) => [name, value]),
  );
}

interface Extras {
  /** Lines of postgresql.conf. */
  readonly settings: string;
  /** The first lines of pg_hba.conf. */
  readonly access: readonly string[];
  /** That of the replication role, without its name. */
  readonly login: object;
}

export class PatroniMember extends Postgresql {
  override readonly settings: object;
  readonly otherLog: string;
  readonly #version: string;
  readonly #bin: string;
  readonly #name: string;
  readonly #address: string;
  readonly #etcd: ChildProcess | null = null;
  #peer: PatroniMember | null = null;
  #extras: Extras = { settings: "", access: [], login: { password: PASSWORD } };

  /** With a name and an address, it is a further member of its site. */
  constructor(place: ServerPlace, name: string = place.site, address = place.addresses[place.site]) {
    // The version is that of Patroni or of PostgreSQL. The other is Debian's.
    const isPatronis = existsSync(join(place.bin, "patroni"));
    super({ ...place, bin: isPatronis ? (POSTGRESQL.versions["debian"] ?? "") : place.bin });
    const { host, site, addresses } = place;
    const bin = isPatronis ? place.bin : "/usr/bin";
    [this.#version, this.#bin, this.#name, this.#address] = [place.bin, bin, name, address];
    this.settings = { patroni: { config: FILE, data: DATA, bin, hosts: addresses } };
    this.otherLog = host.outside(`${DATA}.log`);
    this.#configure(other(site));
    if (name !== site) return;
    const url = `http://${address}:${ETCD_PORT}`;
    const words = [
      `--data-dir=${host.directory}/etcd`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
    ];
    this.#etcd = spawn(
      "setpriv",
      ["--pdeathsig=KILL", "nsenter", `--net=${host.network}`, "etcd", ...words],
      {
        stdio: "ignore",
      },
    );
  }

  /** Before its first start. */
  customise(extras: Extras): void {
    this.#extras = extras;
    this.#configure(other(this.place.site));
  }

  #configure(standbyOf: HostName | null): void {
    const { host, site, bin, addresses } = this.place;
    const parameters = {
      wal_keep_size: "128MB",
      max_slot_wal_keep_size: "256MB",
      wal_receiver_timeout: "15s",
    };
    const file = {
      name: this.#name,
      scope: site,
      etcd3: { host: `${addresses[site]}:${ETCD_PORT}` },
      watchdog: { mode: "off" },
      restapi: { listen: `0.0.0.0:${API_PORT}`, connect_address: `${this.#address}:${API_PORT}` },
      bootstrap: {
        initdb: ["no-locale"],
        dcs: {
          ttl: 20,
          loop_wait: 5,
          retry_timeout: 5,
          check_timeline: true,
          postgresql: { use_pg_rewind: true, parameters },
          ...(standbyOf && { standby_cluster: { host: addresses[standbyOf], port: PORT } }),
        },
      },
      postgresql: {
        listen: `*:${PORT}`,
        connect_address: `${this.#address}:${PORT}`,
        data_dir: DATA,
        bin_dir: bin,
        use_unix_socket: true,
        basebackup: { checkpoint: "fast" },
        authentication: {
          superuser: { username: "postgres", password: PASSWORD },
          replication: { username: "pointsman", ...this.#extras.login },
        },
        parameters: parametersOf(OWN.settings + this.#extras.settings),
        pg_hba: [
          ...this.#extras.access,
          ...OWN.access.trim().split("\n"),
          "host postgres,replication all all scram-sha-256",
        ],
      },
    };
    writeFileSync(host.outside(FILE), JSON.stringify(file));
  }

  override async create(): Promise<void> {
    await this.#bootstrap(null);
    await this.sql(REQUIRED.sql.replace(/CREATE ROLE.*/, "GRANT pg_checkpoint TO pointsman;") + OWN.sql);
  }

  override copy(from: HostName): Promise<void> {
    return this.#bootstrap(from);
  }

  async #bootstrap(standbyOf: HostName | null): Promise<void> {
    const { host, addresses, site } = this.place;
    this.#configure(standbyOf);
    const health = ["etcdctl", `--endpoints=${addresses[site]}:${ETCD_PORT}`, "endpoint", "health"];
    await until("etcd answers", () => host.run(health).then(() => true));
    await this.start();
    await until("Patroni has a cluster", () =>
      readFileSync(this.otherLog).includes("initialized a new cluster"),
    );
  }

  override async start(): Promise<void> {
    await this.place.host.run([
      ...AS_OWNER,
      "sh",
      "-c",
      `setsid -f ${this.#bin}/patroni ${FILE} >>${DATA}.log 2>&1`,
    ]);
    await until("Patroni starts PostgreSQL", () => this.sql("SELECT 1"), { everyMs: 100 });
  }

  override async shutDown(): Promise<void> {
    const { host } = this.place;
    host.kill("patroni", "SIGTERM");
    await until("Patroni ends", () => host.processes("patroni").length === 0);
    await super.shutDown();
  }

  override kill(): void {
    this.place.host.kill("patroni");
    super.kill();
  }

  override async destroy(): Promise<void> {
    await this.#peer?.destroy();
    // The agent of a further member would start it again.
    for (const program of ["node", "keepalived", "patroni"]) this.place.host.kill(program);
    if (this.#etcd?.kill("SIGKILL")) await once(this.#etcd, "exit");
    await super.destroy();
  }

  /** As the guide says. */
  override async promote(): Promise<void> {
    await this.alter("RESET synchronous_standby_names");
    await this.patch({ postgresql: { pre_promote: null } });
    await until("Patroni has loaded that", () => !this.#loaded.includes("pre_promote"));
    await this.patch({ standby_cluster: null });
    await until("Patroni promotes", () => this.isWritable());
  }

  /** Unless it has to ask the agent, Patroni leaves a leader read-only only in a standby cluster. */
  override async restartReadOnly(): Promise<void> {
    if (this.#loaded.includes("pre_promote")) return super.restartReadOnly();
    await this.patch({ standby_cluster: { restore_command: "false" } });
    await until("Patroni demotes", async () => !(await this.isWritable()));
  }

  override async impair(defect: Defect): Promise<() => Promise<void>> {
    if (defect === "unpromotable") return super.impair(defect);
    if (defect === "slow") {
      await this.patch({ standby_cluster: { recovery_min_apply_delay: "1h" } });
      return () => this.patch({ standby_cluster: { recovery_min_apply_delay: null } });
    }
    // Patroni resumes the replay, unless it is paused itself.
    await this.patch({ pause: true });
    await super.impair(defect);
    return () => this.patch({ pause: null });
  }

  async managed(): Promise<void> {
    await until(`Patroni runs at ${this.place.site}`, () => this.roles());
  }

  control(...words: string[]): Promise<void> {
    return this.place.host.run([...AS_OWNER, join(this.#bin, "patronictl"), "-c", FILE, ...words]);
  }

  /** Adds a member to this one's cluster, and destroys it with this one. */
  addPeer(name: string, host: Host, address: string, managementAddress: string): PatroniMember {
    this.#peer = new PatroniMember(
      { ...this.place, bin: this.#version, host, managementAddress },
      name,
      address,
    );
    return this.#peer;
  }

  /** The members' roles, by name, as the DCS has them. */
  async roles(): Promise<Record<string, string>> {
    const answer = await fetch(`http://${this.place.managementAddress}:${API_PORT}/cluster`);
    const { members } = (await answer.json()) as { members: { name: string; role: string }[] };
    return Object.fromEntries(members.map(({ name, role }) => [name, role]));
  }

  get #loaded(): string {
    return readFileSync(this.place.host.outside(`${DATA}/patroni.dynamic.json`), "utf8");
  }

  async patch(changes: object): Promise<void> {
    const url = `http://${this.place.managementAddress}:${API_PORT}/config`;
    await until(
      "Patroni takes the change",
      async () => (await fetch(url, { method: "PATCH", body: JSON.stringify(changes) })).ok,
    );
  }
}
