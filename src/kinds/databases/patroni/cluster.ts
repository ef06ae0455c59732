/** This site's Patroni cluster, through the local member's REST API, or through `patronictl` while that is down. */
import { readFile } from "node:fs/promises";
import { request as http, type IncomingMessage } from "node:http";
import { request as https, type RequestOptions } from "node:https";
import { parse } from "yaml";
import { abortAfter } from "../../../io/deadline.js";
import { DATABASE_REPLY_BYTES_MAX } from "../../../io/limits/databases.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";
import { DatabaseError } from "../error.js";
import { run } from "../programs.js";
import { ASKS, type Daemon, PRE_PROMOTE } from "./daemon.js";
import type { PatroniFile, Rewinds } from "./file.js";

const ANSWER_MS = 3000;
const WAKE_EVERY_MS = 500;

/** The dynamic configuration, which all members share. */
export interface Dynamic {
  readonly ttl?: number;
  readonly loop_wait?: number;
  readonly primary_start_timeout?: number;
  readonly master_start_timeout?: number;
  readonly pause?: boolean;
  readonly synchronous_mode?: boolean | string;
  readonly standby_cluster?: { readonly host?: string; readonly port?: number };
  readonly slots?: object;
  readonly postgresql?: Rewinds & { readonly pre_promote?: string; readonly use_slots?: boolean };
  /** The member that a planned move has stopped. */
  readonly pointsman_drained?: string;
  /** The operator's settings that are off while this is a standby cluster (rewinds.ts). */
  readonly pointsman_suspended?: Rewinds;
}

export interface View {
  /** Who has the leader lock. */
  readonly lock: "ours" | "theirs" | "free";
  /** The cluster is a standby cluster. False also while the lock is free, when Patroni does not tell. */
  readonly isStandby: boolean;
  readonly isPaused: boolean;
}

export const PAUSED = "Patroni is paused: run `patronictl resume`";

export function asksAgent(dynamic: Dynamic | null): boolean {
  return dynamic?.postgresql?.pre_promote?.includes(ASKS) === true;
}

export function promotesAlone(dynamic: Dynamic | null): boolean {
  return !dynamic?.standby_cluster && !asksAgent(dynamic);
}

export class Cluster {
  readonly #path: string;
  readonly #file: PatroniFile;
  readonly #daemon: Daemon;
  #wokenAtMs = 0;

  constructor(path: string, file: PatroniFile, daemon: Daemon) {
    this.#path = path;
    this.#file = file;
    this.#daemon = daemon;
  }

  /** The server is on this host, so its own certificate is trusted, under any name. */
  async #tls(): Promise<RequestOptions> {
    const { restapi, ctl } = this.#file;
    const { certfile = "", keyfile = certfile, keyfile_password } = (ctl?.certfile ? ctl : restapi) ?? {};
    const trusted = [restapi?.certfile, ctl?.cacert ?? restapi?.cafile].flatMap((path) => path || []);
    return {
      ca: await Promise.all(trusted.map((path) => readFile(path))),
      allowPartialTrustChain: true,
      checkServerIdentity: () => undefined,
      cert: await readFile(certfile),
      key: await readFile(keyfile),
      passphrase: keyfile_password,
    };
  }

  async ask(method: "GET" | "PATCH" | "POST", path: string, body?: object): Promise<string> {
    const { listen, connect_address = listen, certfile, authentication: login } = this.#file.restapi ?? {};
    const url = `${certfile ? "https" : "http"}://${connect_address}${path}`;
    let status: number | undefined;
    try {
      const options = {
        ...(certfile ? await this.#tls() : {}),
        ...(login ? { auth: `${login.username}:${login.password}` } : {}),
        method,
        agent: false,
        signal: abortAfter(ANSWER_MS),
      };
      const answer = await new Promise<IncomingMessage>((resolve, reject) =>
        (certfile ? https : http)(url, options, resolve).on("error", reject).end(JSON.stringify(body)),
      );
      const content = new BoundedBytes(DATABASE_REPLY_BYTES_MAX);
      for await (const chunk of answer) if (!content.add(chunk)) throw new Error("the answer is too large");
      status = answer.statusCode;
      if (status !== 200) throw new Error(`status ${status}`);
      return content.bytes.toString();
    } catch (error) {
      const message = `Patroni or its DCS does not answer ${method} ${url}: ${(error as Error).message}`;
      throw status === 401 || status === 403 ? new AccessDenied(message) : new DatabaseError(message);
    }
  }

  async #control(words: readonly string[], signal: AbortSignal, stdinText = ""): Promise<string> {
    const command = [...(await this.#daemon.owner()).prefix, await this.#daemon.program("patronictl")];
    return run("patronictl", [...command, "-c", this.#path, ...words], {
      signal,
      stdinText,
      timeoutMs: 15_000,
    });
  }

  async view(): Promise<View> {
    const { members, pause }: { members: Record<"name" | "role", string>[]; pause?: boolean } = JSON.parse(
      await this.ask("GET", "/cluster"),
    );
    const leader = members.find(({ role }) => role.endsWith("leader"));
    return {
      lock: leader === undefined ? "free" : leader.name === `${this.#file.name}` ? "ours" : "theirs",
      isStandby: leader?.role === "standby_leader",
      isPaused: pause === true,
    };
  }

  /** Null: the cluster has not been bootstrapped. */
  async dynamic(signal: AbortSignal): Promise<Dynamic | null> {
    try {
      // Asking for the view first makes the API refresh its cached configuration.
      return JSON.parse(await this.view().then(() => this.ask("GET", "/config")));
    } catch {
      return this.#control(["show-config"], signal).then(parse, (error: Error) => {
        if (error.message.includes("'NoneType' object has no attribute 'data'")) return null;
        throw error;
      });
    }
  }

  /** What the local Patroni has last loaded. */
  async loaded(): Promise<Dynamic | null> {
    return this.#daemon
      .text("patroni.dynamic.json")
      .then((json) => JSON.parse(json ?? "null"))
      .catch(() => null);
  }

  /** Null removes a key. */
  async patch(changes: object, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const send = (): Promise<string> => this.ask("PATCH", "/config", changes);
    // Patroni refuses a change that collides with another member's, so it is sent twice.
    await send()
      .catch(send)
      .catch(() =>
        this.#control(["edit-config", "--force", "--quiet", "--apply", "-"], signal, JSON.stringify(changes)),
      );
  }

  /** The change that makes every member ask its agent before a promotion. */
  takeOver(dynamic: Dynamic | null): object {
    if (
      this.#file.postgresql?.pre_promote !== undefined ||
      (dynamic?.postgresql?.pre_promote && !asksAgent(dynamic))
    )
      throw new DatabaseError(
        "Patroni has its own `postgresql.pre_promote`, which the agent needs to set: remove it, and reload Patroni and the agent",
        "database_setup",
        false,
      );
    return { postgresql: { pre_promote: PRE_PROMOTE } };
  }

  /** Sends an empty change, which ends Patroni's sleep of `loop_wait`. */
  async wake(): Promise<void> {
    if (performance.now() < this.#wokenAtMs + WAKE_EVERY_MS) return;
    this.#wokenAtMs = performance.now();
    await this.ask("PATCH", "/config", { pointsman: null }).catch(() => {});
  }
}

/** Patroni's REST API has refused the agent's login or address. */
export class AccessDenied extends DatabaseError {}
