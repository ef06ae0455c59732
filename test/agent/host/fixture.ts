/**
 * The host side of an agent, in the network namespace of a test (worker.ts), and what the tests in this folder share.
 */
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { HostHandover } from "../../../src/agent/host/contract.js";
import type { GroupResources, HostConfig } from "../../../src/config/host-config.js";
import type { HookOrder, Slot } from "../../../src/core/agent/contract.js";
import type { Segment } from "../../support/segment.js";

export interface Call {
  readonly id: number;
  readonly verb:
    | "start"
    | "arm"
    | "open"
    | "close"
    | "bypass"
    | "witnesses"
    | "holdBack"
    | "awaitRequests"
    | "trouble"
    | "idle"
    | "preflight"
    | "faults"
    | "announce"
    | "hook"
    | "stop"
    | "leave"
    | "keep"
    | "inherit";
  /** `*`: all groups at once. */
  readonly group?: string;
  readonly slot?: Slot;
  readonly forMs?: number;
  readonly epoch?: number;
  readonly fresh?: boolean;
  readonly isFinal?: true;
  readonly addresses?: readonly string[];
  readonly order?: HookOrder;
  readonly note?: HostHandover;
  /** For `faults`: the primary site, and where the host's files are. */
  readonly primary?: string;
  readonly root?: string;
}

export type Said =
  | { readonly kind: "answer"; readonly id: number; readonly result: unknown; readonly error: string | null }
  | {
      readonly kind: "problem";
      readonly group: string | null;
      readonly code: string;
      readonly message: string;
    };

const WORKER = fileURLToPath(new URL("./worker.js", import.meta.url));

export class HostProcess {
  readonly problems: { readonly code: string; readonly message: string }[] = [];
  readonly process: ChildProcess;
  readonly #waiting = new Map<number, (said: Extract<Said, { kind: "answer" }>) => void>();
  #calls = 0;

  /** `tools`: a folder in which programs are looked for first. */
  constructor(segment: Segment, host: number, config: Partial<HostConfig>, tools = "") {
    const whole: HostConfig = {
      cluster: "acme",
      agent: `host-${host}`,
      site: `site-${host}`,
      groups: [],
      watchdog: null,
      ...config,
    };
    this.process = segment.spawn(host, process.execPath, [WORKER, JSON.stringify(whole)], {
      stdio: ["pipe", "pipe", "inherit"],
      env: { ...process.env, PATH: `${tools}${tools && ":"}${process.env["PATH"]}` },
    });
    this.process.stdin?.on("error", () => {});
    if (this.process.stdout === null) throw new Error("the worker has no output");
    createInterface({ input: this.process.stdout }).on("line", (line) => {
      const said = JSON.parse(line) as Said;
      if (said.kind === "problem") this.problems.push(said);
      else this.#waiting.get(said.id)?.(said);
    });
  }

  /** Gives what the host answered; rejects when it threw. */
  call(verb: Call["verb"], facts: Omit<Call, "id" | "verb"> = {}): Promise<unknown> {
    const id = ++this.#calls;
    this.process.stdin?.write(`${JSON.stringify({ id, verb, ...facts })}\n`);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ result, error }) => {
        if (error === null) resolve(result);
        else reject(new Error(error));
      });
    });
  }

  /** Arms and opens; fails when either did not do what it should. */
  async serve(facts: Omit<Call, "id" | "verb"> = {}): Promise<void> {
    for (const verb of ["arm", "open"] as const) {
      const failure = await this.call(verb, facts);
      if (failure !== null) throw new Error(`${verb}: ${String(failure)}`);
    }
  }
}

/** A group that holds nothing yet. */
export function groupResources(facts: Partial<GroupResources>): GroupResources {
  return {
    group: "web",
    addresses: [],
    ports: null,
    routes: [],
    hooks: { drain: null, promote: null, demote: null },
    ...facts,
  };
}
