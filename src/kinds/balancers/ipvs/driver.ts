/**
 * The weights of the real servers of one virtual service of IPVS. The service and its servers are the operator's: the
 * agent changes nothing but weights. The kernel keeps no epoch, so it is written to a file first.
 */
import { isIPv6 } from "node:net";
import { ipv6Hex } from "../../../core/base/ipv6.js";
import { formatHostPort, readHostPort } from "../../../io/net/host-port.js";
import { type Balancer, type BalancerBase, BalancerError, type Server, type Setting } from "../contract.js";
import { parseSetting, readText, runBalancerTool, settingLine, writeText } from "../tools.js";

interface Rule {
  readonly server: Server;
  readonly weight: number;
  /** As `ipvsadm -S` prints it, with the forwarding method that an edit has to repeat. */
  readonly line: string;
}

export interface IpvsConfig extends BalancerBase {
  readonly kind: "ipvs";
  /** The virtual service as ipvsadm names it: `["-t", "10.0.0.50:443"]`. */
  readonly service: readonly [string, string];
  /** Where the agent keeps the epoch of the last order. */
  readonly file: string;
}

export class Ipvs implements Balancer {
  readonly isTcp: boolean;
  readonly #config: IpvsConfig;

  constructor(config: IpvsConfig) {
    this.#config = config;
    this.isTcp = config.service[0] !== "-u";
  }

  async prepare(): Promise<void> {}

  /** Weights are lost with a reboot. One server that a person has taken out does not count as that. */
  async read(): ReturnType<Balancer["read"]> {
    const setting = parseSetting(await readText(this.#config.file));
    const open = (await this.#rules()).filter(({ weight }) => weight > 0);
    const isExclusive = open.every(({ server }) => server.site === setting?.site);
    return { setting, isInForce: isExclusive && (open.length > 0 || setting?.site === null) };
  }

  async check(): Promise<void> {
    await this.#rules();
  }

  async set(setting: Setting): Promise<void> {
    const rules = await this.#rules();
    await writeText(this.#config.file, `${settingLine(setting)}\n`);
    const edit = ({ line }: Rule, weight: number): string =>
      `${line.replace(/^-a/, "-e").replace(/ -w \d+/, ` -w ${weight}`)}\n`;
    // The old site is closed first, so that two sites are never open together.
    const closed = rules.filter(({ server }) => server.site !== setting.site).map((rule) => edit(rule, 0));
    const opened = rules
      .filter(({ server }) => server.site === setting.site)
      .map((rule) => edit(rule, weightOf(rule.server)));
    await runBalancerTool(["ipvsadm", "-R"], [...closed, ...opened].join(""));
    if (!(await this.read()).isInForce)
      throw new BalancerError(
        "the weights differ from those just set: does another program, such as Keepalived, set them too?",
      );
  }

  async sessions(servers: readonly Server[]): Promise<number> {
    const table = (await runBalancerTool(["ipvsadm", "-L", "-n", ...this.#config.service])) ?? "";
    const rows = table.split("\n").map((line) => line.trim().split(/ +/));
    const own = rows.filter(
      ([arrow, address = ""]) => arrow === "->" && servers.some((one) => isAt(one, address)),
    );
    return own.reduce((sum, [, , , , active]) => sum + Number(active), 0);
  }

  async #rules(): Promise<Rule[]> {
    const { service, servers } = this.#config;
    // `-S` cannot be limited to one service.
    const saved = await runBalancerTool(["ipvsadm", "-S", "-n"]);
    if (saved === null) throw new BalancerError("`ipvsadm -S -n` prints more rules than the agent reads");
    const found = [...saved.matchAll(/^-a (-\w) (\S+) .*-r (\S+) .*-w (\d+).*$/gm)].filter(
      ([, flag, name = ""]) => flag === service[0] && plainAddress(name) === plainAddress(service[1]),
    );
    return servers.map((server) => {
      const match = found.find(([, , , address = ""]) => isAt(server, address));
      if (match !== undefined) return { server, weight: Number(match[4]), line: match[0] };
      const add = `ipvsadm -a ${service.join(" ")} -r ${formatHostPort(server)} -w 0`;
      throw new BalancerError(
        `the virtual service ${service[1]} lacks a server: add it with \`${add}\` and your forwarding method`,
      );
    });
  }
}

function weightOf({ parameters }: Server): number {
  return Number(parameters.find((word) => word.startsWith("weight="))?.slice("weight=".length) ?? 1);
}

function isAt(server: Server, address: string): boolean {
  return plainAddress(formatHostPort(server)) === plainAddress(address);
}

/** One spelling for `host:port`. A firewall mark stays as it is. */
function plainAddress(text: string): string {
  const address = readHostPort(text);
  return typeof address === "string" || !isIPv6(address.host)
    ? text
    : `${ipv6Hex(address.host)}:${address.port}`;
}
