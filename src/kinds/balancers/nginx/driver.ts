/**
 * The servers of one `upstream` block of nginx, in an included file that belongs to the agent.
 *
 * A change is written, tested with `nginx -T`, and loaded with SIGHUP. nginx does not say whether a reload worked, so
 * the agent waits until new workers have replaced the old ones, and only then marks the file as loaded.
 */
import { access, constants, readdir, readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { endianness } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { BALANCER_TOOL_MS_MAX } from "../../../io/limits/host.js";
import { Deadline } from "../../../io/net/deadline.js";
import { formatHostPort } from "../../../io/net/host-port.js";
import { type Balancer, type BalancerBase, BalancerError, type Server, type Setting } from "../contract.js";
import { parseSetting, readText, runBalancerTool, settingLine, unwritable, writeText } from "../tools.js";

const LOADED = "# loaded\n";
const POLL_INTERVAL_MS = 20;

export interface NginxConfig extends BalancerBase {
  readonly kind: "nginx";
  /** The file that the agent writes, and an `upstream` block includes. */
  readonly file: string;
  /** nginx's own configuration file. Null: its default. */
  readonly config: string | null;
  readonly pidFile: string;
}

export class Nginx implements Balancer {
  readonly isTcp = true;
  readonly #config: NginxConfig;

  constructor(config: NginxConfig) {
    this.#config = config;
  }

  /** nginx does not start without the file. */
  async prepare(): Promise<void> {
    const { file } = this.#config;
    if ((await readText(file)) === null) await writeText(file, this.#serverLines(null));
  }

  async read(): ReturnType<Balancer["read"]> {
    const text = await readText(this.#config.file);
    const setting = parseSetting(text);
    return { setting, isInForce: setting !== null && text === this.#textOf(setting) + LOADED };
  }

  async check(): Promise<void> {
    const { file } = this.#config;
    await access(dirname(file), constants.W_OK).catch((error: NodeJS.ErrnoException) => {
      throw unwritable(file, error);
    });
    await this.#test();
    await this.#master();
  }

  async set(setting: Setting): Promise<void> {
    const { file } = this.#config;
    const before = await readText(file);
    const text = this.#textOf(setting);
    await writeText(file, text);
    try {
      await this.#test();
    } catch (error) {
      // The next start of nginx must not fail because of this file.
      await writeText(file, before ?? this.#serverLines(null));
      throw error;
    }
    await this.#reload();
    await writeText(file, text + LOADED);
  }

  /** nginx has no count by server, so the kernel's established connections are counted. */
  async sessions(servers: readonly Server[]): Promise<number> {
    const remotes = new Set(servers.map(kernelAddress));
    const tables = await Promise.all(["/proc/net/tcp", "/proc/net/tcp6"].map(readText));
    const rows = tables.flatMap((table) => table?.split("\n") ?? []).map((line) => line.trim().split(/ +/));
    return rows.filter(([, , remote = "", state]) => state === "01" && remotes.has(remote)).length;
  }

  #textOf(setting: Setting): string {
    return `${settingLine(setting)}\n${this.#serverLines(setting.site)}`;
  }

  /** Other sites are `down` and never `backup`: otherwise nginx would fail over to them by itself. */
  #serverLines(site: string | null): string {
    const lines = this.#config.servers.map((server) => {
      const words = [formatHostPort(server), ...server.parameters, ...(server.site === site ? [] : ["down"])];
      return `server ${words.join(" ")}; # site ${server.site}\n`;
    });
    return `# The Pointsman agent writes this file, and undoes changes to it.\n${lines.join("")}`;
  }

  async #test(): Promise<void> {
    const { file, config } = this.#config;
    const dump = await runBalancerTool(["nginx", "-T", "-q", ...(config === null ? [] : ["-c", config])]);
    if (dump?.includes(`# configuration file ${file}:`) === false)
      throw new BalancerError(`nginx does not read ${file}: add \`include ${file};\` to the upstream block`);
  }

  async #reload(): Promise<void> {
    const master = await this.#master();
    const old = await workersOf(master);
    signal(master, "SIGHUP");
    const deadline = Deadline.in(BALANCER_TOOL_MS_MAX);
    while (deadline.leftMs > 0) {
      await sleep(POLL_INTERVAL_MS);
      const workers = await workersOf(master);
      if (workers.length > 0 && !workers.some((pid) => old.includes(pid))) return;
    }
    throw new BalancerError("nginx did not start new workers after the reload: look at its error log");
  }

  async #master(): Promise<number> {
    const { pidFile } = this.#config;
    const pid = Number(await readText(pidFile));
    // The file may be stale, and its pid may now belong to another process.
    if (!(await titleOf(pid)).startsWith("nginx: master process"))
      throw new BalancerError(
        `nginx is not running, or its pid is not in ${pidFile}: start it, or correct \`pidFile\``,
        "balancer_down",
      );
    signal(pid, 0);
    return pid;
  }
}

function signal(pid: number, name: "SIGHUP" | 0): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new BalancerError(
      `the agent may not signal nginx (${code}): run both as the same user, or give it CAP_KILL`,
    );
  }
}

/** Empty: there is no such process. */
async function titleOf(pid: number): Promise<string> {
  const line = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  return line.replaceAll("\0", " ").trim();
}

/** The workers that accept connections; one that only finishes its old ones has another title. */
async function workersOf(master: number): Promise<number[]> {
  const workers: number[] = [];
  for (const pid of await candidatesOf(master)) {
    if ((await titleOf(pid)) !== "nginx: worker process") continue;
    const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
    if (status.includes(`\nPPid:\t${master}\n`)) workers.push(pid);
  }
  return workers;
}

/** The children of a process, or all processes where the kernel does not list those. */
async function candidatesOf(parent: number): Promise<number[]> {
  const children = await readFile(`/proc/${parent}/task/${parent}/children`, "utf8").catch(() => null);
  return (children?.split(" ") ?? (await readdir("/proc"))).map(Number).filter((pid) => pid > 0);
}

/** As /proc/net/tcp writes an address: words of 32 bits in the machine's byte order, then the port. */
function kernelAddress({ host, port }: Server): string {
  const bytes = isIPv6(host) ? Buffer.from(ipv6Hex(host), "hex") : Buffer.from(host.split(".").map(Number));
  if (endianness() === "LE") bytes.swap32();
  return `${bytes.toString("hex")}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
}
