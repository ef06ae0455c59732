/**
 * The weights of the real servers of one virtual service of IPVS. The service and its servers are the operator's: the
 * agent changes nothing but weights. The kernel keeps no epoch, so it is written to a file first.
 */
import { isIPv6 } from "node:net";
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
import { ineffective } from "../findings.js";
import {
  isAt,
  parseSetting,
  plainAddress,
  readText,
  runBalancerTool,
  settingLine,
  tryWrite,
  writeText,
} from "../tools.js";

interface Rule {
  readonly server: Server;
  readonly weight: number;
  /** As `ipvsadm -S` prints it, with the forwarding method that an edit has to repeat. */
  readonly line: string;
}

/** A virtual service as the kernel has it. */
interface Service {
  /** As `ipvsadm -S` prints it, with its scheduler and flags. */
  readonly line: string;
  /** One for each server in the agent's file. */
  readonly rules: readonly Rule[];
  /** The addresses of the other servers that take new connections. */
  readonly unlisted: readonly string[];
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
  readonly skipsDeadServers = false;
  readonly batchesChanges = false;
  readonly volatileSettings: string;
  readonly #config: IpvsConfig;

  constructor(config: IpvsConfig) {
    this.#config = config;
    this.volatileSettings = `ipvsadm-save -n | grep -F -e '${config.service.join(" ")} '`;
    this.isTcp = config.service[0] !== "-u" && config.servers.every(({ port }) => port > 0);
  }

  async prepare(): Promise<void> {}

  /** Weights are lost with a reboot. One server that a person has taken out does not count as that. */
  async read(): ReturnType<Balancer["read"]> {
    const setting = parseSetting(await readText(this.#config.file));
    const open = (await this.#service()).rules.filter(({ weight }) => weight > 0);
    const isExclusive = open.every(({ server }) => server.site === setting?.site);
    return { setting, isInForce: isExclusive && (open.length > 0 || setting?.site === null) };
  }

  tryWrite(): Promise<void> {
    return tryWrite(this.#config.file);
  }

  /** The kernel asks for the same capability to list rules as to change them. */
  async inspect(): Promise<BalancerFinding[]> {
    const [, name] = this.#config.service;
    const { line, unlisted } = await this.#service();
    return [
      ...(await serviceFindings(name, line)),
      ...unlisted.map((address) =>
        ineffective(
          `the virtual service ${name} also has the server ${address}, which gets clients whichever site is primary: add it to \`servers\` in the agent's file, or set its weight to 0`,
        ),
      ),
    ];
  }

  async set(setting: Setting): Promise<void> {
    // An edit resets the connection limits unless it repeats them, and `ipvsadm -S` does not print them.
    // The switch matters more than they do.
    const [{ rules }, limits] = await Promise.all([
      this.#service(),
      this.#list("--thresholds").catch(() => []),
    ]);
    await writeText(this.#config.file, `${settingLine(setting)}\n`);
    const edit = ({ server, line }: Rule, weight: number): string => {
      const [, upper = "0", lower = "0"] = limits.find(([address = ""]) => isAt(server, address)) ?? [];
      const kept = upper === "0" || line.includes(" -x ") ? "" : ` -x ${upper} -y ${lower}`;
      return `${line.replace(/^-a/, "-e").replace(/ -w \d+/, ` -w ${weight}${kept}`)}\n`;
    };
    // The old site is closed first, so that two sites are never open together.
    const closed = rules.filter(({ server }) => server.site !== setting.site).map((rule) => edit(rule, 0));
    const opened = rules
      .filter(({ server }) => server.site === setting.site)
      .map((rule) => edit(rule, weightOf(rule.server)));
    await runBalancerTool(["ipvsadm", "-R"], { stdinText: [...closed, ...opened].join("") });
    if (!(await this.read()).isInForce)
      throw new BalancerError(
        "the weights differ from those just set: does another program, such as Keepalived, set them too?",
      );
  }

  async sessions(servers: readonly Server[]): Promise<Sessions> {
    const own = (await this.#list()).filter(([address = ""]) => servers.some((one) => isAt(one, address)));
    return { count: own.reduce((sum, [, , , active]) => sum + Number(active), 0) };
  }

  /** The columns of `ipvsadm -L` for each real server, beginning with its address. */
  async #list(...options: readonly string[]): Promise<string[][]> {
    const { service, servers } = this.#config;
    // A firewall mark names one service for each address family.
    const families = new Set(servers.map(({ host }) => service[0] === "-f" && isIPv6(host)));
    const tables = await Promise.all(
      [...families].map((isSix) =>
        runBalancerTool(["ipvsadm", "-L", "-n", ...service, ...(isSix ? ["-6"] : []), ...options]),
      ),
    );
    const rows = tables
      .join("")
      .split("\n")
      .map((line) => line.trim().split(/ +/));
    return rows.flatMap(([arrow, ...columns]) => (arrow === "->" ? [columns] : []));
  }

  async #service(): Promise<Service> {
    const { service, servers } = this.#config;
    // `-S` cannot be limited to one service.
    const saved = await runBalancerTool(["ipvsadm", "-S", "-n"]);
    if (saved === null) throw new BalancerError("`ipvsadm -S -n` prints more rules than the agent reads");
    const isOwn = ([, flag, name = ""]: RegExpMatchArray): boolean =>
      flag === service[0] && plainAddress(name) === plainAddress(service[1]);
    const [line = ""] = [...saved.matchAll(/^-A (-\w) (\S+) .*$/gm)].find(isOwn) ?? [];
    const found = [...saved.matchAll(/^-a (-\w) (\S+) .*-r (\S+) .*-w (\d+).*$/gm)].filter(isOwn);
    const unlisted = found.flatMap(([, , , address = "", weight]) =>
      weight === "0" || servers.some((server) => isAt(server, address)) ? [] : [address],
    );
    const rules = servers.map((server): Rule => {
      const match = found.find(([, , , address = ""]) => isAt(server, address));
      if (match !== undefined) return { server, weight: Number(match[4]), line: match[0] };
      const add = `ipvsadm -a ${service.join(" ")} -r ${formatHostPort(server)} -w 0`;
      throw new BalancerError(
        `the virtual service ${service[1]} lacks a server: add it with \`${add}\` and your forwarding method`,
      );
    });
    return { line, rules, unlisted };
  }
}

function weightOf({ parameters }: Server): number {
  return Number(parameters.find((word) => word.startsWith("weight="))?.slice("weight=".length) ?? 1);
}

/** `line`: the virtual service, as `ipvsadm -S` prints it. */
async function serviceFindings(name: string, line: string): Promise<BalancerFinding[]> {
  const findings: BalancerFinding[] = [];
  const hashing = / -s ([smd]h)\b/.exec(line)?.[1];
  if (hashing === "dh" || (hashing !== undefined && !/ -b \S*(-fallback|flag-1)/.test(line))) {
    const remedy =
      hashing === "dh"
        ? "choose another scheduler"
        : `add the flag \`-b ${hashing}-fallback\` with \`ipvsadm -E\``;
    findings.push(
      ineffective(
        `the virtual service ${name} uses the scheduler ${hashing}, which refuses clients that hash to a server of weight 0: ${remedy}`,
      ),
    );
  }
  if (/ -p\b/.test(line) && Number(await readText("/proc/sys/net/ipv4/vs/expire_quiescent_template")) === 0)
    findings.push(
      ineffective(
        `the virtual service ${name} is persistent, so returning clients stay at the old site: set the sysctl net.ipv4.vs.expire_quiescent_template=1`,
      ),
    );
  return findings;
}
