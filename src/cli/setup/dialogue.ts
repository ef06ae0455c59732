/** The dialogue of the guided `init`. It looks before it asks, tries each answer at once, and writes no file. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer, isIP, isIPv6, SocketAddress } from "node:net";
import { homedir, networkInterfaces } from "node:os";
import { resolve } from "node:path";
import { parseConfig } from "../../config/config.js";
import { namesEpochRecord } from "../../core/model/legacy-text.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import { dnsName } from "../../schema/values.js";
import { listed } from "../../text/words.js";
import { checkUnappliedConfig } from "../../witness/preflight/preflight.js";
import { type CliError, usageError } from "../exit-codes.js";
import { clientOf } from "./first-files.js";
import { guidedFile, type KeyFile, PORTS, type Setup, type Site } from "./guided-file.js";
import { refusal } from "./init.js";
import { findPrimary, isFromWildcard, type Records, readRecords, type Zone, zoneAt } from "./look-dns.js";
import { type Check, checksFor, failureOf, firstPassing, targetOf } from "./look-service.js";
import { parseHost } from "./options.js";
import { type Prompter, reasonOf, refuse } from "./prompt.js";
import {
  EMBEDDED,
  GUIDED,
  type GuidedOptions,
  needsTieBreaker,
  QUESTIONS,
  requireCounts,
} from "./questions.js";

interface Talk {
  readonly move: string;
  readonly options: GuidedOptions;
  readonly prompter: Prompter;
  readonly say: (text: string) => void;
  /** Where the DNS key will be installed. */
  readonly keyPath: string;
}

/** A key that the name server knows, and the records that it shows to that key. */
interface Signed {
  readonly key: KeyFile;
  readonly records: Records;
}

const USUAL_SITES = ["a", "b"] as const;
const ALGORITHMS: readonly TsigKey["algorithm"][] = ["hmac-sha256", "hmac-sha512"];

/** Throws `CliError`. */
export async function askSetup(talk: Talk): Promise<Setup> {
  const { move, options, prompter } = talk;
  requireCounts(options, options.sites ?? USUAL_SITES);
  const isAddress = move.includes("/");
  const service = await (isAddress ? askSites(talk, []) : askName(talk));
  const label = isAddress ? undefined : /^(?:www\.)?([a-z][a-z\d-]{0,49})\./.exec(move)?.[1];
  const cluster = await prompter.ask(
    { ...QUESTIONS.cluster, text: "Name of the service in commands and messages?" },
    label ?? "service",
    options.cluster,
  );
  return { ...service, move, cluster, ...(await askWitness(talk, service.sites)) };
}

async function askName(talk: Talk): Promise<Pick<Setup, "sites" | "client" | "route">> {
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
      throw usage(`${zone.server} shows this key other records: run init again with --key-file`);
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
async function askSites(talk: Talk, current: readonly string[]): Promise<Pick<Setup, "sites" | "client">> {
  const { move, options, prompter, say } = talk;
  const { sites: [a, ...standbys] = USUAL_SITES, services, despiteChecks } = options;
  const [name = move] = move.split("/");
  const given = options.addresses ?? services?.map(({ host }) => host);
  const read = (text: string): readonly string[] => {
    const hosts = parseHosts(text);
    if (hosts.includes(name)) refuse(`${name} is what moves: give the site's own address.`);
    return hosts.every((host) => current.includes(host)) ? current : hosts;
  };
  const first = await prompter.ask(
    {
      ...GUIDED.serving,
      text: `Address of the service at site ${a}, which serves now${name === move ? "" : ` (its host's own, not ${name})`}?`,
      parse: read,
    },
    undefined,
    options.serving ?? given?.[0] ?? (current.join() || undefined),
  );
  const check = services === undefined ? await askCheck(talk, name, first) : services;
  const sites: Site[] = [];
  const nextSite = async (id: string, hosts: readonly string[]): Promise<Site> => {
    const service = services?.[sites.length];
    const target = isCheck(check)
      ? targetOf(check, hosts)
      : { ...(service && { [service.kind]: service.target }) };
    const failure = await failureOf(target);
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
      const hosts = read(text);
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
  if (failure === null) return { sites, client };
  const isKept = name !== move || despiteChecks;
  say(`${name} itself fails from here${isKept ? "" : ", so the group gets no `client` check"}: ${failure}.`);
  return isKept ? { sites, client } : { sites };
}

async function askCheck(talk: Talk, name: string, hosts: readonly string[]): Promise<Check> {
  const { options, prompter, say } = talk;
  let usual: string | undefined;
  if (options.check === undefined) {
    const pages = ["/health", "/healthz", "/"].flatMap((path) => checksFor(path, name));
    const found = await firstPassing(pages, hosts);
    if (typeof found === "string") say(`Found no health page at ${listed(hosts)}:${found}`);
    else usual = String(found);
  }
  const parse = async (text: string): Promise<Check> => {
    const checks = checksFor(text, name);
    const found = await firstPassing(checks, hosts);
    if (typeof found !== "string") return found;
    if (options.despiteChecks && checks.length === 1) return checks[0];
    return refuse(`It fails:${found}\nIf you expect that, give a whole URL or a port, and --despite-checks.`);
  };
  const text = "Health check: a URL, a path or a port?";
  return prompter.ask({ ...GUIDED.check, text, parse }, usual, options.check);
}

/** Asks until the server knows the key and `accept` does not refuse it. */
async function askKey(talk: Talk, zone: Zone, accept: (signed: Signed) => Promise<void>): Promise<Signed> {
  const { move, options, prompter, keyPath } = talk;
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
      options.keyName ?? printed?.name,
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
      `another cluster has managed ${move}. If that is gone for good, delete the record _pointsman.${move} TXT`,
    );
  if (fatal !== undefined) refuse(`A failover would fail: ${fatal.message}.`);
  say(`The key may update ${move}.`);
  for (const { message } of faults) say(`warning: a move could not be verified: ${message}.`);
}

async function askWitness(talk: Talk, sites: readonly Site[]): Promise<Pick<Setup, "host" | "site">> {
  const { move, options, prompter } = talk;
  const isFixed = (host: string): boolean => ![move.replace(/\/.*/, ""), "0.0.0.0", "::"].includes(host);
  const own = (await ownAddresses(sites[1]?.hosts[0] ?? "")).filter(isFixed);
  const ids = sites.map(({ id }) => id);
  const mayBreakTies = needsTieBreaker(ids);
  const choice = mayBreakTies ? `${ids.join(", ")}, or none for the tie-breaker` : `one of ${ids.join(", ")}`;
  const site = await prompter.ask(
    {
      ...GUIDED.site,
      text: `Site of this machine: ${choice}?`,
      parse: (text) =>
        ids.includes(text) ? text : text === "none" && mayBreakTies ? undefined : refuse(`Give ${choice}.`),
    },
    sites.find(({ hosts }) => hosts.some((host) => own.includes(host)))?.id ?? ids[0],
    options.site,
  );
  const parse = async (text: string): Promise<string> => {
    const host = parseHost(text);
    if (!isFixed(host)) refuse("Give a fixed address at which the other witnesses reach this machine.");
    await requireFreePorts(host);
    return host;
  };
  const text = `Address of this machine for the other witnesses? It has ${listed(own) || "none"}.`;
  const given = options.host ?? (own.length === 1 ? own[0] : undefined);
  return { site, host: await prompter.ask({ ...GUIDED.host, text, parse }, own[0], given) };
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

/** This machine's address on the way to `host`, followed by its others of that family. Sends nothing. */
async function ownAddresses(host: string): Promise<string[]> {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  socket.connect(PORTS.peer, host);
  const routed = await once(socket, "connect").then(
    () => [socket.address().address],
    () => [],
  );
  socket.close();
  const others = Object.values(networkInterfaces())
    .flatMap((all) => all ?? [])
    .filter((one) => !one.internal && !one.scopeid && isIPv6(one.address) === isIPv6(host));
  return [...new Set([...routed, ...others.map(({ address }) => address)])];
}

/** Fails with `refuse` unless a witness could listen there. */
async function requireFreePorts(host: string): Promise<void> {
  for (const port of Object.values(PORTS)) {
    const server = createServer().listen(port, host);
    await once(server, "listening").catch(({ code }: NodeJS.ErrnoException) =>
      refuse(
        code === "EADDRINUSE"
          ? `${formatHostPort({ host, port })} is in use: stop what listens there, or give another address.`
          : `${host} is not an address of this machine (${code}).`,
      ),
    );
    await once(server.close(), "close");
  }
}
