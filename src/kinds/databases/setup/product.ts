/** What the guided setup needs of each family of databases. Only the lines that it returns change a server. */
import type { DatabasePlace } from "../contract.js";
import type { Issuer } from "./certificate.js";

/** The operator has to fix something on this host first. */
export class SetupError extends Error {
  override readonly name = "SetupError";
  readonly lines: readonly string[];

  constructor(...lines: readonly string[]) {
    super(lines.join("\n"));
    this.lines = lines;
  }
}

/** The password of the agents' account. */
export interface AccountPassword {
  readonly file: string;
  /** Makes and stores the password, at the serving site. `existing`: a password that the server already has. */
  make(existing?: string): Promise<string>;
  /** Obtains the password, at a standby. `isAccepted` tries it at the serving site; a wrong one is not kept. */
  fetch(isAccepted: (password: string) => Promise<boolean>): Promise<string>;
}

/** How a server was started, or would be. */
export interface Start {
  readonly unit: string | null;
  /** Null: the server is not running. */
  readonly pid: number | null;
  /** The program's path, and its arguments. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** A server on this host. */
export interface Instance extends Pick<Start, "unit" | "pid"> {
  readonly kind: "postgresql" | "mysql" | "mariadb" | "redis" | "valkey";
  readonly name: string;
  readonly data: string;
  /** Null: the server has no configuration yet. */
  readonly port: number | null;
  /** Null: the agent finds its programs without being told. */
  readonly bin: string | null;
  /** Null: the server reads the usual configuration files. */
  readonly config: string | null;
}

export interface Task {
  readonly instance: Instance;
  readonly place: DatabasePlace;
  /** By site: `host:port`. */
  readonly hosts: Readonly<Record<string, string>>;
  /** The site that has the data. */
  readonly serving: DatabasePlace["site"];
  /** The addresses that the group's DNS records have while this site is primary. */
  readonly records: readonly string[];
  readonly isSynchronous: boolean;
  readonly password: AccountPassword;
  /** Null: the link between the sites is private, so replication need not be encrypted. */
  readonly issuer: Issuer | null;
}

export interface Needs {
  /** Keys for the agent's file, which override `data`, `unit`, `bin` and `hosts`. A null takes one of those away. */
  readonly keys: object;
  /** Shell commands for root, which add what is missing. */
  readonly lines: readonly string[];
  /** A sentence on what `lines` do to a running server, or to its data. */
  readonly harm?: string | undefined;
  /**
   * Shell commands for root, which make a standby admit the logins that only the serving site admits. They are offered
   * once `lines` is empty, and may be declined. They restart nothing, show no secret, and keep the old files.
   */
  readonly logins?: readonly string[];
  /** What else differs from the serving site, for people. It is printed once `lines` is empty. */
  readonly notes?: readonly string[];
}

export interface Product {
  /** Matches the names of the product's processes and units. */
  readonly names: RegExp;
  /** Servers that may have no unit, or one that systemd does not list while it is stopped. */
  installed(): Promise<readonly Start[]>;
  /** The server that `start` describes; null if it is not one of this product. */
  locate(start: Start): Promise<Instance | null>;
  /** What the server still needs. Throws `SetupError` or `DatabaseError` for what shell commands cannot repair. */
  needs(task: Task): Promise<Needs>;
}

/** The error for a serving site that has no primary. Going on could move the real primary's data aside. */
export function notServing({ instance, serving, place }: Task): SetupError {
  return new SetupError(
    `site ${serving} is meant to serve, but its ${instance.name} is a standby or read-only. If another site serves, run \`pointsman leave ${place.group}\`, and add it again with that site first`,
  );
}
