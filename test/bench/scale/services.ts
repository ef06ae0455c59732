/**
 * The targets of all groups at one site: a single HAProxy that answers by itself, because a server in Node would take
 * a good part of the processors that are measured. It listens on every address, so it runs only inside a namespace.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { SERVICES, type SiteName } from "../../e2e/harness/document.js";
import type { NetLab } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { FIRST_PORT } from "./groups.js";

/** How a site is lost: nothing listens any more, or no packet is answered. */
export type Loss = "refused" | "silent";

/** The one site of the lab at which everything runs. */
export const HOST = 1;

export class Services {
  readonly #lab: NetLab;
  readonly #site: SiteName;
  readonly #file: string;
  readonly #ports: string;
  #server: ChildProcess | null = null;

  constructor(lab: NetLab, site: SiteName, directory: string) {
    this.#lab = lab;
    this.#site = site;
    this.#file = join(directory, `services-${site}.cfg`);
    this.#ports = `${FIRST_PORT[site]}-${FIRST_PORT[site] + SERVICES.length - 1}`;
  }

  get pid(): number {
    if (this.#server?.pid === undefined) throw new Error(`the services of site ${this.#site} do not run`);
    return this.#server.pid;
  }

  /** Starts them, or ends their loss; resolves when they answer. */
  async serve(): Promise<void> {
    this.#filter(`table inet silent_${this.#site} {}\ndelete table inet silent_${this.#site}`);
    if (this.#server !== null) return;
    const lines = [
      "global",
      "  nbthread 1",
      "  maxconn 4000",
      "frontend services",
      "  mode http",
      "  timeout client 30s",
      `  bind :${this.#ports}`,
      "  http-request return status 200",
    ];
    await writeFile(this.#file, `${lines.join("\n")}\n`);
    this.#server = this.#lab.spawn(HOST, "/usr/sbin/haproxy", ["-db", "-q", "-f", this.#file], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    const url = `http://${this.#lab.managementAddress(HOST)}:${FIRST_PORT[this.#site]}/`;
    await until(`the services of site ${this.#site} answer`, async () => (await fetch(url)).ok, {
      timeoutMs: 10_000,
    });
  }

  async lose(how: Loss): Promise<void> {
    if (how === "silent") {
      const chain = `chain in { type filter hook input priority 0; tcp dport ${this.#ports} drop; }`;
      return this.#filter(`table inet silent_${this.#site} { ${chain}; }`);
    }
    const server = this.#server;
    this.#server = null;
    if (server?.kill("SIGKILL")) await once(server, "exit");
  }

  #filter(script: string): void {
    this.#lab.run(HOST, "nft", ["-f", "-"], { input: `${script}\n` });
  }
}
