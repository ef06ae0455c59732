/** The dialogue of `init` and `add`. It looks before it asks, tries each answer at once, and writes no file. */

import { existsSync } from "node:fs";
import { isIP, SocketAddress } from "node:net";
import { homedir } from "node:os";
import { resolve } from "node:path";
import { parseConfig } from "../../config/config.js";
import { namesEpochRecord } from "../../core/model/status/legacy-text.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import { dnsName } from "../../schema/values.js";
import { listed } from "../../text/words.js";
import { checkUnappliedConfig } from "../../witness/preflight/preflight.js";
import { USUAL_PORTS } from "../database/recognize.js";
import { type CliError, usageError } from "../exit-codes.js";
import { askDatabase, databasePortAt } from "./ask-database.js";
import { askWitness } from "./ask-witness.js";
import { clientOf } from "./first-files.js";
import { guidedFile, type KeyFile, type Service, type Setup, type Site } from "./guided-file.js";
import { refusal } from "./init.js";
import { findPrimary, isFromWildcard, type Records, readRecords, type Zone, zoneAt } from "./look-dns.js";
import { type Check, checksFor, failureOf, firstPassing, targetOf } from "./look-service.js";
import { parseHost } from "./options.js";
import { type Prompter, reasonOf, refuse } from "./prompt.js";
import { EMBEDDED, GUIDED, QUESTIONS, requireCounts, type ServiceOptions } from "./questions.js";

export interface Talk {
  readonly move: string;
  readonly options: ServiceOptions;
  readonly prompter: Prompter;
  readonly say: (text: string) => void;
  /** Where the witnesses have the DNS key, or will have it. */
  readonly keyPath: string;
  /** Absent for `init`. */
  readonly known?: Known;
}

/** What a running cluster adds to the dialogue. */
export interface Known {
  /** The sites of the service, the serving one first. `current`: what the name points to now. */
  askOrder(current: readonly string[]): Promise<readonly [string, ...string[]]>;
  /** Rejects with `refuse` if the service cannot have these hosts at that site. */
  tryHosts(site: string, hosts: readonly string[]): void;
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

/** Throws `CliError`. */
export async function askSetup(talk: Talk): Promise<Setup> {
  const { move, options, prompter } = talk;
  requireCounts(options, options.sites ?? USUAL_SITES);
  const service = await askService(talk);
  const cluster = await prompter.ask(
    { ...QUESTIONS.cluster, text: NAME_QUESTION },
    labelOf(move) ?? "service",
    options.cluster,
  );
  return { ...service, cluster, ...(await askWitness(talk, service.sites)) };
}

export async function askService(talk: Talk): Promise<Service> {
  return { ...(await (talk.move.includes("/") ? askSites(talk, []) : askName(talk))), move: talk.move };
}

/** A name for the service that its DNS name suggests. */
export function labelOf(move: string): string | undefined {
  return move.includes("/") ? undefined : /^(?:www\.)?([a-z][a-z\d-]{0,49})\./.exec(move)?.[1];
}

async function askName(talk: Talk): Promise<Found & Pick<Service, "route">> {
  const { move, options, say } = talk;
  const zone = await askZone(talk);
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

async function askZone({ move, options, prompter, say }: Talk): Promise<Zone> {
  const { nameServer, zone } = options;
  if (zone !== undefined && !`.${move}`.endsWith(`.${zone}`)) throw usage(`${move} is not in --zone ${zone}`);
  if (nameServer === undefined) {
    const found = await findPrimary(zone ?? move).catch(reasonOf);
    if (typeof found !== "string") return found;
    say(found);
  }
  const parse = (text: string): Promise<Zone> => {
    if (text === EMBEDDED)
      refuse("Witnesses cannot serve a name while they only observe: use `init --move`.");
    QUESTIONS.nameServer.parse(text);
    return zoneAt(text, move, zone);
  };
  const text = "Name server that accepts signed updates?";
  return prompter.ask({ ...QUESTIONS.nameServer, text, parse }, undefined, nameServer);
}

/** `current`: what the name points to now. */
async function askSites(talk: Talk, current: readonly string[]): Promise<Found> {
  const { move, options, prompter, say, known } = talk;
  const { services, despiteChecks } = options;
  const [a, ...standbys] = (await known?.askOrder(current)) ?? options.sites ?? USUAL_SITES;
  const [name = move] = move.split("/");
  const given = options.addresses ?? services?.map(({ host }) => host);
  const read = (site: string, text: string): readonly string[] => {
    const hosts = parseHosts(text);
    if (hosts.includes(name)) refuse(`${name} is what moves: give the site's own address.`);
    known?.tryHosts(site, hosts);
    return hosts.every((host) => current.includes(host)) ? current : hosts;
  };
  const first = await prompter.ask(
    {
      ...GUIDED.serving,
      text: `Address of the service at site ${a}, which serves now${name === move ? "" : ` (its host's own, not ${name})`}?`,
      parse: (text) => read(a, text),
    },
    undefined,
    options.serving ?? given?.[0] ?? (current.join() || undefined),
  );
  const check = services === undefined ? await askCheck(talk, name, first) : services;
  const data = await askDatabase(talk, first, typeof check === "number" ? check : null);
  const sites: Site[] = [];
  const nextSite = async (id: string, hosts: readonly string[]): Promise<Site> => {
    const service = services?.[sites.length];
    const target = isCheck(check)
      ? targetOf(check, hosts)
      : { ...(service && { [service.kind]: service.target }) };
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
    const isSecond = id === standbys[0];
    const { flag } = isSecond ? GUIDED.standby : QUESTIONS.addresses;
    const text = `Address of the standby, site ${id}${both}?`;
    const answer = (isSecond ? options.standby : undefined) ?? given?.[sites.length];
    sites.push(await prompter.ask({ flag, text, parse }, undefined, answer));
  }
  const client = isCheck(check) ? targetOf(check, [name]) : clientOf({ services: check, move });
  // A name without records cannot pass before the group is enabled.
  const failure = current.length > 0 || name !== move ? await failureOf(client) : null;
  // A name needs no probe: it leads to the address that the site's own check tries.
  if (failure === null) return { sites, client, probe: name === move ? undefined : client, data };
  const isKept = name !== move || despiteChecks;
  say(`${name} itself fails from here${isKept ? "" : ", so the group gets no `client` check"}: ${failure}.`);
  return isKept ? { sites, client, data } : { sites, data };
}

async function askCheck(talk: Talk, name: string, hosts: readonly string[]): Promise<Check> {
  const { options, prompter, say } = talk;
  let usual: string | undefined;
  if (options.check === undefined) {
    const pages = ["/health", "/healthz", "/"].flatMap((path) => checksFor(path, name));
    const found = await firstPassing(pages, hosts);
    usual = typeof found === "string" ? await databasePortAt(talk, hosts) : String(found);
    if (usual === undefined) say(`Found no health page at ${listed(hosts)}:${found}`);
  }
  const parse = async (text: string): Promise<Check> => {
    const checks = checksFor(text, name);
    const found = await firstPassing(checks, hosts);
    if (typeof found !== "string") return found;
    if (options.despiteChecks && checks.length === 1) return checks[0];
    const hint = typeof checks[0] === "number" && USUAL_PORTS.includes(checks[0]) ? ONLY_LOCAL : "";
    return refuse(
      `It fails:${found}\n${hint}If you expect that, give a whole URL or a port, and --despite-checks.`,
    );
  };
  const text = "Health check: a URL, a path or a port?";
  return prompter.ask({ ...GUIDED.check, text, parse }, usual, options.check);
}

/** Asks until the server knows the key and `accept` does not refuse it. */
async function askKey(talk: Talk, zone: Zone, accept: (signed: Signed) => Promise<void>): Promise<Signed> {
  const { move, options, prompter, keyPath, known } = talk;
  const parse = async (typed: string): Promise<Signed> => {
    const secretFile = resolve(typed.replace(/^~(?=\/)/, homedir()));
    if (typed === "" || !existsSync(secretFile))
      refuse("There is no such file. `tsig-keygen pointsman` makes a key; docs/guides/dns.md has the steps.");
    const { bytes: secret, key: printed } = await resolveSecret({ kind: "file", path: secretFile }).catch(
      (error: unknown) =>
        error instanceof SecretError ? refuse(`The ${error.message}.`) : Promise.reject(error),
    );
    const name = await prompter.ask(
      {
        ...GUIDED.keyName,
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
  return prompter.ask({ ...GUIDED.keyFile, text: "File with the DNS key?", parse }, usual, options.keyFile);
}

/** Runs a witness's own preflight check, which changes none of the service's records. */
async function preflight({ move, say }: Talk, sites: readonly Site[], route: Setup["route"]): Promise<void> {
  const parsed = parseConfig(guidedFile({ move, sites, route, cluster: "service", host: "127.0.0.1" }), "");
  if (parsed.kind === "refused") throw refusal(parsed.errors);
  const { config } = parsed;
  const found = await checkUnappliedConfig(
    config,
    config.groups,
    { config, groups: {} },
    { witness: "init" },
  );
  const faults = [...found.values()].flat().filter(({ stops }) => stops !== "nobody");
  const fatal = faults.find(({ step }) => step === "route");
  if (fatal?.code === "stale_epoch" || (fatal?.code === "foreign_change" && namesEpochRecord(fatal)))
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

function isCheck(check: unknown): check is Check {
  return !Array.isArray(check);
}

function usage(message: string): CliError {
  return usageError(`${message}; nothing was written`);
}
