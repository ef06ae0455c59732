/** The inputs of `init`, `add` and `import`. Each is a flag, and most are asked for if the flag is missing. */
import { isIP } from "node:net";
import { Option } from "commander";
import { ID_PATTERN } from "../../core/base/ids.js";
import { WITNESSES_MAX } from "../../core/model/config.js";
import { isHostName, readHostPort } from "../../io/net/host-port.js";
import { listed } from "../../text/words.js";
import { usageError } from "../exit-codes.js";
import { parseHost } from "./options.js";
import { refuse } from "./prompt.js";

/** One value for each site, the preferred site first. */
type BySite<T> = readonly [T, ...T[]];

/** The answer for a name that the witnesses serve themselves. */
export const EMBEDDED = "witnesses";

/** Each site has a witness, and the number of witnesses should be odd. */
export function needsTieBreaker(sites: readonly string[]): boolean {
  return sites.length % 2 === 0;
}

export const QUESTIONS = {
  move: {
    flag: "the name",
    text: "DNS name that clients use, or a virtual address such as 10.0.0.10/24?",
    parse: parseMoved,
  },
  cluster: { flag: "--cluster <name>", text: "name of the service, such as shop", parse: parseId },
  sites: {
    flag: "--sites <a,b>",
    text: "names of two or more sites, the one that serves now first",
    parse: parseSites,
  },
  witnesses: {
    flag: "--witnesses <a,b,c>",
    text: "hosts of the witnesses: one at each site, then one elsewhere if the number of sites is even",
    parse: (text: string) => parseList(text, parseHost),
  },
  check: { flag: "--check <how>", text: "health check: a URL, a path or a port" },
  serving: {
    flag: "--serving <addresses>",
    text: "the service at the first site; default: the name's records",
  },
  standby: {
    flag: "--standby <addresses>",
    text: "the service at the next site, or a name for a CNAME; repeat it for each further site",
    parse: (text: string, before: readonly string[] = []) => [...before, text],
  },
  nameServer: {
    flag: "--name-server <host>",
    text: "your name server that accepts signed updates",
    parse: (text: string) =>
      typeof readHostPort(text, 53) === "string" ? refuse("Give a host, or host:port.") : text,
  },
  zone: { flag: "--zone <name>", text: "zone of the name at that server", parse: parseHost },
  keyFile: { flag: "--key-file <file>", text: "the DNS key, as tsig-keygen prints it" },
  keyName: { flag: "--key-name <name>", text: "its name, if the file holds only the secret" },
  loss: {
    flag: "--loss <amount>",
    text: "let agents manage the database at the checked port; a failover may lose this: none, or a size such as 16MB",
  },
  units: { flag: "--units <units>", text: "systemd units that may run only at the primary, or none" },
  stateless: {
    flag: "--stateless",
    text: "the service stores nothing, so two sites may serve at once, and a name needs no agents",
  },
  despiteChecks: { flag: "--despite-checks", text: "go on even if a site fails the health check" },
  site: { flag: "--site <name>", text: "site of this machine, or none for the tie-breaker" },
  host: { flag: "--host <address>", text: "address of this machine for the other witnesses" },
  interface: { flag: "--interface <name>", text: "network interface of the virtual address" },
  name: { flag: "--name <group>", text: "name of the service in commands and messages" },
  agents: { flag: "--agents <a,b>", text: "the agent at each site; default: that of the service's host" },
} as const;

export interface ServiceOptions {
  readonly sites?: BySite<string>;
  readonly check?: string;
  readonly serving?: string;
  readonly standby?: readonly string[];
  readonly nameServer?: string;
  readonly zone?: string;
  readonly keyFile?: string;
  readonly keyName?: string;
  readonly loss?: string;
  readonly units?: string;
  readonly stateless?: boolean;
  readonly despiteChecks?: boolean;
}

export interface InitOptions extends ServiceOptions {
  readonly cluster?: string;
  readonly site?: string;
  readonly host?: string;
  /** With these, `init` writes the files of all machines, and sets none up. */
  readonly witnesses?: readonly string[];
  readonly interface?: string;
  readonly admin: string;
  readonly dir?: string;
  readonly out?: string;
  readonly json: boolean;
}

interface Flag {
  readonly flag: string;
  readonly text: string;
  readonly parse?: (text: string, before: never) => unknown;
}

export function optionOf({ flag, text, parse }: Flag): Option {
  const option = new Option(flag, text);
  return parse === undefined ? option : option.argParser((one, before) => parse(one, before as never));
}

/** The flags that describe a service, for `init` and `add`. */
export function serviceOptions(): Option[] {
  const { sites, check, serving, standby, nameServer, zone, keyFile, keyName, loss, units } = QUESTIONS;
  return [
    ...[sites, check, serving, standby, nameServer, zone, keyFile, keyName, loss, units].map(optionOf),
    optionOf(QUESTIONS.stateless).conflicts(["loss", "agents"]),
    optionOf(QUESTIONS.despiteChecks),
  ];
}

/** Throws `CliError` if a flag's list does not fit the sites. Flags come in any order, so no parser can tell. */
export function requireCounts(
  given: Readonly<Record<string, readonly string[] | undefined>>,
  sites: readonly string[],
): void {
  for (const [key, value] of Object.entries(given)) {
    const hasTieBreaker = key === "witnesses" && needsTieBreaker(sites);
    const count = sites.length + (hasTieBreaker ? 1 : 0);
    if (value !== undefined && value.length !== count)
      throw usageError(
        `--${key} does not match --sites. Give ${count} values: one each for sites ${listed(sites)}${hasTieBreaker ? ", then one elsewhere" : ""}.`,
      );
  }
}

function parseList<T>(text: string, parse: (one: string) => T): BySite<T> {
  const [first, ...rest] = text.split(/[\s,]+/).filter((word) => word !== "");
  if (first === undefined || new Set([first, ...rest]).size <= rest.length)
    refuse("Give different values, separated by commas.");
  return [parse(first), ...rest.map(parse)];
}

function parseSites(text: string): BySite<string> {
  const sites = parseList(text.toLowerCase(), parseId);
  if (sites.length < 2 || sites.length > WITNESSES_MAX)
    refuse(`Give 2 to ${WITNESSES_MAX} names, separated by commas.`);
  return sites;
}

function parseId(text: string): string {
  const id = text.toLowerCase();
  return ID_PATTERN.test(id) && id.length <= 50
    ? id
    : refuse("A name has up to 50 letters (a to z), digits and hyphens, and begins with a letter.");
}

function parseMoved(text: string): string {
  const moved = text.toLowerCase().replace(/\.$/, "");
  const [, head = "", prefix = ""] = /^([^/%]*)\/(\d+)$/.exec(moved) ?? [];
  const isFine =
    isIP(head) === 0
      ? isIP(moved) === 0 && isHostName(moved) && moved.includes(".")
      : Number(prefix) <= (isIP(head) === 4 ? 32 : 128);
  return isFine
    ? moved
    : refuse("Give a name such as www.example.com, or an address with its prefix such as 10.0.0.10/24.");
}
