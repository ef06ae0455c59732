/** The local file of this witness, and what it allows a replicated configuration to do. */
import { dirname, join, resolve } from "node:path";
import { parseInChild } from "../../config/load-in-child.js";
import type { LocalConfig, LocalConfigResult } from "../../config/local-file.js";
import { isMissing, readConfigText } from "../../config/read-file.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { State } from "../../core/model/state.js";
import { Allowance, type AllowLists } from "../../io/allow/allowance.js";
import type { Guard } from "../../io/allow/guard.js";
import { type Use, usesIn } from "../../io/allow/uses.js";
import type { Log } from "../../io/log/log.js";
import { formatProblem } from "../../schema/problem.js";
import type { OwnFile } from "./own-file.js";

/** The path used without `--local`: next to the configuration, so that allow lists can be added without a restart. */
export function defaultLocalFile(configFile: string): string {
  return join(dirname(resolve(configFile)), "pointsman-local.yaml");
}

export class LocalFile {
  readonly path: string;
  readonly #isOptional: boolean;
  #last: { readonly text: string; readonly result: Promise<LocalConfigResult> } | null = null;

  constructor(path: string, isOptional: boolean) {
    this.path = path;
    this.#isOptional = isOptional;
  }

  /** The current contents; the same object while the text is unchanged. Never rejects. */
  async read(): Promise<LocalConfigResult> {
    if (this.#isOptional && (await isMissing(this.path))) return ABSENT;
    const text = await readConfigText(this.path);
    if (typeof text !== "string") return { kind: "refused", errors: [text] };
    if (this.#last?.text !== text) this.#last = { text, result: parseInChild("local", text, this.path) };
    return this.#last.result;
  }
}

const ABSENT: LocalConfigResult = { kind: "accepted", config: { allow: null } };

export class LocalRules implements Guard {
  readonly #file: LocalFile;
  readonly #ownFile: Pick<OwnFile, "read"> | null;
  readonly #atStart: readonly Use[];
  /** The configuration file as it was last read without errors. */
  #own: ClusterConfig | null;
  readonly #state: () => State | null;
  readonly #log: Log;
  #local: LocalConfig;
  #lists: AllowLists | null;
  #allowance: Allowance;
  /** What is wrong with the file, as it was last logged; empty: nothing. */
  #problem = "";
  /** The destination of each secret in the configurations seen so far. */
  readonly #secrets = new WeakMap<object, Use>();

  /** `own`: this witness's configuration file at the start, or null. `state`: null until the disk is read. */
  constructor(
    file: LocalFile,
    first: LocalConfig,
    own: ClusterConfig | null,
    state: () => State | null,
    log: Log,
    ownFile: Pick<OwnFile, "read"> | null = null,
  ) {
    this.#file = file;
    this.#ownFile = ownFile;
    this.#own = own;
    this.#atStart = own === null ? [] : usesIn(own);
    for (const use of this.#atStart) if (use.kind === "secret") this.#secrets.set(use.ref, use);
    this.#state = state;
    this.#log = log;
    this.#local = first;
    this.#lists = first.allow;
    this.#allowance = new Allowance(first.allow, this.#atStart, file.path);
  }

  get path(): string {
    return this.#file.path;
  }

  /** The file as it was last read without errors. */
  get local(): LocalConfig {
    return this.#local;
  }

  /** Reloads what both files allow. If one has errors, its former contents stay in use. Never rejects. */
  async refresh(): Promise<void> {
    const read = await this.#file.read();
    const problem = read.kind === "refused" ? read.errors.map(formatProblem).join(" ") : "";
    if (problem !== "" && problem !== this.#problem)
      this.#log.error({ code: "local_file" }, `the previous allow lists stay in use: ${problem}`);
    this.#problem = problem;
    if (read.kind === "accepted") this.#local = read.config;
    const edited = await this.#ownFile?.read();
    const own = edited?.kind === "accepted" ? edited.config : this.#own;
    const lists = this.#local.allow;
    if (lists === this.#lists && own === this.#own) return;
    if (lists !== this.#lists)
      this.#log.info({ file: this.#file.path }, "the allow lists in the local file have changed");
    [this.#lists, this.#own] = [lists, own];
    // What the file named at the start stays allowed, since the edit may not be applied yet.
    const uses = [...this.#atStart, ...(own === null ? [] : usesIn(own))];
    this.#allowance = new Allowance(lists, uses, this.#file.path);
    this.warnOfForbidden();
  }

  /** Why this witness does not allow that part of a configuration, each reason once. */
  forbiddenIn(part: object): readonly string[] {
    const refusals = new Set<string>();
    for (const use of usesIn(part)) {
      if (use.kind === "secret") this.#secrets.set(use.ref, use);
      const refusal = this.#allowance.refusalOf(use);
      if (refusal !== null)
        refusals.add(this.#problem === "" ? refusal : `${refusal}. That file has errors: ${this.#problem}`);
    }
    return [...refusals];
  }

  /** Logs the parts of the current configuration that this witness forbids. */
  warnOfForbidden(): void {
    const config = this.#state()?.config ?? null;
    if (config === null) return;
    for (const refusal of this.forbiddenIn(config).slice(0, 10))
      this.#log.error({ code: "config_forbidden" }, refusal);
  }

  ofCommand(command: readonly string[]): string | null {
    return this.#allowance.refusalOf({ kind: "program", command });
  }

  ofSecret(ref: object): string | null {
    if (!this.#secrets.has(ref)) this.forbiddenIn(this.#state()?.config ?? {});
    const use = this.#secrets.get(ref);
    return use === undefined
      ? "it is not known where this secret would be sent, so it is not read"
      : this.#allowance.refusalOf(use);
  }
}
