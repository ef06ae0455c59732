/** The dialogue of `init` and `add`. It looks before it asks, tries each answer at once, and writes no file. */

import { existsSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { parseConfig } from "../../config/config.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { printableLine } from "../../io/log/printable.js";
import { hostPortOf } from "../../io/net/host-port.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import { type ConfigProblem, formatPath } from "../../schema/problem.js";
import { dnsName } from "../../schema/values.js";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { checkUnappliedConfig } from "../../witness/preflight/preflight.js";
import { USUAL_PORTS } from "../database/recognize.js";
import { type CliError, usageError } from "../exit-codes.js";
import { askDatabase, databasePortAt } from "./ask-database.js";
import { askWitness } from "./ask-witness.js";
import { askWrites } from "./ask-writes.js";
import { refuseOwnHost } from "./ca-place.js";
import { CONFIRM, guidedFile, type KeyFile, type Service, type Setup, type Site } from "./guided-file.js";
import { findPrimary, isFromWildcard, type Records, readRecords, type Zone, zoneAt } from "./look-dns.js";
import { type Check, checksFor, failureOf, firstPassing, targetOf } from "./look-service.js";
import { parseHost } from "./options.js";
import { Prompter, reasonOf, refuse } from "./prompt.js";
import { EMBEDDED, type InitOptions, QUESTIONS, requireCounts, type ServiceOptions } from "./questions.js";

export interface Talk {
  readonly move: string;
  readonly options: ServiceOptions;
  readonly prompter: Prompter;
  readonly say: (text: string) => void;
  /** Where the witnesses have the DNS key, or will have it. */
  readonly keyPath: string;
  /** `init --witnesses`: this computer only writes files. `offline`: it may reach neither service nor name server. */
  readonly files?: "online" | "offline" | undefined;
  /** Throws if the service cannot have these hosts at that site. */
  readonly tryHosts?: ((site: string, hosts: readonly string[]) => void) | undefined;
  /** Absent for `init`. */
  readonly known?: Known;
}

/** What a running cluster adds to the dialogue. */
export interface Known {
  /** The sites of the service, the serving one first. `current`: what the name points to now. */
  askOrder(current: readonly string[]): Promise<readonly [string, ...string[]]>;
  /** The name under which the cluster uses the key in that file. */
  keyNameIn(file: string): string | undefined;
}

type Found = Pick<Service, "sites" | "client" | "probe" | "data">;

/** A key that the name server knows, and the records that it shows to that key. */
interface Signed {
  readonly key: KeyFile;
  readonly records: Records;
}

export const NAME_QUESTION = "Name of the service in commands and messages?";

const ONLY_LOCAL =
  "A new database listens only on localhost: add this address to its `listen_addresses`, `bind-address` or `bind`, and restart it.\n";
const USUAL_SITES = ["a", "b"] as const;
const ALGORITHMS: readonly TsigKey["algorithm"][] = ["hmac-sha256", "hmac-sha512"];

export const CONFIRM_NOTE = `A service that refuses connections for ${CONFIRM} counts as down: raise \`confirm\` if yours takes longer to restart.`;

export function sayTo(cli: Cli): Talk["say"] {
  return (lines) => cli.note(lines.split("\n").map(printableLine).join("\n"));
}

/** All questions of `init`. `wanted`: the name or address, if the command line has it. Throws `CliError`. */
export async function askSetup(
  wanted: string | undefined,
  options: InitOptions,
  keyPath: string,
  cli: Cli,
): Promise<Setup & { readonly device: string }> {
  const { witnesses: hosts, despiteChecks } = options;
  requireCounts({ witnesses: hosts }, options.sites ?? USUAL_SITES);
  const prompter = new Prompter();
  // Scripts answer from a pipe, line by line, and do not expect these questions.
  const unasked = (usual: string): string | undefined => (process.stdin.isTTY ? undefined : usual);
  try {
    const move = await prompter.ask(QUESTIONS.move, undefined, wanted);
    const files = hosts && (despiteChecks ? "offline" : "online");
    const tryHosts = options.dir === undefined ? refuseOwnHost : undefined;
    const talk: Talk = { move, options, prompter, say: sayTo(cli), keyPath, files, tryHosts };
    const service = await askService(talk);
    const cluster = await prompter.ask(
      { ...QUESTIONS.cluster, text: NAME_QUESTION },
      labelOf(move) ?? "service",
      options.cluster,
    );
    const writes = await askWrites(talk, service, options.units ?? unasked("none"));
    const witnesses = hosts?.map((host, at) => ({ host, site: service.sites[at]?.id })) ?? [
      await askWitness({ move, options, prompter }, service.sites),
    ];
    const device = await prompter.ask(
      { ...QUESTIONS.interface, text: "Network interface of the address at its hosts?", parse: String },
      "eth0",
      options.interface ?? (files !== undefined && move.includes("/") ? unasked("eth0") : "eth0"),
    );
    return { ...service, ...writes, cluster, witnesses, device };
  } finally {
    prompter.close();
  }
}

/** Throws `CliError`. */
export async function askService(talk: Talk): Promise<Service> {
  const found = await (talk.move.includes("/") ? askSites(talk, []) : askName(talk)).catch(reasonOf);
  if (typeof found === "string") throw usageError(found);
  return { ...found, move: talk.move };
}

/** The configuration in a text that `init` has made, whose warnings go to `say`. Throws `CliError`. */
export function requireValid(text: string, path: string, say?: Talk["say"]): ClusterConfig {
  const parsed = parseConfig(text, path);
  if (parsed.kind === "refused") throw refusal(parsed.errors);
  for (const { path, message, remedy } of parsed.warnings)
    say?.(`warning: ${formatPath(path)} ${message}. ${remedy}`);
  return parsed.config;
}

export function refusal(errors: readonly ConfigProblem[]): CliError {
  const lines = errors.map(
    ({ path, message, value, remedy }) =>
      `  ${path} ${message}${value === null ? "" : ` (${value})`}. ${remedy}`,
  );
  return usageError(
    ["these answers do not yield a valid configuration, and nothing was written:", ...lines].join("\n"),
  );
}

/** A name for the service that its DNS name suggests. */
export function labelOf(move: string): string | undefined {
  return move.includes("/") ? undefined : /^(?:www\.)?([a-z][a-z\d-]{0,49})\./.exec(move)?.[1];
}

async function askName(talk: Talk): Promise<Found & Pick<Service, "route">> {
  const { move, options, say } = talk;
  const zone = await askZone(talk);
  if (zone === EMBEDDED) return askSites(talk, []);
  if (talk.files === "offline")
    return { ...(await askSites(talk, [])), route: { ...zone, key: await unverifiedKey(talk) } };
  // A server may show the key another view of the zone, or answer nobody else.
  const open = options.keyFile === undefined ? await readRecords(zone, move, null).catch(reasonOf) : "";
  const early = typeof open === "string" ? await askKey(talk, zone, async () => {}) : { records: open };
  const { values, ttl } = early.records;
  const state = values.length === 0 ? "has no records yet" : `points to ${listed(values)}, TTL ${ttl}`;
  say(`${move} ${state}, in zone ${zone.zone} at ${zone.server}.`);
  const service = await askSites(talk, values);
  const given = "key" in early ? { keyFile: early.key.secretFile, keyName: early.key.name } : {};
  const { key } = await askKey({ ...talk, options: { ...options, ...given } }, zone, async (signed) => {
    if (signed.records.values.join() !== values.join())
      throw usage(`${zone.server} shows this key other records: repeat this command with --key-file`);
    await preflight(talk, service.sites, { ...zone, key: signed.key });
  });
  return { ...service, route: { ...zone, key } };
}

async function askZone({ move, options, prompter, say, files }: Talk): Promise<Zone | typeof EMBEDDED> {
  const { nameServer, zone } = options;
  if (zone !== undefined && !`.${move}`.endsWith(`.${zone}`)) throw usage(`${move} is not in --zone ${zone}`);
  if (nameServer === undefined && files !== "offline") {
    const found = await findPrimary(zone ?? move).catch(reasonOf);
    if (typeof found !== "string") return found;
    say(found);
  }
  const parse = async (text: string): Promise<Zone | typeof EMBEDDED> => {
    if (text === EMBEDDED)
      return files === undefined
        ? refuse("A zone must list all its witnesses: use `init --witnesses`.")
        : text;
    QUESTIONS.nameServer.parse(text);
    if (files === "offline") return { zone: zone ?? move.replace(/^[^.]+\.(?=.*\.)/, ""), server: text };
    return zoneAt(text, move, zone);
  };
  const text = `Name server that accepts signed updates${files === undefined ? "" : `, or "${EMBEDDED}" to have them answer for the name`}?`;
  return prompter.ask({ ...QUESTIONS.nameServer, text, parse }, undefined, nameServer);
}

/** `current`: what the name points to now. */
async function askSites(talk: Talk, current: readonly string[]): Promise<Found> {
  const { move, options, prompter, say, known, files } = talk;
  const { despiteChecks, standby = [] } = options;
  const [a, ...standbys] = (await known?.askOrder(current)) ?? options.sites ?? USUAL_SITES;
  const [name = move] = move.split("/");
  if (standby.length > standbys.length)
    throw usage(
      `--standby is given ${standby.length} times: name all ${standby.length + 1} sites with --sites`,
    );
  const read = (site: string, text: string): readonly string[] => {
    const hosts = parseHosts(text);
    if (hosts.includes(name)) refuse(`${name} is what moves: give the site's own address.`);
    talk.tryHosts?.(site, hosts);
    return hosts.every((host) => current.includes(host)) ? current : hosts;
  };
  const first = await prompter.ask(
    {
      ...QUESTIONS.serving,
      text: `Address of the service at site ${a}, which serves now${name === move ? "" : ` (its host's own, not ${name})`}?`,
      parse: (text) => read(a, text),
    },
    undefined,
    options.serving ?? (current.join() || undefined),
  );
  const check = await askCheck(talk, name, first);
  const data = await askDatabase(talk, first, typeof check === "number" ? check : null);
  const sites: Site[] = [];
  const nextSite = async (id: string, hosts: readonly string[]): Promise<Site> => {
    const target = targetOf(check, hosts);
    if (files === "offline") return { id, hosts, target };
    const failure = await failureOf(target);
    // The agent builds a standby's database.
    if (failure !== null && data !== undefined && id !== a) {
      say(`Site ${id} (${hosts.join(", ")}) has no database that answers yet.`);
      return { id, hosts, target };
    }
    if (failure !== null && !despiteChecks)
      refuse(`Site ${id} fails the check: ${failure}. If you expect that, add --despite-checks.`);
    say(
      `Site ${id} (${hosts.join(", ")}) ${failure === null ? "passes the check" : `FAILS the check: ${failure}`}.`,
    );
    return { id, hosts, target };
  };
  sites.push(await nextSite(a, first));
  const both = new Set(first.map(isIP)).size > 1 ? " (IPv4 and IPv6)" : "";
  for (const id of standbys) {
    const parse = (text: string): Promise<Site> => {
      const hosts = read(id, text);
      const owner = sites.find((site) => hosts.some((host) => site.hosts.includes(host)));
      if (owner !== undefined)
        refuse(
          `Site ${owner.id} has that address. If ${name} points to both sites, remove the standby's record first.`,
        );
      const isPointedTo = hosts === current || sites.some((site) => site.hosts === current);
      if (id === standbys.at(-1) && current.length > 0 && !isPointedTo)
        throw usage(
          `${name} points to ${listed(current)}, which is none of the sites: correct the addresses`,
        );
      return nextSite(id, hosts);
    };
    const text = `Address of the standby, site ${id}${both}?`;
    sites.push(
      await prompter.ask({ ...QUESTIONS.standby, text, parse }, undefined, standby[sites.length - 1]),
    );
  }
  const client = targetOf(check, [name]);
  // Certificates seldom name a virtual address, and only the operator knows which name they all share.
  const isUnnamed =
    name !== move &&
    typeof check !== "number" &&
    check.protocol === "https:" &&
    isIP(hostPortOf(check).host) !== 0;
  const untried = isUnnamed ? targetOf(hostPortOf(check).port, [name]) : client;
  if (files === "offline") return { sites, client: untried, data };
  // A name without records cannot pass before the group is enabled.
  const failure = current.length > 0 || name !== move ? await failureOf(client) : null;
  // A name needs no probe: it leads to the address that the site's own check tries. Nor does a file that the operator
  // keeps get one, since `enable` may have to remove it.
  if (failure === null) return { sites, client, probe: name === move || files ? undefined : client, data };
  const isKept = name !== move || despiteChecks;
  say(`${name} itself fails from here${isKept ? "" : ", so the group gets no `client` check"}: ${failure}.`);
  return isKept ? { sites, client: untried, data } : { sites, data };
}

async function askCheck(talk: Talk, name: string, hosts: readonly string[]): Promise<Check> {
  const { options, prompter, say, files } = talk;
  let usual: string | undefined;
  if (options.check === undefined && files !== "offline") {
    const pages = ["/health", "/healthz", "/"].flatMap((path) => checksFor(path, name));
    const found = await firstPassing(pages, hosts);
    usual = typeof found === "string" ? await databasePortAt(talk, hosts) : String(found);
    if (usual === undefined) say(`Found no health page at ${listed(hosts)}:${found}`);
  }
  const parse = async (text: string): Promise<Check> => {
    const checks = checksFor(text, name);
    if (files === "offline")
      return checks.length === 1 ? checks[0] : refuse("Give a whole URL or a port, since nothing is tried.");
    const found = await firstPassing(checks, hosts);
    if (typeof found !== "string") return found;
    if (options.despiteChecks && checks.length === 1) return checks[0];
    const hint = typeof checks[0] === "number" && USUAL_PORTS.includes(checks[0]) ? ONLY_LOCAL : "";
    return refuse(
      `It fails:${found}\n${hint}If you expect that, give a whole URL or a port, and --despite-checks.`,
    );
  };
  const text = "Health check: a URL, a path or a port?";
  return prompter.ask({ ...QUESTIONS.check, text, parse }, usual, options.check);
}

/** Asks until the server knows the key and `accept` does not refuse it. */
async function askKey(talk: Talk, zone: Zone, accept: (signed: Signed) => Promise<void>): Promise<Signed> {
  const { move, options, prompter, keyPath, known } = talk;
  const parse = async (typed: string): Promise<Signed> => {
    const { secretFile, bytes: secret, key: printed } = await readKey(typed);
    const name = await prompter.ask(
      {
        ...QUESTIONS.keyName,
        text: "Name of the key at the server? The file does not say.",
        parse: (text) => (dnsName.safeParse(text).success ? text : refuse("Give a name such as pointsman.")),
      },
      "pointsman",
      options.keyName ?? printed?.name ?? known?.keyNameIn(secretFile),
    );
    let problem: string | undefined;
    for (const algorithm of ALGORITHMS.filter((one) => one === (printed?.algorithm ?? one))) {
      const records = await readRecords(zone, move, { name, algorithm, secret }).catch(reasonOf);
      if (typeof records === "string") problem ??= records;
      else {
        // An update requires the records that it has read, and a wildcard's do not count.
        if (!options.despiteChecks && (await isFromWildcard(zone, move, { name, algorithm, secret })))
          throw usage(
            `a wildcard seems to answer for ${move}: give the name its own records or, if it has them, add --despite-checks`,
          );
        const signed = { key: { name, algorithm, secretFile }, records };
        await accept(signed);
        return signed;
      }
    }
    return refuse(problem ?? `The key uses ${printed?.algorithm}: make one with ${ALGORITHMS.join(" or ")}.`);
  };
  const usual = [keyPath, "tsig.key"].find((path) => existsSync(path));
  return prompter.ask(
    { ...QUESTIONS.keyFile, text: "File with the DNS key?", parse },
    usual,
    options.keyFile,
  );
}

/** Rejects with `refuse`. */
async function readKey(
  typed: string,
): Promise<Awaited<ReturnType<typeof resolveSecret>> & { secretFile: string }> {
  const secretFile = resolve(typed.replace(/^~(?=\/)/, homedir()));
  if (typed === "" || !existsSync(secretFile))
    refuse("There is no such file. `tsig-keygen pointsman` makes a key; docs/guides/dns.md has the steps.");
  const secret = await resolveSecret({ kind: "file", path: secretFile }).catch((error: unknown) =>
    error instanceof SecretError ? refuse(`The ${error.message}.`) : Promise.reject(error),
  );
  return { ...secret, secretFile };
}

/** What the flags say of the key. Without --key-file, the operator brings it to the witnesses. */
async function unverifiedKey({ options: { keyFile, keyName }, keyPath }: Talk): Promise<KeyFile> {
  const read = keyFile === undefined ? undefined : await readKey(keyFile);
  const { name = "pointsman", algorithm = "hmac-sha256" } = read?.key ?? {};
  return { name: keyName ?? name, algorithm, secretFile: read?.secretFile ?? keyPath };
}

/** Runs a witness's own preflight check, which changes none of the service's records. */
async function preflight({ move, say }: Talk, sites: readonly Site[], route: Setup["route"]): Promise<void> {
  const witnesses = [{ host: "127.0.0.1" }];
  const config = requireValid(
    guidedFile({ move, sites, route, isStateless: true, cluster: "service", witnesses }),
    "",
  );
  const found = await checkUnappliedConfig(
    config,
    config.groups,
    { config, groups: {} },
    { witness: "init" },
  );
  const faults = [...found.values()].flat().filter(({ stops }) => stops !== "nobody");
  const fatal = faults.find(({ step }) => step === "route");
  if (
    fatal?.code === "stale_epoch" ||
    (fatal?.code === "foreign_change" && !fatal.isMisdirected && fatal.site === null)
  )
    throw usage(
      `another cluster has managed ${move}, or it has left this one. If no cluster manages it any more, delete the record _pointsman.${move} TXT`,
    );
  if (fatal !== undefined) refuse(`A failover would fail: ${fatal.message}.`);
  say(`The key may update ${move}.`);
  for (const { message } of faults) say(`warning: a move could not be verified: ${message}.`);
}

function parseHosts(text: string): readonly string[] {
  const hosts = text
    .trim()
    .split(/[\s,]+/)
    .map(parseHost)
    .map((address) =>
      isIP(address) === 6 ? new SocketAddress({ address, family: "ipv6" }).address : address,
    );
  if (hosts.length > 1 && !hosts.every(isIP)) refuse("Give IP addresses, or a single name.");
  return [...new Set(hosts)];
}

function usage(message: string): CliError {
  return usageError(`${message}; nothing was written`);
}
