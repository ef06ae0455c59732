/**
 * Hosts on one network segment: each in a namespace of its own, joined by a switch (a bridge), as the machines of one
 * rack are.
 *
 *   host 1 (10.77.0.1, fd77::1) --.
 *   host 2 (10.77.0.2, fd77::2) ----- bridge
 *   host 3 (10.77.0.3, fd77::3) --'
 *
 * `netns.ts` joins sites by a router; this is for what a router hides: ARP, neighbour discovery, addresses that move
 * from one host to another. Each host's interface is `eth0`. Names begin as those of `netns.ts`, so leftovers are
 * removed there too.
 */
import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from "node:child_process";
import { removeLeftovers } from "./netns.js";

let count = 0;

export class Segment {
  readonly #name: string;
  readonly #hosts: number;
  readonly #children = new Set<ChildProcess>();
  #isDestroyed = false;

  private constructor(hosts: number) {
    count += 1;
    this.#name = `pml${process.pid}-seg${count}`;
    this.#hosts = hosts;
  }

  /** Builds it; `destroy` removes it. Hosts are numbered from 1. */
  static create(hosts: number): Segment {
    removeLeftovers();
    const segment = new Segment(hosts);
    process.once("exit", segment.destroy);
    try {
      segment.#build();
    } catch (error) {
      segment.destroy();
      throw error;
    }
    return segment;
  }

  namespace(host: number): string {
    return `${this.#name}-${host}`;
  }

  address(host: number): string {
    return `10.77.0.${host}`;
  }

  /** Runs a command on a host to its end; gives what it wrote. Throws when it fails. */
  run(host: number, command: string, args: readonly string[], input = ""): string {
    return execFileSync("ip", ["netns", "exec", this.namespace(host), command, ...args], {
      encoding: "utf8",
      input,
      stdio: ["pipe", "pipe", "pipe"],
      timeout: 30_000,
    });
  }

  /** Starts a process on a host; it is killed with the segment. */
  spawn(host: number, command: string, args: readonly string[], options: SpawnOptions = {}): ChildProcess {
    const child = spawn("ip", ["netns", "exec", this.namespace(host), command, ...args], options);
    this.#children.add(child);
    child.once("exit", () => this.#children.delete(child));
    return child;
  }

  /** Pulls the host's cable out of the switch, or puts it back. */
  plug(host: number, isIn: boolean): void {
    ip(["-n", `${this.#name}-0`, "link", "set", `h${host}`, isIn ? "up" : "down"]);
  }

  readonly destroy = (): void => {
    if (this.#isDestroyed) return;
    process.off("exit", this.destroy);
    this.#isDestroyed = true;
    for (const child of this.#children) child.kill("SIGKILL");
    for (let host = 0; host <= this.#hosts; host++) {
      try {
        for (const pid of ip(["netns", "pids", this.namespace(host)]).split("\n")) {
          if (pid !== "") process.kill(Number(pid), "SIGKILL");
        }
        ip(["netns", "del", this.namespace(host)]);
      } catch {
        // It is gone, or was never made.
      }
    }
  };

  #build(): void {
    const middle = this.namespace(0);
    ip(["netns", "add", middle]);
    // A bridge would otherwise borrow the MAC address of a port, and change it when that port is cut.
    ip(["-n", middle, "link", "add", "br0", "address", "02:00:00:00:00:fe", "type", "bridge"]);
    ip(["-n", middle, "link", "set", "br0", "up"]);
    for (let host = 1; host <= this.#hosts; host++) {
      const inside = this.namespace(host);
      ip(["netns", "add", inside]);
      // A new namespace takes over ip_forward from its parent, and a host that forwards hides a missing announcement.
      this.run(host, "sh", ["-c", "echo 0 > /proc/sys/net/ipv4/ip_forward"]);
      ip(["-n", middle, "link", "add", `h${host}`, "type", "veth", "peer", "name", "eth0", "netns", inside]);
      ip(["-n", middle, "link", "set", `h${host}`, "master", "br0", "up"]);
      ip(["-n", inside, "link", "set", "lo", "up"]);
      ip(["-n", inside, "addr", "add", `${this.address(host)}/24`, "dev", "eth0"]);
      ip(["-n", inside, "addr", "add", `fd77::${host}/64`, "dev", "eth0", "nodad"]);
      ip(["-n", inside, "link", "set", "eth0", "up"]);
    }
  }
}

function ip(args: readonly string[]): string {
  return execFileSync("ip", args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}
