/** A real BIND and a real Knot with many zones, each with its own key, whose rules can be changed while they run. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { queryDns } from "../../../../src/io/dns-client/query.js";
import { type NameServerKind, nameServerBinary } from "../../../support/name-servers.js";
import { freePort } from "../../../support/ports.js";
import { until } from "../../../support/until.js";

const run = promisify(execFile);

/** Of every key; a key has the name of its zone. */
export const SECRET = Buffer.alloc(32, 7).toString("base64");

/** `no-key`: the server does not know the key. `no-txt`, `one-name`: it may not change the epoch record. */
export type Rule = "all" | "no-key" | "no-txt" | "one-name" | "no-zone";

export class Zones {
  readonly rules = new Map<string, Rule>();
  /** BIND also listens at `spare` while this is true. */
  hasSpare = true;
  readonly #kind: NameServerKind;
  readonly #directory: string;
  readonly #ports: readonly number[];
  #child: ChildProcess | null = null;

  private constructor(kind: NameServerKind, directory: string, ports: readonly number[]) {
    this.#kind = kind;
    this.#directory = directory;
    this.#ports = ports;
  }

  static async create(kind: NameServerKind, parent: string): Promise<Zones> {
    await mkdir(join(parent, kind));
    return new Zones(kind, join(parent, kind), [await freePort(), await freePort(), await freePort()]);
  }

  get address(): string {
    return `127.0.0.1:${this.#ports[0]}`;
  }

  get spare(): string {
    return `127.0.0.1:${this.#ports[1]}`;
  }

  get #config(): string {
    return join(this.#directory, "server.conf");
  }

  async start(): Promise<void> {
    const text = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 86400 60\n@ NS ns1\nns1 A 127.0.0.1\n";
    for (const zone of this.rules.keys()) await writeFile(join(this.#directory, `${zone}.zone`), text);
    await writeFile(join(this.#directory, "rndc.key"), keyOf("control"));
    await this.#write();
    const words = this.#kind === "bind" ? ["-g", "-n", "1"] : [];
    this.#child = spawn(nameServerBinary(this.#kind) ?? "", [...words, "-c", this.#config], {
      stdio: "ignore",
    });
    for (const zone of this.rules.keys())
      await until(`${this.#kind} serves ${zone}`, async () => {
        return (await queryDns(this.address, zone, "SOA", { timeoutMs: 1000 })).authoritative;
      });
  }

  /** Puts the present rules into force. */
  async reload(): Promise<void> {
    await this.#write();
    await this.#control("reconfig", "reload");
  }

  freeze(zone: string, isFrozen: boolean): Promise<void> {
    return isFrozen ? this.#control("freeze", "zone-freeze", zone) : this.#control("thaw", "zone-thaw", zone);
  }

  /** Replaces a set, as a person would with nsupdate. */
  async replace(zone: string, name: string, type: string, value: string): Promise<void> {
    const lines = [`server 127.0.0.1 ${this.#ports[0]}`, `zone ${zone}`, `update delete ${name} ${type}`];
    const done = run("nsupdate", ["-y", `hmac-sha256:${zone}:${SECRET}`]);
    done.child.stdin?.end([...lines, `update add ${name} 60 ${type} ${value}`, "send", ""].join("\n"));
    await done;
  }

  async close(): Promise<void> {
    if (this.#child === null || this.#child.exitCode !== null) return;
    this.#child.kill("SIGKILL");
    await once(this.#child, "exit");
  }

  async #control(ofBind: string, ofKnot: string, ...words: readonly string[]): Promise<void> {
    const rndc = ["-s", "127.0.0.1", "-p", `${this.#ports[2]}`, "-k", join(this.#directory, "rndc.key")];
    if (this.#kind === "bind") await run("rndc", [...rndc, ofBind, ...words]);
    else await run("/usr/sbin/knotc", ["-c", this.#config, "-b", ofKnot, ...words]);
  }

  #write(): Promise<void> {
    return writeFile(
      this.#config,
      (this.#kind === "bind" ? this.#bindLines() : this.#knotLines()).join("\n"),
    );
  }

  #bindLines(): string[] {
    const [port, spare, control] = this.#ports;
    return [
      `options { directory "${this.#directory}"; listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };`,
      this.hasSpare ? `listen-on port ${spare} { 127.0.0.1; };` : "",
      "pid-file none; session-keyfile none; recursion no; dnssec-validation no; notify no; };",
      keyOf("control"),
      `controls { inet 127.0.0.1 port ${control} allow { any; } keys { control; }; };`,
      ...[...this.rules].map(([zone, rule]) => {
        const grant =
          rule === "one-name" ? `name www.${zone} ANY` : `zonesub A${rule === "no-txt" ? "" : " TXT"}`;
        const clause = `zone "${zone}" { type primary; file "${zone}.zone"; update-policy { grant ${zone} ${grant}; }; };`;
        return `${rule === "no-key" ? "" : keyOf(zone)} ${rule === "no-zone" ? "" : clause}`;
      }),
    ];
  }

  #knotLines(): string[] {
    const each = (line: (zone: string, rule: Rule) => string): string[] =>
      [...this.rules].map(([zone, rule]) => line(zone, rule));
    return [
      `server:\n  rundir: ${this.#directory}\n  listen: 127.0.0.1@${this.#ports[0]}`,
      "  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1",
      `database:\n  storage: ${this.#directory}\nkey:`,
      ...each((zone) => `  - id: ${zone}\n    algorithm: hmac-sha256\n    secret: ${SECRET}`),
      "acl:",
      ...each(
        (zone, rule) =>
          `  - id: ${zone}\n    key: ${zone}\n    action: update\n    update-type: [A${rule === "no-txt" ? "" : ", TXT"}]`,
      ),
      "zone:",
      ...each(
        (zone) =>
          `  - domain: ${zone}\n    storage: ${this.#directory}\n    acl: ${zone}\n    zonefile-sync: -1`,
      ),
      "",
    ];
  }
}

function keyOf(name: string): string {
  return `key "${name}" { algorithm hmac-sha256; secret "${SECRET}"; };`;
}
