/** Redis and Valkey without systemd, for the cases. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, watch, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../support/until.js";
import { HOSTS, type HostName } from "../tickets/network.js";
import { ASYNC, on } from "./cases.js";
import type { Activity, Contents, Defect, Kind, Repair, Server, ServerPlace } from "./kind.js";
import type { Act } from "./play.js";
import { open, PASSWORD, PORT } from "./redis-client.js";
import { LARGE_CASES } from "./redis-load.js";
import { tlsCases } from "./redis-tls.js";

const HOME = "/var/lib/redis";
const DATA = `${HOME}/data`;
const CONFIG = `${HOME}/server.conf`;
const BACKLOG_BYTES = 2 << 20;

/** What the guide asks for, with a smaller backlog. */
const REQUIRED = `
bind * -::*
appendonly yes
repl-backlog-size ${BACKLOG_BYTES}
repl-diskless-sync-delay 0
user pointsman on >${PASSWORD} +@all
masteruser pointsman
masterauth ${PASSWORD}
`;

/** The delay, in µs for each key, makes a copy long enough to interrupt. */
const OWN = `
dir ${DATA}
logfile ${HOME}/server.log
pidfile ${HOME}/server.pid
requirepass ${PASSWORD}
rdb-key-save-delay 100000
`;

const SIGNS: Record<Activity, RegExp> = {
  shutdown: /Before turning into a replica/,
  promotion: /MODE enabled/,
  rewind: /Full resync from/,
  copy: /Full resync from/,
};

export class Redis implements Server {
  readonly settings: object;
  readonly log: string;
  readonly home = HOME;
  readonly program: string;
  readonly #place: ServerPlace;

  constructor(kind: string, place: ServerPlace) {
    const { host, site, bin, addresses } = place;
    this.#place = place;
    this.program = `${kind}-server`;
    const hosts = { a: `${addresses.a}:${PORT}`, b: `${addresses.b}:${PORT}` };
    const secretFile = `${HOME}/secret`;
    this.settings = { [kind]: { data: DATA, config: CONFIG, bin, hosts, user: "pointsman", secretFile } };
    this.log = host.outside(`${HOME}/server.log`);
    mkdirSync(this.#file(""), { recursive: true });
    writeFileSync(this.log, "");
    writeFileSync(host.outside(secretFile), PASSWORD, { mode: 0o600 });
    writeFileSync(host.outside(CONFIG), `${REQUIRED}${OWN}syslog-ident ${site}\n`);
    // With `everysec`, a kill can lose acknowledged writes. With `always`, a full disk makes the server exit.
    if (!place.hasSmallDisk) this.configure("appendfsync always");
    execFileSync("chown", ["-R", "redis:", host.outside(HOME)]);
  }

  /** For its next start. */
  configure(lines: string): void {
    appendFileSync(this.#place.host.outside(CONFIG), `${lines}\n`);
  }

  async create(): Promise<void> {
    await this.start();
    await this.fill(1);
  }

  async copy(from: HostName): Promise<void> {
    this.configure(`replicaof ${this.#place.addresses[from]} ${PORT}`);
    await this.start();
    await until("the replica streams", async () => /link_status:up/.test(await this.call("INFO")));
  }

  async start(...words: string[]): Promise<void> {
    const { host, bin } = this.#place;
    const asOwner = ["setpriv", "--reuid=redis", "--regid=redis", "--init-groups"];
    await host.run([...asOwner, join(bin, this.program), CONFIG, "--daemonize", "yes", ...words]);
    await until("the database answers", () => this.call("PING"));
  }

  async shutDown(): Promise<void> {
    this.#place.host.kill(this.program, "SIGTERM");
  }

  kill(): void {
    assert.ok(this.#place.host.kill(this.program) > 0, "the database was not running");
  }

  async destroy(): Promise<void> {
    await until("the database ends", () => this.#place.host.kill(this.program) === 0, { everyMs: 5 });
  }

  async promote(): Promise<void> {
    await this.call("REPLICAOF", "NO", "ONE");
  }

  async restartReadOnly(): Promise<void> {
    await this.call("SHUTDOWN", "NOSAVE").catch(() => {});
    await this.destroy();
    await this.start("--replicaof", "127.0.0.1", "0");
  }

  erase(): void {
    for (const name of readdirSync(this.#file(""))) rmSync(this.#file(name), { recursive: true });
  }

  eraseLog(): void {
    for (const name of readdirSync(this.#file("appendonlydir")))
      if (name.endsWith(".incr.aof")) rmSync(this.#file(`appendonlydir/${name}`));
  }

  async rewriteLog(): Promise<void> {
    await until("a rewrite begins", () => this.call("BGREWRITEAOF"));
    await until("it ends", async () =>
      /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(await this.call("INFO")),
    );
  }

  async outrunStandby(): Promise<void> {
    await this.call("PUBLISH", "nobody", "x".repeat(2 * BACKLOG_BYTES));
  }

  async dropStandby(): Promise<void> {
    assert.equal(await this.call("CLIENT", "KILL", "TYPE", "replica"), 1);
  }

  async impair(defect: Defect): Promise<() => Promise<void>> {
    assert.equal(defect, "unpromotable");
    await this.call("ACL", "SETUSER", "pointsman", "-replicaof");
    return () => this.call("ACL", "SETUSER", "pointsman", "+@all");
  }

  async refuseLogins(): Promise<() => Promise<void>> {
    const client = await open(this.#place.managementAddress);
    const [, before] = (await client.call("CONFIG", "GET", "maxclients")) as [string, string];
    await client.call("CONFIG", "SET", "maxclients", 1);
    return async () => {
      await client.call("CONFIG", "SET", "maxclients", before).finally(() => client.disconnect());
    };
  }

  async refuseWrites(): Promise<Repair> {
    await this.call("CLIENT", "PAUSE", "100000", "WRITE");
    return () => this.call("CLIENT", "UNPAUSE");
  }

  readonly burdens = {
    "a full pool": () => this.refuseLogins(),
    maxmemory: async () => {
      await this.call("CONFIG", "SET", "maxmemory", "1");
      return () => this.call("CONFIG", "SET", "maxmemory", "0");
    },
    "a busy script": async () => {
      const ended = assert.rejects(this.call("EVAL", "while true do end", "0"), /killed/);
      return () => Promise.all([this.call("SCRIPT", "KILL"), ended]);
    },
  };

  async fill(bytes: number): Promise<void> {
    await this.call(
      "APPEND",
      "filling",
      randomBytes(16)
        .toString("hex")
        .repeat(Math.ceil(bytes / 32)),
    );
  }

  /** These take only milliseconds, which polling would miss. */
  during(activity: Activity): Promise<void> {
    const from = readFileSync(this.log).length;
    return new Promise((resolve, reject) => {
      const watcher = watch(this.log, { signal: AbortSignal.timeout(45_000) }, () => {
        if (!SIGNS[activity].test(readFileSync(this.log).toString("utf8", from))) return;
        resolve();
        watcher.close();
      }).on("close", () => reject(new Error(`no ${activity} at ${this.#place.site}`)));
    });
  }

  async isWritable(): Promise<boolean> {
    return (await this.call<string[]>("ROLE"))[0] === "master";
  }

  async has(id: number): Promise<boolean> {
    return (await this.call("LPOS", "numbers", `${id}`)) !== null;
  }

  async contents(): Promise<Contents> {
    const ids = (await this.call<string[]>("LRANGE", "numbers", "0", "-1")).map(Number);
    const filling = await this.call(
      "EVAL_RO",
      "return redis.sha1hex(redis.call('GET', KEYS[1]) or '')",
      "1",
      "filling",
    );
    return { ids: ids.sort((one, other) => one - other), filling };
  }

  async call<T = string>(name: string, ...words: string[]): Promise<T> {
    const client = await open(this.#place.managementAddress);
    return client.call(name, ...words).finally(() => client.disconnect()) as Promise<T>;
  }

  #file(name: string): string {
    return this.#place.host.outside(join(DATA, name));
  }
}

/** The writers pause, because what the replica lacks could not be counted afterwards. */
function restartsEmpty(hasAgents: boolean): Act {
  return async ({ on, servers, writers }, { primary, standby }) => {
    for (const site of HOSTS) await (servers[site] as Redis).call("CONFIG", "REWRITE");
    writers.run([]);
    await sleep(500);
    const before = await servers[standby].contents();
    if (!hasAgents) await Promise.all(HOSTS.map((site) => on.agent(site).powerOff()));
    await servers[primary].destroy();
    servers[primary].erase();
    await servers[primary].start();
    // A replica reconnects every second.
    await sleep(2000);
    assert.deepEqual(await servers[standby].contents(), before);
    writers.run();
    if (!hasAgents) await Promise.all(HOSTS.map((site) => on.agent(site).start()));
    await writers.served(standby);
  };
}

function kindOf(name: string, versions: Kind["versions"]): Kind {
  const noReplay =
    "a replica stores nothing for later replay: what it has not applied is lag, as in standby-beyond-loss";
  return {
    name,
    port: PORT,
    home: HOME,
    versions,
    rowBytes: "*3 $5 rpush $7 numbers $1 1 ".replaceAll(" ", "\r\n").length,
    client: new URL("./redis-client.js", import.meta.url).href,
    promotion: { mark: /# promoted/, open: /\$2\s+NO\s+\$3\s+ONE/ },
    whyAsynchronous: "a write is acknowledged before any replica has it",
    inapplicable: {
      "async/standby-paused": noReplay,
      "async/standby-slow": noReplay,
      "async/rejoin-killed-in-rewind": "there is no rewind, only the full sync of rejoin-killed-in-copy",
      "writes/inodes-run-out": "the server goes on appending to its open file, so nothing has to move",
    },
    cases: [
      ...on("async", ASYNC, {
        "restarted-empty": restartsEmpty(true),
        "restarted-empty-without-agents": restartsEmpty(false),
      }),
      ...tlsCases(name),
      ...(name === "redis" ? LARGE_CASES : []),
    ],
    server: (place) => new Redis(name, place),
  };
}

export const REDIS = kindOf("redis", { debian: "/usr/bin" });
export const VALKEY = kindOf("valkey", { newest: "/opt/pointsman-valkey/bin" });
