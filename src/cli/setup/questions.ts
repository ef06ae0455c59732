/** The inputs of `pointsman init`. Each is a flag, and is prompted for if the flag is missing. */
import { isIP } from "node:net";
import { ID_PATTERN } from "../../core/base/ids.js";
import { WITNESSES_MAX } from "../../core/model/config.js";
import { hostPortOf, isHostName, readHostPort } from "../../io/net/host-port.js";
import { listed } from "../../text/words.js";
import { usageError } from "../exit-codes.js";
import { parseHost } from "./options.js";
import { Prompter, refuse } from "./prompt.js";

/** One value for each site, the preferred site first. */
type BySite<T> = readonly [T, ...T[]];

/** A check of the service, and the host that it probes. */
export interface Service {
  readonly kind: "http" | "tcp";
  readonly target: string;
  readonly host: string;
}

export interface Answers {
  readonly cluster: string;
  readonly sites: BySite<string>;
  /** A host at each site, and then the tie-breaker, if there is one. */
  readonly witnesses: readonly string[];
  readonly services: BySite<Service>;
  readonly move: string;
  readonly interface?: string;
  readonly addresses?: BySite<string>;
  readonly nameServer?: string;
  readonly zone?: string;
}

interface Question<T> {
  readonly flag: string;
  readonly text: string;
  /** Throws `InvalidArgumentError`. */
  readonly parse: (text: string) => T;
  /** The default for an empty line; undefined if there is none. */
  readonly usual?: (before: Answers) => string | undefined;
  /** Absent: always. */
  readonly isNeeded?: (before: Answers) => boolean;
}

/** The answer for a name that the witnesses serve themselves. */
export const EMBEDDED = "witnesses";

/** Whether a virtual address is moved, and not a name. */
export function movesAddress({ move }: Answers): boolean {
  return move.includes("/");
}

/** Each site has a witness, and the number of witnesses should be odd. */
export function needsTieBreaker(sites: readonly string[]): boolean {
  return sites.length % 2 === 0;
}

/** In the order in which they are asked. */
export const QUESTIONS: { readonly [Key in keyof Answers]-?: Question<Answers[Key]> } = {
  cluster: { flag: "--cluster <name>", text: "name of the service, such as shop", parse: parseId },
  sites: {
    flag: "--sites <a,b>",
    text: "names of two or more sites, the preferred one first",
    parse: parseSites,
    usual: () => "a,b",
  },
  witnesses: {
    flag: "--witnesses <a,b,c>",
    text: "hosts of the witnesses: one at each site, then one elsewhere if the number of sites is even",
    parse: (text) => parseList(text, parseHost),
  },
  services: {
    flag: "--services <a,b>",
    text: "how to check the service at each site: a URL or host:port for each",
    parse: (text) => parseList(text, parseService),
  },
  move: {
    flag: "--move <what>",
    text: "what to move: a DNS name, or a virtual address such as 10.0.0.10/24",
    parse: parseMoved,
  },
  interface: {
    flag: "--interface <name>",
    text: "network interface of the virtual address",
    parse: (text) => text,
    usual: () => "eth0",
    isNeeded: movesAddress,
  },
  addresses: {
    flag: "--addresses <a,b>",
    text: "IP address that the name points to for each site",
    parse: (text) =>
      parseList(text, (one) => (isIP(one) === 0 ? refuse(`${one} is not an IP address.`) : one)),
    usual: ({ services }) => {
      const hosts = services.map(({ host }) => host);
      return hosts.every(isIP) && areDistinct(hosts) ? hosts.join() : undefined;
    },
    isNeeded: (before) => !movesAddress(before),
  },
  nameServer: {
    flag: "--name-server <host>",
    text: `your name server that accepts signed updates, or "${EMBEDDED}" if they answer for the name themselves`,
    parse: (text) =>
      typeof readHostPort(text, 53) === "string" ? refuse("Give a host, or host:port.") : text,
    usual: () => EMBEDDED,
    isNeeded: (before) => !movesAddress(before),
  },
  zone: {
    flag: "--zone <name>",
    text: "zone of the name at that server",
    parse: parseHost,
    usual: ({ move }) => move.replace(/^[^.]+\.(?=.*\.)/, ""),
    isNeeded: (before) => !movesAddress(before) && before.nameServer !== EMBEDDED,
  },
};

/** The flags of the guided `init`. `add` has those that are about the service. */
export const GUIDED = {
  check: { flag: "--check <how>", text: "health check: a URL, a path or a port" },
  serving: {
    flag: "--serving <addresses>",
    text: "the service at the first site; default: the name's records",
  },
  standby: { flag: "--standby <addresses>", text: "the service at the second site, or a name for a CNAME" },
  keyFile: { flag: "--key-file <file>", text: "the DNS key, as tsig-keygen prints it" },
  keyName: { flag: "--key-name <name>", text: "its name, if the file holds only the secret" },
  loss: {
    flag: "--loss <amount>",
    text: "let agents manage the database at the checked port; a failover may lose this: none, or a size such as 16MB",
  },
  site: { flag: "--site <name>", text: "site of this machine, or none for the tie-breaker" },
  host: { flag: "--host <address>", text: "address of this machine for the other witnesses" },
  despiteChecks: { flag: "--despite-checks", text: "go on even if a site fails the health check" },
} as const;

/** The flags that only `add` has. */
export const ADDING = {
  name: { flag: "--name <group>", text: "name of the service in commands and messages" },
  units: { flag: "--units <units>", text: "systemd units that may run only at the primary, or none" },
  agents: { flag: "--agents <a,b>", text: "the agent at each site; default: that of the service's host" },
} as const;

export interface ServiceOptions
  extends Partial<Answers>,
    Partial<Record<Exclude<keyof typeof GUIDED, "despiteChecks">, string>> {
  readonly despiteChecks?: boolean;
}

export interface GuidedOptions extends ServiceOptions {
  readonly admin: string;
  readonly out?: string | undefined;
  readonly json: boolean;
}

/**
 * Fills in missing flags from the defaults if those suffice, otherwise by prompting on standard input. Throws
 * `CliError` if the input ends first.
 */
export async function completeAnswers(given: Partial<Answers>): Promise<Answers> {
  // A question only looks at the answers before it.
  const answers = { ...given } as Answers;
  const all = Object.entries(QUESTIONS) as [keyof Answers, Question<unknown>][];
  const isAsking = all.some(([key, { usual }]) => usual === undefined && given[key] === undefined);
  const reader = new Prompter();
  try {
    for (const [key, question] of all) {
      if (answers.sites !== undefined) requireCounts(given, answers.sites);
      if (answers[key] !== undefined || question.isNeeded?.(answers) === false) continue;
      const usual = question.usual?.(answers);
      const parse = (text: string): unknown => {
        const value = question.parse(text);
        const remedy = countRemedy(key, value, answers.sites);
        return remedy === null ? value : refuse(remedy);
      };
      Object.assign(answers, {
        [key]:
          isAsking || usual === undefined ? await reader.ask({ ...question, parse }, usual) : parse(usual),
      });
    }
    return answers;
  } finally {
    reader.close();
  }
}

/** Throws `CliError` if a flag's list does not fit the sites. Flags come in any order, so no parser can tell. */
export function requireCounts(given: object, sites: readonly string[]): void {
  for (const [key, value] of Object.entries(given)) {
    const remedy = countRemedy(key, value, sites);
    if (remedy !== null) throw usageError(`--${key} does not match --sites. ${remedy}`);
  }
}

function countRemedy(key: string, value: unknown, sites: readonly string[]): string | null {
  if (key === "sites" || !Array.isArray(value)) return null;
  const hasTieBreaker = key === "witnesses" && needsTieBreaker(sites);
  const count = sites.length + (hasTieBreaker ? 1 : 0);
  if (value.length === count) return null;
  return `Give ${count} values: one each for sites ${listed(sites)}${hasTieBreaker ? ", then one elsewhere" : ""}.`;
}

function areDistinct(words: readonly string[]): boolean {
  return new Set(words).size === words.length;
}

function parseList<T>(text: string, parse: (one: string) => T): BySite<T> {
  const [first, ...rest] = text.split(/[\s,]+/).filter((word) => word !== "");
  if (first === undefined || !areDistinct([first, ...rest]))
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

function parseService(target: string): Service {
  const isUrl = /^https?:\/\//.test(target) && URL.canParse(target);
  const found = isUrl ? hostPortOf(new URL(target)) : readHostPort(target);
  if (typeof found === "string")
    refuse(`${target} is neither a URL such as http://10.1.0.10/health nor host:port.`);
  return { kind: isUrl ? "http" : "tcp", target, host: parseHost(found.host) };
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
