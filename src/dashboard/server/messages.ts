/** What the main thread (start-thread.ts) and the dashboard's thread (worker.ts) send each other. */
import type { Role } from "../../core/model/access.js";
import type { AdminRequest, AdminResponse, Refusal } from "../../core/model/admin.js";
import type { StructuredLog } from "../../io/log/levels.js";
import type { ServerCredentials } from "../../io/tls/acceptor.js";
import type { Caller, Presented } from "../../io/tls/logins.js";
import type { Change } from "./thread-copy.js";

/** What the dashboard's thread starts with. */
export interface Settings {
  readonly host: string;
  readonly port: number;
  readonly version: string;
  /** The name under which a local browser may act without a login; null if it may not. */
  readonly localName: string | null;
  readonly hasTls: boolean;
}

/** All that the dashboard's thread can ask of the witness. */
export interface Calls {
  /** Sends the changes since the last reading, then answers null. One at a time. `release`: of the page's files. */
  read(release: string): Refusal | null;
  checkLogin(presented: Presented, needed: Role): Caller | Refusal;
  /** When the token with this hash expires; 0: it is unknown. Unit: ms, wall clock. */
  tokenExpiry(sha256: string): number;
  /** The configured addresses of all witnesses, and the host that the dashboard listens on. */
  addresses(): readonly string[];
  /** As at the admin port, with a time limit. */
  request(request: AdminRequest): AdminResponse;
  /** Adds connections that the port has closed to the metrics. */
  countRefused(connections: number): void;
  log(level: keyof StructuredLog, fields: object, message: string): void;
}

/** Makes one of the calls. Rejects with what it throws. */
export type AskWitness = <Name extends keyof Calls>(
  name: Name,
  ...args: Parameters<Calls[Name]>
) => Promise<ReturnType<Calls[Name]>>;

export interface Call<Name extends keyof Calls = keyof Calls> {
  readonly kind: "call";
  readonly id: number;
  readonly name: Name;
  readonly args: Parameters<Calls[Name]>;
}

export type ToMain = Call | { readonly kind: "listening" };

export type ToWorker =
  | { readonly kind: "result"; readonly id: number; readonly result: unknown }
  | { readonly kind: "error"; readonly id: number; readonly error: string }
  | { readonly kind: "change"; readonly change: Change }
  | { readonly kind: "credentials"; readonly credentials: ServerCredentials }
  | { readonly kind: "close" };
