/**
 * Patroni as a contestant: one cluster with a member at each of the two sites, and its etcd at all three. A callback
 * moves the virtual address as soon as a member's role changes, so no balancer's check adds to the times.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DATA, HOME, OWN, PASSWORD, POSTGRESQL, Postgresql } from "../../e2e/harness/data/postgresql.js";
import { PORT } from "../../e2e/harness/data/postgresql-client.js";
import { DELAY_MS, other } from "../../e2e/harness/data/scene.js";
import { Writers } from "../../e2e/harness/data/writers.js";
import { PLACE, PLACES, type Place } from "../../e2e/harness/tickets/deployment.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { HOSTS, type HostName, TicketsNetwork, VIP } from "../../e2e/harness/tickets/network.js";
import { clockMs } from "../../e2e/harness/tickets/watched.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";
import { keepLogs } from "../failover/contestant.js";
import type { Contestant } from "./contestant.js";

/** The fastest are the lowest values that Patroni's manual allows, and a failover instead of a restart in place. */
export const PATRONI_SETTINGS = {
  default: { ttl: 30, loop_wait: 10, retry_timeout: 10, primary_start_timeout: 300 },
  fastest: { ttl: 20, loop_wait: 1, retry_timeout: 3, primary_start_timeout: 0 },
} as const;
type Settings = (typeof PATRONI_SETTINGS)[keyof typeof PATRONI_SETTINGS];

/** As .ci/long installs it. */
export const PATRONI = "/opt/pointsman-patroni/patroni";

const API_PORT = 8008;
const ETCD_PORT = { clients: 2379, peers: 2380 };
const CAPABILITIES = "+net_admin,+net_raw";
const AS_OWNER = [
  ...["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"],
  ...[`--inh-caps=${CAPABILITIES}`, `--ambient-caps=${CAPABILITIES}`, "env", `HOME=${HOME}`],
];

/** Patroni passes the event and the role, which older versions call `master`. */
const CALLBACK = `#!/bin/sh
case $1:$2 in
  on_start:master|on_start:primary|on_role_change:master|on_role_change:primary)
    ip address replace ${VIP}/24 dev lan0
    exec arping -q -U -c 3 -I lan0 ${VIP} ;;
  *) ip address flush to ${VIP}/32 ;;
esac
`;

interface Member {
  readonly name: string;
  readonly role: string;
  readonly timeline?: number;
  readonly lag?: number | string;
}

export class Patroni implements Contestant {
  readonly network = TicketsNetwork.create();
  readonly servers = {} as Record<HostName, Postgresql>;
  readonly writers = new Writers(this.network, POSTGRESQL.client, HOSTS);
  readonly #directory = temporaryDirectory("patroni");
  readonly #running = new Map<string, ChildProcess>();
  readonly #hosts: Host[] = [];
  readonly #settings: Settings;
  readonly #isSynchronous: boolean;

  private constructor(settings: Settings, isSynchronous: boolean) {
    this.#settings = settings;
    this.#isSynchronous = isSynchronous;
  }

  /** `bin`: PostgreSQL's programs. */
  static async start(settings: Settings, bin: string, isSynchronous: boolean): Promise<Patroni> {
    const patroni = new Patroni(settings, isSynchronous);
    try {
      await patroni.#setUp(bin);
      return patroni;
    } catch (error) {
      console.error(patroni.tails());
      await patroni.destroy();
      throw error;
    }
  }

  async settle(): Promise<HostName> {
    await this.#moveEtcdLeader();
    const fromMs = clockMs();
    this.writers.run();
    const look = async (): Promise<HostName | false> => {
      const members = await this.#members("a");
      const leader = members.find(({ role }) => role === "leader");
      const role = this.#isSynchronous ? "sync_standby" : "replica";
      // Patroni promotes only a standby whose last report was close to the leader's.
      const standby = members.find((one) => one.role === role && Number(one.lag) < 1 << 20);
      assert.ok(leader !== undefined && standby?.timeline === leader.timeline, JSON.stringify(members));
      const primary = leader.name as HostName;
      const row = this.writers.latest("outside", primary, fromMs);
      if (row === undefined || this.writers.latest(primary, primary, fromMs) === undefined) return false;
      const server = this.servers[other(primary)];
      return !(await server.isWritable()) && (await server.has(row.id)) && primary;
    };
    const primary = await until("Patroni's standby gets new rows", look, {
      everyMs: 250,
      timeoutMs: 180_000,
    });
    return primary;
  }

  async moveTo(site: HostName): Promise<void> {
    const body = JSON.stringify({ leader: other(site), candidate: site });
    const answer = await fetch(this.#url(other(site), "switchover"), { method: "POST", body });
    assert.ok(answer.ok, await answer.text());
  }

  signalManager(site: HostName, signal: NodeJS.Signals): void {
    assert.ok(this.#running.get(`patroni-${site}`)?.kill(signal), `Patroni does not run at ${site}`);
  }

  tails(): string {
    const tail = (name: string): string[] => readFileSync(this.#log(name), "utf8").split("\n").slice(-20);
    return [...this.#running.keys()].flatMap((name) => [`--- ${name}`, ...tail(name)]).join("\n");
  }

  async destroy(): Promise<void> {
    for (const child of this.#running.values()) child.kill("SIGKILL");
    for (const server of Object.values(this.servers)) await server.destroy();
    for (const host of this.#hosts) host.kill();
    this.network.destroy();
    keepLogs(this.#directory, `patroni-${this.#directory.slice(-6)}`);
    removeDirectory(this.#directory);
  }

  async #setUp(bin: string): Promise<void> {
    const { lab } = this.network;
    await lab.delay(DELAY_MS);
    const addresses = { a: lab.address(PLACE.a), b: lab.address(PLACE.b) };
    const peerUrl = (place: Place): string => `http://${lab.address(PLACE[place])}:${ETCD_PORT.peers}`;
    for (const place of PLACES) {
      const host = await Host.boot(lab, PLACE[place], join(this.#directory, place));
      this.#hosts.push(host);
      this.#run(`etcd-${place}`, host, [
        ...["etcd", `--name=${place}`, "--data-dir=/var/lib/etcd"],
        // The default since etcd 3.5. Without it, a member that returns forces an election.
        "--pre-vote",
        `--listen-client-urls=http://0.0.0.0:${ETCD_PORT.clients}`,
        `--advertise-client-urls=http://${this.#etcdAt(place)}`,
        `--listen-peer-urls=${peerUrl(place)}`,
        `--initial-advertise-peer-urls=${peerUrl(place)}`,
        `--initial-cluster=${PLACES.map((one) => `${one}=${peerUrl(one)}`).join()}`,
      ]);
      if (place === "c") continue;
      const managementAddress = lab.managementAddress(PLACE[place]);
      const where = { site: place, host, bin, addresses, managementAddress, hasSmallDisk: false };
      this.servers[place] = new Postgresql(where);
      writeFileSync(host.outside(`${HOME}/callback`), CALLBACK, { mode: 0o755 });
      writeFileSync(host.outside(`${HOME}/patroni.yml`), JSON.stringify(this.#configuration(place, bin)));
    }
    for (const site of HOSTS) {
      const server = this.servers[site];
      this.#run(`patroni-${site}`, server.place.host, [...AS_OWNER, PATRONI, `${HOME}/patroni.yml`]);
      if (site !== "a") continue;
      const leads = async (): Promise<boolean> => (await fetch(this.#url(site, "primary"))).ok;
      await until("Patroni has a leader", leads, { everyMs: 250, timeoutMs: 90_000 });
      await server.sql(OWN.sql);
    }
  }

  #configuration(site: HostName, bin: string): object {
    const address = this.network.lab.address(PLACE[site]);
    const settings = [...OWN.settings.matchAll(/^(\w+) = '?(.*?)'?$/gm)].map(([, name, value]) => [
      name,
      value,
    ]);
    const callback = `${HOME}/callback`;
    return {
      name: site,
      scope: "shop",
      etcd3: { hosts: PLACES.map((place) => this.#etcdAt(place)) },
      // A watchdog would reset the whole test machine.
      watchdog: { mode: "off" },
      restapi: { listen: `0.0.0.0:${API_PORT}`, connect_address: `${address}:${API_PORT}` },
      bootstrap: {
        initdb: ["no-locale"],
        dcs: {
          ...this.#settings,
          synchronous_mode: this.#isSynchronous,
          postgresql: { use_pg_rewind: true, parameters: { wal_keep_size: "128MB" } },
        },
      },
      postgresql: {
        listen: `*:${PORT}`,
        connect_address: `${address}:${PORT}`,
        data_dir: DATA,
        bin_dir: bin,
        use_unix_socket: true,
        basebackup: { checkpoint: "fast" },
        callbacks: { on_start: callback, on_stop: callback, on_role_change: callback },
        authentication: {
          superuser: { username: "postgres", password: PASSWORD },
          replication: { username: "replicator", password: PASSWORD },
        },
        parameters: Object.fromEntries(settings),
        pg_hba: [...OWN.access.trim().split("\n"), "host postgres,replication all all scram-sha-256"],
      },
    };
  }

  /** To the third site, where Pointsman's leader is too. */
  async #moveEtcdLeader(): Promise<void> {
    const ask = async (place: Place, path: string, body: object): Promise<Record<string, unknown>> => {
      const url = `http://${this.network.lab.managementAddress(PLACE[place])}:${ETCD_PORT.clients}`;
      const answer = await fetch(`${url}/v3/maintenance/${path}`, {
        method: "POST",
        body: JSON.stringify(body),
      });
      return (await answer.json()) as Record<string, unknown>;
    };
    await until("etcd's leader is at the third site", async () => {
      const { header, leader } = await ask("c", "status", {});
      const { member_id: targetID } = header as { readonly member_id: string };
      if (leader === targetID) return true;
      for (const site of HOSTS) await ask(site, "transfer-leadership", { targetID });
      return false;
    });
  }

  async #members(site: HostName): Promise<Member[]> {
    return ((await (await fetch(this.#url(site, "cluster"))).json()) as { members: Member[] }).members;
  }

  #url(site: HostName, path: string): string {
    return `http://${this.network.lab.managementAddress(PLACE[site])}:${API_PORT}/${path}`;
  }

  #etcdAt(place: Place): string {
    return `${this.network.lab.address(PLACE[place])}:${ETCD_PORT.clients}`;
  }

  #log(name: string): string {
    return join(this.#directory, `${name}.log`);
  }

  #run(name: string, host: Host, words: readonly string[]): void {
    const log = openSync(this.#log(name), "a");
    this.#running.set(name, host.spawn(words, { stdio: ["ignore", log, log] }));
    closeSync(log);
  }
}
