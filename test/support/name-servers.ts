/**
 * Real name servers for tests: BIND 9 (`named`) and Knot (`knotd`), each in a private directory, on a free
 * port, with one zone that a TSIG key may update, ended by the process id that we started.
 *
 * `argvPrefix` puts the server elsewhere, e.g. `["ip", "netns", "exec", ns]`, and `host` is where it listens;
 * the directory is shared by both worlds, so the journal of a server that was killed is there when it starts
 * again.
 */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { temporaryDirectory } from "./directories.js";
import { freePort } from "./ports.js";

/** The products that the tests know. */
export type NameServerKind = "bind" | "knot";

/** A TSIG key with its secret decoded. */
export interface TestKey {
  readonly name: string;
  readonly algorithm: "hmac-sha256" | "hmac-sha512";
  readonly secret: Buffer;
}

/** What to start. */
export interface NameServerOptions {
  /** Default "example.test". */
  readonly zone?: string;
  /** Where its directory is made. Default: the temporary directory. */
  readonly parent?: string;
  /** Listen address. Default 127.0.0.1. */
  readonly host?: string;
  /** Further addresses to listen on, at the same port. */
  readonly alsoListen?: readonly string[];
  /** Default: a free port. */
  readonly port?: number;
  /** Zone file lines after SOA and NS, names relative to the zone. */
  readonly records?: readonly string[];
  /** Names of the NS records. Default ["ns1"], with an A record for `host`. */
  readonly nameServers?: readonly string[];
  /** Default: a fresh hmac-sha256 key. */
  readonly key?: TestKey;
  /** BIND: the record types that the key may change. Default: those in docs/guides/dns.md. */
  readonly types?: string;
  /** Further keys that the server knows but that may not update the zone. */
  readonly otherKeys?: readonly TestKey[];
  /** Words before the server's own command line. */
  readonly argvPrefix?: readonly string[];
  /** Where BIND takes orders of `control`; with BIND only. */
  readonly controlPort?: number;
  /** The port of a secondary at `host`, which is notified of each change and may transfer the zone. */
  readonly secondaryPort?: number;
  /**
   * BIND: who asks without the key sees another view of the zone, with these lines, or is refused. Default: the same as
   * everybody.
   */
  readonly withoutKey?: readonly string[] | "refused";
}

/** A running name server. */
export interface NameServer {
  readonly kind: NameServerKind;
  readonly zone: string;
  readonly host: string;
  readonly port: number;
  /** "host:port". */
  readonly address: string;
  readonly key: TestKey;
  /** Holds server.conf, zone.db and the journal. */
  readonly directory: string;
  /** What the server wrote to its log so far. */
  log(): string;
  /** BIND with `controlPort` only: `rndc` with these words, such as freeze and a zone. */
  control(...words: readonly string[]): void;
  /** Ends it (SIGTERM, then SIGKILL after 5 s) and keeps its directory for `start`. */
  stop(signal?: "SIGTERM" | "SIGKILL"): Promise<void>;
  /** Starts it again on its old data. */
  start(): Promise<void>;
  /** Stops it and deletes its directory. */
  close(): Promise<void>;
}

const BINARIES: Readonly<Record<NameServerKind, readonly string[]>> = {
  bind: ["/usr/sbin/named", "/usr/bin/named"],
  knot: ["/usr/sbin/knotd", "/usr/bin/knotd"],
};
const PACKAGES: Readonly<Record<NameServerKind, string>> = { bind: "bind9", knot: "knot" };

/** The path of a server's program, or null when it is not installed. */
export function nameServerBinary(kind: NameServerKind): string | null {
  return BINARIES[kind].find((path) => existsSync(path)) ?? null;
}

/**
 * Why tests of this server are skipped here, or false; in CI (`CI=true`) nothing is skipped, so they fail
 * instead.
 */
export function skipNameServer(kind: NameServerKind): string | false {
  if (nameServerBinary(kind) !== null || process.env["CI"] === "true") return false;
  return `${kind} is not installed (Debian package ${PACKAGES[kind]})`;
}

/** A key with a random secret. */
export function testKey(name = "pointsman.", algorithm: TestKey["algorithm"] = "hmac-sha256"): TestKey {
  return { name, algorithm, secret: randomBytes(32) };
}

function zoneFile(zone: string, host: string, options: NameServerOptions): string {
  const names = options.nameServers ?? ["ns1"];
  return [
    "$TTL 60",
    `$ORIGIN ${zone}.`,
    `@ IN SOA ${names[0]} hostmaster 1 3600 600 86400 60`,
    ...names.map((name) => `@ IN NS ${name}`),
    ...(options.nameServers === undefined ? [`ns1 IN ${host.includes(":") ? "AAAA" : "A"} ${host}`] : []),
    ...(options.records ?? []),
    "",
  ].join("\n");
}

interface ServerPlace {
  readonly zone: string;
  readonly host: string;
  readonly port: number;
  readonly alsoListen: readonly string[];
  readonly controlPort: number | undefined;
  readonly secondaryPort: number | undefined;
  readonly types: string;
  readonly withoutKey: NameServerOptions["withoutKey"];
}

function bindConfig(dir: string, server: ServerPlace, keys: readonly TestKey[]) {
  const [own] = keys;
  const isV6 = server.host.includes(":");
  const whoMayAsk = server.withoutKey === "refused" ? `allow-query { key "${own?.name}"; };` : "";
  const zone =
    `zone "${server.zone}" { type primary; file "${join(dir, "zone.db")}"; max-journal-size 1m; ${whoMayAsk} ` +
    `update-policy { grant ${own?.name} zonesub ${server.types}; }; };`;
  const listen = `port ${server.port} { ${[server.host, ...server.alsoListen].join("; ")}; }`;
  return [
    `options { directory "${dir}"; listen-on ${isV6 ? "{ none; }" : listen}; listen-on-v6 ${isV6 ? listen : "{ none; }"};`,
    "pid-file none; session-keyfile none; recursion no; dnssec-validation no; empty-zones-enable no;",
    // As docs/guides/dns.md advises: the second change within 5 s would be announced late. BIND 9.20 gives its zones to
    // nobody unless it is told to.
    server.secondaryPort === undefined
      ? "notify no; };"
      : `allow-transfer { any; }; notify explicit; notify-delay 0; also-notify { ${server.host} port ${server.secondaryPort}; }; };`,
    server.controlPort === undefined
      ? "controls { };"
      : `controls { inet ${server.host} port ${server.controlPort} allow { any; } keys { "${own?.name}"; }; };`,
    ...keys.map(
      (key) =>
        `key "${key.name}" { algorithm ${key.algorithm}; secret "${key.secret.toString("base64")}"; };`,
    ),
    ...(Array.isArray(server.withoutKey)
      ? [
          `view inner { match-clients { !key "${own?.name}"; any; };`,
          `zone "${server.zone}" { type primary; file "${join(dir, "inner.db")}"; }; };`,
          "view outer {",
          zone,
          "};",
        ]
      : [zone]),
    "",
  ].join("\n");
}

function knotConfig(dir: string, server: ServerPlace, keys: readonly TestKey[]) {
  const { host, secondaryPort } = server;
  const isFollowed = secondaryPort !== undefined;
  return [
    "server:",
    `    rundir: "${dir}"`,
    `    listen: [${[server.host, ...server.alsoListen].map((host) => `${host}@${server.port}`).join(", ")}]`,
    "    udp-workers: 1",
    "    tcp-workers: 1",
    "    background-workers: 1",
    "log:",
    "  - target: stderr",
    "    any: info",
    "database:",
    `    storage: "${join(dir, "db")}"`,
    "key:",
    ...keys.flatMap((key) => [
      `  - id: ${key.name}`,
      `    algorithm: ${key.algorithm}`,
      `    secret: ${key.secret.toString("base64")}`,
    ]),
    "acl:",
    "  - id: may_update",
    `    key: ${keys[0]?.name}`,
    "    action: update",
    ...(isFollowed ? ["  - id: may_transfer", `    address: ${host}`, "    action: transfer"] : []),
    ...(isFollowed ? ["remote:", "  - id: secondary", `    address: ${host}@${secondaryPort}`] : []),
    "zone:",
    `  - domain: ${server.zone}`,
    `    storage: "${dir}"`,
    "    file: zone.db",
    `    acl: [may_update${isFollowed ? ", may_transfer" : ""}]`,
    ...(isFollowed ? ["    notify: secondary"] : []),
    "    semantic-checks: on",
    // The journal alone keeps the changes; with the default, an update that meets the rewriting of the zone
    // file waits 1 s.
    "    zonefile-sync: -1",
    "",
  ].join("\n");
}

function argvOf(kind: NameServerKind, binary: string, config: string): string[] {
  return kind === "bind" ? [binary, "-g", "-n", "1", "-c", config] : [binary, "-c", config];
}

/** Starts a name server and returns when it answers for its zone. */
export async function startNameServer(
  kind: NameServerKind,
  options: NameServerOptions = {},
): Promise<NameServer> {
  const binary = nameServerBinary(kind);
  if (binary === null) throw new Error(`${kind} is not installed: apt-get install ${PACKAGES[kind]}`);
  const zone = options.zone ?? "example.test";
  const host = options.host ?? "127.0.0.1";
  const prefix = options.argvPrefix ?? [];
  const port = options.port ?? (prefix.length > 0 ? 5353 : await freePort(host));
  const key = options.key ?? testKey();
  const dir = await mkdtemp(join(options.parent ?? tmpdir(), `pointsman-${kind}-`));
  await mkdir(join(dir, "db"));
  await writeFile(join(dir, "zone.db"), zoneFile(zone, host, options));
  const keys = [key, ...(options.otherKeys ?? [])];
  const config = join(dir, "server.conf");
  const configText = kind === "bind" ? bindConfig : knotConfig;
  const { alsoListen = [], controlPort, secondaryPort, withoutKey, types = "A AAAA CNAME TXT" } = options;
  if (Array.isArray(withoutKey))
    await writeFile(join(dir, "inner.db"), zoneFile(zone, host, { ...options, records: withoutKey }));
  const place = { zone, host, port, alsoListen, controlPort, secondaryPort, withoutKey, types };
  await writeFile(config, configText(dir, place, keys), { mode: 0o600 });
  const [program = "", ...args] = [...prefix, ...argvOf(kind, binary, config)];
  let child: ChildProcess | null = null;
  let text = "";

  const answers = (): boolean => {
    try {
      const [dig = "", ...digArgs] = [
        ...prefix,
        ..."dig +norec +tries=1 +time=1 +noall +comments +nocookie".split(" "),
        `@${host}`,
        "-p",
        String(port),
        zone,
        "SOA",
      ];
      const said = execFileSync(dig, digArgs, { encoding: "utf8", stdio: "pipe" });
      return said.includes(options.withoutKey === "refused" ? "REFUSED" : " aa");
    } catch {
      return false;
    }
  };
  const start = async (): Promise<void> => {
    // No shell in between: the pid is the server's own (`ip netns exec` replaces itself).
    const started = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
    child = started;
    for (const stream of [started.stdout, started.stderr]) {
      stream.on("data", (chunk: Buffer) => {
        text += chunk.toString("utf8");
      });
    }
    started.on("error", (error) => {
      text += `${error.message}\n`;
    });
    for (let trial = 0; trial < 1200; trial++) {
      if (answers()) return;
      if (started.exitCode !== null) break;
      await sleep(50);
    }
    await stop("SIGKILL");
    throw new Error(`${kind} did not come up on ${host}:${port}:\n${text}`);
  };
  const stop = async (signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> => {
    const running = child;
    child = null;
    if (running === null || running.exitCode !== null || running.signalCode !== null) return;
    const exited = new Promise<void>((resolve) => running.once("exit", () => resolve()));
    running.kill(signal);
    const timer = setTimeout(() => running.kill("SIGKILL"), 5_000);
    await exited;
    clearTimeout(timer);
  };
  await start();
  return {
    kind,
    zone,
    host,
    port,
    address: host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`,
    key,
    directory: dir,
    log: () => text,
    control: (...words) => {
      const { name, algorithm, secret } = key;
      const file = join(dir, "rndc.key");
      writeFileSync(
        file,
        `key "${name}" { algorithm ${algorithm}; secret "${secret.toString("base64")}"; };`,
      );
      const args = ["-s", host, "-p", String(options.controlPort), "-k", file, "-y", name, ...words];
      execFileSync("rndc", args, { stdio: "pipe" });
    },
    stop,
    start,
    close: async () => {
      await stop();
      await rm(dir, { recursive: true, force: true });
    },
  };
}

/** What a server has for a name and type, in the short form of `dig`, one line a record, sorted. */
export function digShort(
  server: NameServer,
  name: string,
  type: string,
  argvPrefix: readonly string[] = [],
): string[] {
  const [program = "", ...args] = [
    ...argvPrefix,
    ..."dig +norec +tcp +tries=1 +time=60 +short".split(" "),
    `@${server.host}`,
    "-p",
    String(server.port),
    name,
    type,
  ];
  const text = execFileSync(program, args, { encoding: "utf8" });
  return text
    .split("\n")
    .filter((line) => line !== "")
    .sort();
}

/** A secondary of a zone whose primary listens at the same address. */
export interface Secondary {
  /** "host:port". */
  readonly address: string;
  log(): string;
  close(): Promise<void>;
}

/** Starts BIND as a secondary and returns when it has the zone. */
export async function startSecondary(options: {
  readonly zone: string;
  readonly host: string;
  readonly port: number;
  readonly primaryPort: number;
  readonly argvPrefix?: readonly string[];
}): Promise<Secondary> {
  const { zone, host, port, primaryPort, argvPrefix = [] } = options;
  const dir = temporaryDirectory("secondary");
  const config = join(dir, "server.conf");
  const lines = [
    `options { directory "${dir}"; listen-on port ${port} { ${host}; }; listen-on-v6 { none; }; pid-file none;`,
    "session-keyfile none; recursion no; dnssec-validation no; empty-zones-enable no; notify no; };",
    "controls { };",
    `zone "${zone}" { type secondary; file "zone.db"; primaries { ${host} port ${primaryPort}; }; };`,
    "",
  ];
  await writeFile(config, lines.join("\n"));
  const [program = "", ...args] = [
    ...argvPrefix,
    ...argvOf("bind", nameServerBinary("bind") ?? "named", config),
  ];
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"] });
  const exited = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  let text = "";
  child.stderr.on("data", (chunk: Buffer) => {
    text += chunk.toString("utf8");
  });
  const close = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
    await rm(dir, { recursive: true, force: true });
  };
  for (let trial = 0; !text.includes("transferred serial"); trial++) {
    if (trial === 1200) {
      await close();
      throw new Error(`the secondary did not get the zone:\n${text}`);
    }
    await sleep(50);
  }
  return {
    address: `${host}:${port}`,
    log: () => text,
    close,
  };
}
