/**
 * The network of the agents' tests: the witnesses' own network, which can be cut, and the segment on which clients find
 * the address that moves.
 *
 *   witnesses' network (netns.ts): host a, host b, tie-breaker c, joined by a router; every direction can be cut
 *   segment 10.60.0.0/24:          host a (.1), host b (.2), router (.254); the address that moves is .100
 *   clients 10.61.0.0/24:          behind that router, which keeps an ARP entry for the address as any router does
 *   lines 10.70.1.0/30, .2.0/30:   from the clients' machine straight to each host, so that each kernel can be asked by
 *                                  itself whether it would serve
 *
 * Hosts do not forward: otherwise the old one would hand on what still comes to it, and hide a missing announcement.
 */
import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from "node:child_process";
import { NetLab } from "../../../support/netns.js";

/** Hosts that can serve, by their number in the lab; the tie-breaker is 3. */
export const HOST = { a: 1, b: 2 } as const;
export type HostName = keyof typeof HOST;
export const HOSTS: readonly HostName[] = ["a", "b"];

/** The address that moves. */
export const VIP = "10.60.0.100";

let count = 0;

export class TicketsNetwork {
  readonly lab: NetLab;
  readonly #middle: string;
  readonly #client: string;
  readonly #children = new Set<ChildProcess>();
  #destroyed = false;
  readonly #onExit = (): void => this.destroy();

  private constructor(lab: NetLab) {
    this.lab = lab;
    count += 1;
    this.#middle = `pml${process.pid}-tix${count}m`;
    this.#client = `pml${process.pid}-tix${count}c`;
  }

  /**
   * Builds it, with so many machines besides the two hosts and the tie-breaker. Whatever happens to this process (but
   * SIGKILL), it is removed with it.
   */
  static create(others = 0): TicketsNetwork {
    const network = new TicketsNetwork(NetLab.create({ sites: 3 + others, management: true }));
    process.once("exit", network.#onExit);
    try {
      network.#build();
    } catch (error) {
      network.destroy();
      throw error;
    }
    return network;
  }

  /** A host's own address on the segment. */
  static address(host: HostName): string {
    return `10.60.0.${HOST[host]}`;
  }

  /** Where the clients' machine asks a host directly. */
  static lineTo(host: HostName | number): { readonly near: string; readonly far: string } {
    const number = numberOf(host);
    return { near: `10.70.${number}.2`, far: `10.70.${number}.1` };
  }

  /** Starts a program on the clients' machine; killed with the network. */
  spawnClient(command: string, args: readonly string[], options: SpawnOptions = {}): ChildProcess {
    return this.#adopt(spawn("ip", ["netns", "exec", this.#client, command, ...args], options));
  }

  /** Starts a program on the router; killed with the network. */
  spawnRouter(command: string, args: readonly string[], options: SpawnOptions = {}): void {
    this.#adopt(spawn("ip", ["netns", "exec", this.#middle, command, ...args], options));
  }

  /** Pulls a host's cable out of the segment, or puts it back. */
  plug(host: HostName, isIn: boolean): void {
    ip(["-n", this.#middle, "link", "set", `h${HOST[host]}`, isIn ? "up" : "down"]);
  }

  /** Cuts the segment behind a host's switch, so that its own link stays up, or joins it again. */
  bridge(host: HostName | number, isJoined: boolean): void {
    ip([
      "-n",
      this.#middle,
      "link",
      "set",
      `h${numberOf(host)}`,
      ...(isJoined ? ["master", "br0"] : ["nomaster"]),
    ]);
  }

  /** Puts a machine on the segment. The tie-breaker needs that for its client check. */
  join(number: number): void {
    const inside = this.lab.namespace(number);
    ip(["-n", this.#middle, "link", "add", `h${number}`, "type", "veth", "peer", "lan0", "netns", inside]);
    ip(["-n", this.#middle, "link", "set", `h${number}`, "master", "br0", "up"]);
    ip(["-n", inside, "addr", "add", `10.60.0.${number}/24`, "dev", "lan0"]);
    ip(["-n", inside, "link", "set", "lan0", "up"]);
    ip(["-n", inside, "route", "add", "10.61.0.0/24", "via", "10.60.0.254"]);
  }

  /** Lays a line from the clients' machine straight to a machine. */
  addLine(number: number): void {
    const client = this.#client;
    const inside = this.lab.namespace(number);
    const { near, far } = TicketsNetwork.lineTo(number);
    const line = `line${number}`;
    ip(["-n", client, "link", "add", line, "type", "veth", "peer", "name", "line0", "netns", inside]);
    ip(["-n", client, "addr", "add", `${near}/30`, "dev", line]);
    ip(["-n", client, "link", "set", line, "up"]);
    ip(["-n", inside, "addr", "add", `${far}/30`, "dev", "line0"]);
    ip(["-n", inside, "link", "set", "line0", "up"]);
    // What the clients' machine sends from that end goes straight to that host, also to the address that moves.
    ip(["-n", client, "rule", "add", "from", near, "lookup", `${100 + number}`]);
    ip(["-n", client, "route", "add", "default", "via", far, "table", `${100 + number}`]);
  }

  destroy(): void {
    if (this.#destroyed) return;
    this.#destroyed = true;
    process.off("exit", this.#onExit);
    for (const child of this.#children) child.kill("SIGKILL");
    for (const name of [this.#client, this.#middle]) {
      try {
        ip(["netns", "del", name]);
      } catch {
        // It was never made.
      }
    }
    this.lab.destroy();
  }

  #adopt(child: ChildProcess): ChildProcess {
    this.#children.add(child);
    child.once("exit", () => this.#children.delete(child));
    return child;
  }

  #build(): void {
    const middle = this.#middle;
    const client = this.#client;
    for (const name of [middle, client]) {
      ip(["netns", "add", name]);
      ip(["-n", name, "link", "set", "lo", "up"]);
    }
    sysctl(middle, "net/ipv4/ip_forward", "1");
    sysctl(client, "net/ipv4/ip_forward", "0");
    // A bridge would otherwise borrow the MAC address of a port, and change it when that port is cut.
    ip(["-n", middle, "link", "add", "br0", "address", "02:00:00:00:00:fe", "type", "bridge"]);
    ip(["-n", middle, "link", "set", "br0", "up"]);
    ip(["-n", middle, "addr", "add", "10.60.0.254/24", "dev", "br0"]);
    ip(["-n", middle, "link", "add", "out", "type", "veth", "peer", "name", "eth0", "netns", client]);
    ip(["-n", middle, "addr", "add", "10.61.0.254/24", "dev", "out"]);
    ip(["-n", middle, "link", "set", "out", "up"]);
    ip(["-n", client, "addr", "add", "10.61.0.1/24", "dev", "eth0"]);
    ip(["-n", client, "link", "set", "eth0", "up"]);
    ip(["-n", client, "route", "add", "default", "via", "10.61.0.254"]);
    for (const host of HOSTS) {
      this.join(HOST[host]);
      this.addLine(HOST[host]);
    }
  }
}

function numberOf(host: HostName | number): number {
  return typeof host === "number" ? host : HOST[host];
}

function ip(args: readonly string[]): string {
  return execFileSync("ip", args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

function sysctl(namespace: string, name: string, value: string): void {
  execFileSync("ip", ["netns", "exec", namespace, "sh", "-c", `echo ${value} > /proc/sys/${name}`]);
}
