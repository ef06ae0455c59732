/** What the cases need from a kind of database. An adapter shares no code with the product's driver. */
import type { Host } from "../tickets/host.js";
import type { HostName } from "../tickets/network.js";
import type { Case } from "./cases.js";

export interface Kind {
  readonly name: string;
  readonly port: number;
  /** As `Server.home`. */
  readonly home: string;
  /** The directories with the programs of each version; the first is the default. */
  readonly versions: Readonly<Record<string, string>>;
  /** The least that one row adds to the log. */
  readonly rowBytes: number;
  /** The URL of a module that exports `connect`, for the writers' processes. */
  readonly client: string;
  /** By step: what the agent sends or runs for it, so that a barrier can hold the agent just before. */
  readonly promotion: Readonly<Record<PromotionStep, RegExp>>;
  /** Why it refuses `loss: none`. The cases that only `sync/` has are then played under `async/`. */
  readonly whyAsynchronous?: string;
  /** By the name of a case: why it cannot apply. */
  readonly inapplicable?: Readonly<Record<string, string>>;
  /** Cases for this kind alone. */
  readonly cases?: readonly Case[];
  /** Further keys of the group, as its guide recommends them. */
  readonly group?: object;
  server(place: ServerPlace): Server;
}

/** `mark`: changes the file by which the lease's end tells a primary from a standby. `open`: allows writes. */
export type PromotionStep = "mark" | "open";

/** Connects as an application. Rejects soon if the address is silent. */
export type Connect = (address: string) => Promise<Session>;

export interface Session {
  /** Where the server says that it runs. */
  readonly site: HostName;
  /** Commits one row, however long that takes. False: refused. Rejects if the connection ends. */
  write(id: number): Promise<boolean>;
  close(): void;
}

export interface ServerPlace {
  readonly site: HostName;
  readonly host: Host;
  readonly bin: string;
  /** Where the sites reach each other. */
  readonly addresses: Readonly<Record<HostName, string>>;
  /** Where the test reaches this host, whatever is cut. */
  readonly managementAddress: string;
  /** Its disk will be filled. */
  readonly hasSmallDisk?: boolean;
}

export type Repair = () => Promise<unknown>;
export type Activity = "shutdown" | "promotion" | "rewind" | "copy";
export type Defect = "paused" | "slow" | "unpromotable";

/** One site's database, as its administrator handles it. At first it is installed and has no data. */
export interface Server {
  /** The value of `database` in the agent's file. */
  readonly settings: object;
  /** The folder on its host with all its files. The data directory is `data` in it. */
  readonly home: string;
  /** The name of its processes. */
  readonly program: string;
  readonly log: string;
  /** That of a program that manages the server. */
  readonly otherLog?: string;
  /** Starts a new primary, with the settings that the guide asks for. */
  create(): Promise<void>;
  /** Starts a standby of that site, without Pointsman. */
  copy(from: HostName): Promise<void>;
  /** Starts it as the host's boot would. */
  start(): Promise<void>;
  /** Asks it to shut down cleanly, if it runs. */
  shutDown(): Promise<void>;
  /** kill -9 of all its processes. */
  kill(): void;
  /** Ends it, and frees what it holds outside its directory. */
  destroy(): Promise<void>;
  promote(): Promise<void>;
  restartReadOnly(): Promise<void>;
  /** Deletes the data of a stopped server. */
  erase(): void;
  /** Deletes the log of a stopped server. */
  eraseLog(): void;
  /** For a kind whose log a full disk can damage, so that it would not start again. */
  rewriteLog?(): Promise<void>;
  /** Makes a primary drop the log that its disconnected standby needs. */
  outrunStandby(): Promise<void>;
  /** Makes a primary close its standby's connection. */
  dropStandby(): Promise<void>;
  /** Gives a standby the defect, and returns the repair. */
  impair(defect: Defect): Promise<() => Promise<void>>;
  /** Makes a standby refuse new logins from the other site, and returns the repair. */
  refuseLogins(): Promise<() => Promise<void>>;
  /** Makes a primary refuse writes by a setting, and returns the repair. */
  refuseWrites(): Promise<Repair>;
  /** By name: what holds up a primary's clients, although it is healthy. */
  readonly burdens: Readonly<Record<string, () => Promise<Repair>>>;
  /** Commits one transaction of at least this size, apart from the writers' rows. */
  fill(bytes: number): Promise<void>;
  /** Resolves when it is next in the middle of that. */
  during(activity: Activity): Promise<void>;
  /** For a kind with a manager, from which a rejoin takes the server for a while: waits until it is back. */
  managed?(): Promise<void>;
  /** These three reject if it does not answer. */
  isWritable(): Promise<boolean>;
  has(id: number): Promise<boolean>;
  contents(): Promise<Contents>;
}

export interface Contents {
  /** The writers' rows, in ascending order. */
  readonly ids: readonly number[];
  /** A checksum of what `fill` wrote. */
  readonly filling: string;
}
