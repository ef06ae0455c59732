/** The inputs of `pointsman init`. Each is a flag, and is prompted for if the flag is missing. */
import { isIP } from "node:net";
import { ID_PATTERN } from "../../core/base/ids.js";
import { hostPortOf, isHostName, readHostPort } from "../../io/net/host-port.js";
import { parseHost } from "./options.js";
import { Prompter, refuse } from "./prompt.js";

/** For the primary site, then for the standby. */
type Pair<T> = readonly [T, T];

/** A check of the service, and the host that it probes. */
export interface Service {
  readonly kind: "http" | "tcp";
  readonly target: string;
  readonly host: string;
}

export interface Answers {
  readonly cluster: string;
  readonly sites: Pair<string>;
  /** Three hosts; the third is the tie-breaker. */
  readonly witnesses: readonly string[];
  readonly services: Pair<Service>;
  readonly move: string;
  readonly interface?: string;
  readonly addresses?: Pair<string>;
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

/** In the order in which they are asked. */
export const QUESTIONS: { readonly [Key in keyof Answers]-?: Question<Answers[Key]> } = {
  cluster: { flag: "--cluster <name>", text: "name of the service, such as shop", parse: parseId },
  sites: {
    flag: "--sites <a,b>",
    text: "names of the two sites, the preferred one first",
    parse: (text) => pair(text, parseId),
    usual: () => "a,b",
  },
  witnesses: {
    flag: "--witnesses <a,b,c>",
    text: "hosts of the three witnesses: one at each site, then one elsewhere",
    parse: (text) => splitValues(text, 3).map(parseHost),
  },
  services: {
    flag: "--services <a,b>",
    text: "how to check the service at each site: two URLs, or host:port twice",
    parse: (text) => pair(text, parseService),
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
    parse: (text) => pair(text, (one) => (isIP(one) === 0 ? refuse(`${one} is not an IP address.`) : one)),
    usual: ({ services: [a, b] }) =>
      isIP(a.host) !== 0 && isIP(b.host) !== 0 && a.host !== b.host ? `${a.host},${b.host}` : undefined,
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

/** The flags that only the guided `init` has. */
export const GUIDED = {
  check: { flag: "--check <how>", text: "health check: a URL, a path or a port" },
  serving: {
    flag: "--serving <addresses>",
    text: "the service at the first site; default: the name's records",
  },
  standby: { flag: "--standby <addresses>", text: "the service at the standby site, or a name for a CNAME" },
  keyFile: { flag: "--key-file <file>", text: "the DNS key, as tsig-keygen prints it" },
  keyName: { flag: "--key-name <name>", text: "its name, if the file holds only the secret" },
  site: { flag: "--site <name>", text: "site of this machine, or none for the tie-breaker" },
  host: { flag: "--host <address>", text: "address of this machine for the other witnesses" },
  despiteChecks: { flag: "--despite-checks", text: "go on even if a site fails the health check" },
} as const;

export interface GuidedOptions
  extends Partial<Answers>,
    Partial<Record<Exclude<keyof typeof GUIDED, "despiteChecks">, string>> {
  readonly despiteChecks?: boolean;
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
      if (answers[key] !== undefined || question.isNeeded?.(answers) === false) continue;
      const usual = question.usual?.(answers);
      Object.assign(answers, {
        [key]: isAsking || usual === undefined ? await reader.ask(question, usual) : question.parse(usual),
      });
    }
    return answers;
  } finally {
    reader.close();
  }
}

function splitValues(text: string, count: number): string[] {
  const words = text.split(/[\s,]+/).filter((word) => word !== "");
  if (words.length !== count || new Set(words).size !== count)
    refuse(`Give ${count} different values, separated by commas.`);
  return words;
}

function pair<T>(text: string, parse: (one: string) => T): Pair<T> {
  const [first = "", second = ""] = splitValues(text, 2);
  return [parse(first), parse(second)];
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
  const [head = "", prefix] = moved.split("/");
  const isFine = isIP(head) === 0 ? isHostName(moved) && moved.includes(".") : /^\d+$/.test(prefix ?? "");
  return isFine
    ? moved
    : refuse("Give a name such as www.example.com, or an address with its prefix such as 10.0.0.10/24.");
}
