/**
 * The servers of one `upstream` block of nginx, in an included file that belongs to the agent.
 *
 * A change is written, tested with `nginx -T`, and loaded with SIGHUP. nginx does not say whether a reload worked, so
 * the agent waits until new workers have replaced the old ones, and only then marks the file as loaded.
 */
import { isIPv6 } from "node:net";
import { endianness } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { BALANCER_TOOL_MS_MAX } from "../../../io/limits/host.js";
import { Deadline } from "../../../io/net/deadline.js";
import { formatHostPort } from "../../../io/net/host-port.js";
import {
  type Balancer,
  type BalancerBase,
  BalancerError,
  type BalancerFinding,
  type Server,
  type Setting,
} from "../contract.js";
import { atRisk } from "../findings.js";
import { parseSetting, readText, runBalancerTool, settingLine, tryWrite, writeText } from "../tools.js";
import { type Dump, parseDump } from "./dump.js";
import { findErrorLog, lastReloadError } from "./error-log.js";
import { loadFindings } from "./loaded.js";
import { generationOf, masterOf, processFindings, signal, workersOf } from "./processes.js";
import { NOTICE, upstreamFindings } from "./upstreams.js";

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
  readonly skipsDeadServers = true;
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

  tryWrite(): Promise<void> {
    return tryWrite(this.#config.file);
  }

  async inspect(site: string | null): Promise<BalancerFinding[]> {
    const { pidFile } = this.#config;
    // As in a switch, a broken configuration is reported before a missing master.
    const running = await masterOf(pidFile).then(generationOf, () => null);
    const dump = await this.#test();
    const master = await masterOf(pidFile);
    if (dump === null)
      return [
        atRisk(
          "the agent cannot read all that `nginx -T` prints: check yourself that the upstream has no other servers",
        ),
      ];
    const [mainFile = ""] = dump.files.keys();
    return [
      ...(await processFindings(master, pidFile, mainFile)),
      ...upstreamFindings(dump, this.#config, site),
      ...(running === null ? [] : await loadFindings(master, running, dump)),
    ];
  }

  async set(setting: Setting): Promise<void> {
    const { file } = this.#config;
    const before = await readText(file);
    const text = this.#textOf(setting);
    await writeText(file, text);
    let dump: Dump | null;
    try {
      dump = await this.#test();
    } catch (error) {
      // The next start of nginx must not fail because of this file.
      await writeText(file, before ?? this.#serverLines(null));
      throw error;
    }
    await this.#reload(dump);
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
    return NOTICE + lines.join("");
  }

  /** Null: the configuration passes, but is too long or too odd to read, which must not stop a switch. */
  async #test(): Promise<Dump | null> {
    const { file, config } = this.#config;
    const dump = await runBalancerTool(["nginx", "-T", "-q", ...(config === null ? [] : ["-c", config])]);
    if (dump?.includes(`# configuration file ${file}:`) === false)
      throw new BalancerError(`nginx does not read ${file}: add \`include ${file};\` to the upstream block`);
    return dump === null ? null : parseDump(dump).catch(() => null);
  }

  async #reload(dump: Dump | null): Promise<void> {
    const master = await masterOf(this.#config.pidFile);
    const log = await findErrorLog(dump, master);
    const old = await workersOf(master);
    signal(master, "SIGHUP");
    const deadline = Deadline.in(BALANCER_TOOL_MS_MAX);
    while (deadline.leftMs > 0) {
      await sleep(POLL_INTERVAL_MS);
      const workers = await workersOf(master);
      if (workers.length > 0 && !workers.some((pid) => old.includes(pid))) return;
      const error = await lastReloadError(log, master);
      if (error !== null && error.offset >= (log?.size ?? 0)) throw new BalancerError(error.message);
    }
    throw new BalancerError("nginx did not start new workers after the reload: look at its error log");
  }
}

/** As /proc/net/tcp writes an address: words of 32 bits in the machine's byte order, then the port. */
function kernelAddress({ host, port }: Server): string {
  const bytes = isIPv6(host) ? Buffer.from(ipv6Hex(host), "hex") : Buffer.from(host.split(".").map(Number));
  if (endianness() === "LE") bytes.swap32();
  return `${bytes.toString("hex")}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
}
