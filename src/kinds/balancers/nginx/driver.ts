/**
 * The servers of one `upstream` block of nginx, in an included file that belongs to the agent.
 * The file is marked as loaded only when nginx has loaded it.
 */
import { formatHostPort } from "../../../io/net/host-port.js";
import type { Balancer, BalancerBase, BalancerFinding, Server, Sessions, Setting } from "../contract.js";
import { atRisk } from "../findings.js";
import { parseSetting, readText, settingLine, tryWrite, writeText } from "../tools.js";
import { loadFindings } from "./loaded.js";
import { generationOf, masterOf, processFindings } from "./processes.js";
import { load, type NginxFiles, readDump } from "./reload.js";
import { countSessions } from "./sessions.js";
import { NOTICE, upstreamFindings } from "./upstreams.js";

const LOADED = "# loaded\n";

export interface NginxConfig extends BalancerBase, NginxFiles {
  readonly kind: "nginx";
}

export class Nginx implements Balancer {
  readonly isTcp = true;
  readonly skipsDeadServers = true;
  readonly batchesChanges = true;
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
