/**
 * A real Keepalived pair as a contestant, at its fastest settings. Its advertisements travel by unicast over the link
 * between the sites, so they meet the same delay and the same cuts as Pointsman's messages.
 */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { other } from "../../e2e/harness/tickets/acts.js";
import { HOST, HOSTS, type HostName, TicketsNetwork, VIP } from "../../e2e/harness/tickets/network.js";
import { clockMs, HTTP_PORT, PORT, serviceWords, Watched } from "../../e2e/harness/tickets/watched.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";
import type { Contestant } from "./contestant.js";

/** `process`: the kernel reports the service's exit. `http`: a script fetches its health page, as the witnesses do. */
type Check = "process" | "http";

export class Keepalived extends Watched implements Contestant {
  readonly watched: Watched = this;
  readonly directory = temporaryDirectory("keepalived");
  readonly periodMs: number;
  readonly #running = new Map<string, ChildProcess>();

  static async start(check: Check, delayMs: number | undefined): Promise<Keepalived> {
    const network = TicketsNetwork.create();
    if (delayMs !== undefined) await network.lab.delay(delayMs);
    return new Keepalived(network, check);
  }

  private constructor(network: TicketsNetwork, check: Check) {
    super(network);
    this.periodMs = check === "http" ? 1000 : 100;
    for (const host of HOSTS) {
      this.startService(host);
      writeFileSync(this.#file(host, "leave"), "0\n");
      writeFileSync(this.#file(host, "conf"), this.#configuration(host, check));
      const words = [
        ...["--dont-fork", "--vrrp", "--log-console", "--no-syslog", "-f", this.#file(host, "conf")],
        ...["-p", this.#file(host, "pid"), "-r", this.#file(host, "vrrp.pid")],
        // Not `ip netns exec`: process events can be subscribed to only from outside the namespace.
        `--namespace=${network.lab.namespace(HOST[host])}`,
      ];
      this.#run(`keepalived-${host}`, (options) => spawn("keepalived", words, options));
    }
    this.watch(VIP);
  }

  async calm(): Promise<void> {
    for (const host of HOSTS) writeFileSync(this.#file(host, "leave"), "0\n");
    const sinceMs = clockMs();
    await until("one Keepalived is master and serves, and the other is backup", async () => {
      for (const host of HOSTS) {
        const socket = connect(PORT, this.network.lab.managementAddress(HOST[host]));
        await once(socket, "data").finally(() => socket.destroy());
      }
      const last = this.answers.at(-1);
      if (last === undefined || last.sinceMs < sinceMs) return false;
      return HOSTS.every((host) => this.#state(host) === (host === last.from ? "MASTER" : "BACKUP"));
    });
  }

  killService(host: HostName): Promise<void> {
    return this.#end(`service-${host}`, "SIGKILL");
  }

  startService(host: HostName): void {
    const words = [`--title=${this.#processName(host)}`, ...serviceWords(host)];
    this.#run(`service-${host}`, (options) =>
      this.network.lab.spawn(HOST[host], process.execPath, words, options),
    );
  }

  /** The master resigns with an advertisement of priority 0. */
  async moveFrom(host: HostName): Promise<void> {
    writeFileSync(this.#file(host, "leave"), "1\n");
  }

  async destroy(): Promise<void> {
    this.stopWatching();
    await Promise.all([...this.#running.keys()].map((name) => this.#end(name, "SIGTERM")));
    this.network.destroy();
    removeDirectory(this.directory);
  }

  /** Both intervals are the shortest that Keepalived 2.2 accepts, and the highest priority has the shortest skew. */
  #configuration(host: HostName, check: Check): string {
    const address = (of: HostName): string => this.network.lab.address(HOST[of]);
    const tracker =
      check === "process"
        ? `vrrp_track_process service {
  process ${this.#processName(host)}
}`
        : `vrrp_script service {
  script "/usr/bin/curl -fs --noproxy ${address(host)} -o /dev/null http://${address(host)}:${HTTP_PORT}/"
  interval 1
  fall 1
  rise 1
}`;
    return `global_defs {
  vrrp_version 3
  vrrp_no_swap
  vrrp_higher_prio_send_advert true
  vrrp_garp_master_refresh 1
  script_user root
  enable_script_security
}
${tracker}
track_file leave {
  file ${this.#file(host, "leave")}
}
vrrp_instance shop {
  state BACKUP
  nopreempt
  interface c0
  virtual_router_id 51
  priority 254
  advert_int 0.01
  unicast_src_ip ${address(host)}
  unicast_peer {
    ${address(other(host))}
  }
  virtual_ipaddress {
    ${VIP}/24 dev lan0
  }
  track_${check === "process" ? "process" : "script"} {
    service weight 0
  }
  track_file {
    leave weight 0
  }
}
`;
  }

  /** Keepalived sees every process of the machine, so each service needs a name of its own. */
  #processName(host: HostName): string {
    return `web-${this.directory.slice(-6)}-${host}`;
  }

  #state(host: HostName): string | undefined {
    return [...readFileSync(this.#file(host, "log"), "utf8").matchAll(/Entering (\w+) STATE/g)].at(-1)?.[1];
  }

  #file(host: HostName, ending: string): string {
    return join(this.directory, `keepalived-${host}.${ending}`);
  }

  #run(name: string, start: (options: SpawnOptions) => ChildProcess): void {
    const log = openSync(join(this.directory, `${name}.log`), "a");
    const child = start({ stdio: ["ignore", log, log] });
    closeSync(log);
    this.#running.set(name, child);
    child.once("exit", () => this.#running.delete(name));
  }

  async #end(name: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.#running.get(name);
    if (child?.kill(signal)) await once(child, "exit");
  }
}
