/**
 * A real PowerDNS for tests: sqlite3 backend, HTTP API, one zone, in a private directory, ended by the process id that
 * we started. `argvPrefix` puts it elsewhere, as for the other name servers.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePort } from "./ports.js";

const BINARY = "/usr/sbin/pdns_server";
const SCHEMA = "/usr/share/doc/pdns-backend-sqlite3/schema.sqlite3.sql";
const MODULES = ["/usr/lib/x86_64-linux-gnu/pdns", "/usr/lib/aarch64-linux-gnu/pdns"];

/** Why tests of PowerDNS are skipped here, or false; in CI nothing is skipped. */
export function skipPowerdns(): string | false {
  if ((existsSync(BINARY) && existsSync(SCHEMA)) || process.env["CI"] === "true") return false;
  return "PowerDNS is not installed (Debian packages pdns-server, pdns-backend-sqlite3, pdns-backend-bind, sqlite3)";
}

export interface PowerdnsOptions {
  /** Default "example.com". */
  readonly zone?: string;
  readonly host?: string;
  /** Where its directory is made. Default: the temporary directory. */
  readonly parent?: string;
  /** Serves the zone from a file (`launch=bind`), without `addresses`. */
  readonly hasZoneFile?: boolean;
  /** More lines of pdns.conf. */
  readonly settings?: readonly string[];
  /** Records at the start: name to IPv4 address. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly argvPrefix?: readonly string[];
  /** Where this process reaches the API when it does not reach `host`. */
  readonly apiHost?: string;
  /** Ports of DNS and of the API; default: free ones. */
  readonly ports?: { readonly dns: number; readonly api: number };
  /**
   * The port of a secondary at `host`; the zone is then one that is transferred. PowerDNS looks up the names of its
   * name servers with the system's resolver, so do this in a namespace without one.
   */
  readonly secondaryPort?: number;
}

export interface Powerdns {
  /** Of the API. */
  readonly url: string;
  readonly key: string;
  /** The path of the SQLite file. */
  readonly database: string;
  /** "host:port" of the name server. */
  readonly address: string;
  /** The API as a person would ask it; rejects for an answer that is no 2xx. */
  api(method: string, path: string, body?: unknown): Promise<unknown>;
  /** `pdnsutil` with these arguments, as a person would call it. */
  util(...args: readonly string[]): void;
  log(): string;
  close(): Promise<void>;
}

/** Returns the path of a named.conf that lists the zone. */
async function writeZoneFile(directory: string, zone: string): Promise<string> {
  const [file, config] = [join(directory, "zone.db"), join(directory, "named.conf")];
  await writeFile(file, "$TTL 60\n@ IN SOA ns1 hostmaster 1 3600 600 86400 60\n@ IN NS ns1\n");
  await writeFile(config, `zone "${zone}" { type master; file "${file}"; };\n`);
  return config;
}

/** Starts it and returns when the zone is served. */
export async function startPowerdns(options: PowerdnsOptions = {}): Promise<Powerdns> {
  const {
    zone = "example.com",
    host = "127.0.0.1",
    addresses = {},
    argvPrefix = [],
    apiHost = host,
    secondaryPort,
  } = options;
  const directory = await mkdtemp(join(options.parent ?? tmpdir(), "pointsman-pdns-"));
  const database = join(directory, "zones.sqlite3");
  execFileSync("sqlite3", [database], { input: readFileSync(SCHEMA) });
  const ports = options.ports ?? { dns: await freePort(host), api: await freePort(host) };
  const key = "a-key-for-tests-only";
  const lines = [
    ...(options.hasZoneFile === true
      ? ["launch=bind", `bind-config=${await writeZoneFile(directory, zone)}`]
      : ["launch=gsqlite3", `gsqlite3-database=${database}`]),
    ...(options.settings ?? []),
    `module-dir=${MODULES.find(existsSync)}`,
    `local-address=${host}`,
    `local-port=${ports.dns}`,
    `socket-dir=${directory}`,
    "daemon=no",
    "guardian=no",
    // Otherwise it asks the system's resolver for security advisories.
    "security-poll-suffix=",
    "disable-syslog=yes",
    "api=yes",
    `api-key=${key}`,
    "webserver=yes",
    `webserver-address=${apiHost === host ? host : "0.0.0.0"}`,
    `webserver-port=${ports.api}`,
    "webserver-allow-from=0.0.0.0/0",
    "zone-cache-refresh-interval=0",
    "cache-ttl=0",
    "query-cache-ttl=0",
    "negquery-cache-ttl=0",
    "domain-metadata-cache-ttl=0",
    "dnsupdate=yes",
    "allow-dnsupdate-from=0.0.0.0/0",
    ...(secondaryPort === undefined
      ? []
      : ["primary=yes", `allow-axfr-ips=${host}`, `also-notify=${host}:${secondaryPort}`]),
  ];
  await writeFile(join(directory, "pdns.conf"), `${lines.join("\n")}\n`);
  const [program = "", ...args] = [...argvPrefix, BINARY, `--config-dir=${directory}`];
  const child: ChildProcess = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  let log = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", (chunk: Buffer) => {
      log += chunk.toString("utf8");
    });
  }
  const url = `http://${host}:${ports.api}`;
  const api = (method: string, path: string, body?: unknown): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const headers = { "x-api-key": key, "content-type": "application/json" };
      const sent = request(
        `http://${apiHost}:${ports.api}/api/v1/servers/localhost${path}`,
        { method, headers, agent: false },
        (answer) => {
          let text = "";
          answer.on("data", (chunk) => {
            text += chunk;
          });
          answer.on("end", () => {
            if ((answer.statusCode ?? 0) >= 300) reject(new Error(`${answer.statusCode}: ${text}`));
            else resolve(text === "" ? null : JSON.parse(text));
          });
        },
      );
      sent.on("error", reject);
      sent.end(body === undefined ? undefined : JSON.stringify(body));
    });
  const close = async (): Promise<void> => {
    if (child.exitCode === null && child.signalCode === null) {
      const exited = new Promise<void>((resolve) => child.once("exit", () => resolve()));
      child.kill("SIGKILL");
      await exited;
    }
    await rm(directory, { recursive: true, force: true });
  };
  try {
    for (let trial = 0; ; trial++) {
      const isUp = await api("GET", "").then(
        () => true,
        () => false,
      );
      if (isUp) break;
      if (trial === 600 || child.exitCode !== null) throw new Error(`pdns_server did not come up:\n${log}`);
      await sleep(50);
    }
    if (options.hasZoneFile !== true)
      await api("POST", "/zones", {
        name: `${zone}.`,
        kind: secondaryPort === undefined ? "Native" : "Master",
        nameservers: secondaryPort === undefined ? [`ns1.${zone}.`] : [`ns1.${zone}.`, `ns2.${zone}.`],
        rrsets: Object.entries({ [`ns1.${zone}`]: host, ...addresses }).map(([name, address]) => ({
          name: `${name}.`,
          type: "A",
          ttl: 60,
          records: [{ content: address, disabled: false }],
        })),
      });
  } catch (error) {
    await close();
    throw error;
  }
  const util = (...words: readonly string[]): void => {
    execFileSync("pdnsutil", [`--config-dir=${directory}`, ...words], { stdio: "pipe" });
  };
  return { url, key, database, address: `${host}:${ports.dns}`, api, util, log: () => log, close };
}
