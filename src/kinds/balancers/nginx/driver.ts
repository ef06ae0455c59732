/**
 * The servers of one `upstream` block of nginx, in an included file that belongs to the agent.
 * The file is marked as loaded only when nginx has loaded it.
 */

import { createHash } from "node:crypto";
import { stat } from "node:fs/promises";
import { formatHostPort } from "../../../io/net/host-port.js";
import {
  type Balancer,
  type BalancerBase,
  BalancerError,
  type BalancerFinding,
  type Server,
  type Sessions,
  type Setting,
} from "../contract.js";
import { atRisk } from "../findings.js";
import { parseSetting, readText, settingLine, tryWrite, writeText } from "../tools.js";
import type { Dump } from "./dump.js";
import { findErrorLog, lastReloadError } from "./error-log.js";
import { type Generation, generationOf, masterOf, processFindings } from "./processes.js";
import { load, type NginxFiles, readDump } from "./reload.js";
import { countSessions } from "./sessions.js";
import { isAgentFile, NOTICE, upstreamFindings } from "./upstreams.js";

/** The kernel counts a process's start and its own uptime in steps of 10 ms. Unit: ms. */
const CLOCK_SLACK_MS = 30;

/** By main configuration file; the groups of one nginx share an entry. */
const remembered = new Map<
  string,
  { readonly generation: string; readonly digests: ReadonlyMap<string, string> }
>();

const LOADED = "# loaded\n";

export interface NginxConfig extends BalancerBase, NginxFiles {
  readonly kind: "nginx";
}

export class Nginx implements Balancer {
  readonly isTcp = true;
  readonly skipsDeadServers = true;
  readonly batchesChanges = true;
  readonly volatileSettings = null;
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
    const dump = await readDump(this.#config);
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
    const before = (await readText(file)) ?? this.#serverLines(null);
    const text = this.#textOf(setting);
    await load({ ...this.#config, text, before });
    await writeText(file, text + LOADED);
  }

  sessions(servers: readonly Server[]): Promise<Sessions> {
    return countSessions(this.#config.pidFile, servers);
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
}

/**
 * Whether nginx runs the configuration that is on disk. If not, a switch would load it first, and a reload can
 * fail where `nginx -T` passes.
 *
 * nginx cannot be asked what it has loaded. Files that are older than its workers count as loaded, and their contents
 * are remembered: from then on a deleted file is noticed too, and one that was only touched raises no alarm.
 * `running` must have been read before `dump`. Rejects if nginx has refused these files already.
 */
async function loadFindings(master: number, running: Generation, dump: Dump): Promise<BalancerFinding[]> {
  const files = [...dump.files].filter(([, text]) => !isAgentFile(text));
  const digests = new Map(
    files.map(([file, text]) => [file, createHash("sha256").update(text).digest("hex")]),
  );
  const times = await Promise.all(files.map(([file]) => changeTimeOf(file)));
  const [mainFile = ""] = dump.files.keys();
  const known = remembered.get(mainFile);
  const loaded = known?.generation === running.id ? known.digests : null;
  const changed =
    loaded === null
      ? files[times.findIndex((ms) => ms > running.startMs + CLOCK_SLACK_MS)]?.[0]
      : [...digests.keys(), ...loaded.keys()].find((file) => digests.get(file) !== loaded.get(file));
  if (changed === undefined) remembered.set(mainFile, { generation: running.id, digests });
  const error = await lastReloadError(await findErrorLog(dump, master), master);
  // The log has whole seconds, and a reload often follows its edit within the same one.
  const roundingMs = changed === undefined ? 0 : 1000;
  if (error !== null && [running.startMs, ...times].every((ms) => ms < error.atMs + roundingMs)) {
    const { message } = error;
    if (changed !== undefined) throw new BalancerError(message);
    // The cause is outside these files, and may be gone.
    return [atRisk(message)];
  }
  if (changed === undefined) return [];
  return [
    atRisk(
      `nginx has not loaded its present configuration (${changed} has changed), so the next switch would, and may fail: reload nginx, and check its error log`,
    ),
  ];
}

/** Not the modification time, which `mv` and `rsync` preserve. 0: unknown, as after the clock was set back. */
async function changeTimeOf(file: string): Promise<number> {
  const ms = (await stat(file).catch(() => null))?.ctimeMs ?? 0;
  return ms > Date.now() + CLOCK_SLACK_MS ? 0 : ms;
}
