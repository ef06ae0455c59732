/**
 * Checks a configuration file in a child process (child.ts), because a file of 1 MiB can take 19 s of a processor and
 * nearly 1 GiB of memory: the limits of io/limits/files.ts end that process, and not the witness.
 *
 * What a file may cost is counted in processor time, which does not pass while a busy machine does something else: a
 * good file is read however long that takes, and a bad one is refused. Where no child process can be started, the file
 * is checked in this one, which has nothing else to do yet.
 */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { deserialize } from "node:v8";
import {
  VALIDATION_CPU_S_MAX,
  VALIDATION_HEAP_MIB_MAX,
  VALIDATION_MS_MAX,
  VALIDATION_RESULT_BYTES_MAX,
} from "../io/limits/files.js";
import type { ConfigProblem } from "../schema/problem.js";
import type { AgentConfigResult } from "./agent-file.js";
import type { ConfigResult } from "./config.js";
import type { LocalConfigResult } from "./local-file.js";
import { readConfigText, refusedFile } from "./read-file.js";

/** The kinds of file, and the result of loading each. */
export interface ConfigFiles {
  readonly cluster: ConfigResult;
  readonly agent: AgentConfigResult;
  readonly local: LocalConfigResult;
  /** A configuration for `config apply`: validated as by `config check`, and given a version. */
  readonly change: ConfigResult;
  /** The same for a command's edit of the stored text. */
  readonly edit: ConfigResult;
}

const CHILD = fileURLToPath(new URL("./child.js", import.meta.url));
/** The limit ends the process with SIGXCPU. A shell that cannot set it goes on without. */
const LIMITED = `ulimit -S -t ${VALIDATION_CPU_S_MAX} 2>/dev/null; exec "$0" "$@"`;

/**
 * What `loadConfig` ("cluster") or `loadAgentConfig` ("agent") makes of the file at `path` for a start. Never rejects.
 * `waitMs`: how long each attempt may take.
 */
export async function loadInChild<K extends keyof ConfigFiles>(
  kind: K,
  path: string,
  waitMs: readonly number[] = VALIDATION_MS_MAX,
): Promise<ConfigFiles[K]> {
  const text = await readConfigText(path);
  if (typeof text !== "string") return { kind: "refused", errors: [text] };
  return parseInChild(kind, text, path, { waitMs });
}

/** The same for a text; `path` is only a name for messages. `version`: of a "change" or an "edit". */
export async function parseInChild<K extends keyof ConfigFiles>(
  kind: K,
  text: string,
  path: string,
  {
    waitMs = VALIDATION_MS_MAX,
    version = 1,
  }: { readonly waitMs?: readonly number[]; readonly version?: number } = {},
): Promise<ConfigFiles[K]> {
  for (const timeoutMs of waitMs) {
    const end = await runChild(kind, text, [path, String(version)], timeoutMs);
    if (end.kind === "answer") return end.result;
    if (end.kind === "absent") return await parseInProcess(kind, text, path, version);
    if (end.kind === "too_costly") return { kind: "refused", errors: [refusal(path, end.what)] };
  }
  const seconds = waitMs.map((ms) => ms / 1000).join(" and ");
  const errors = [refusal(path, `was not checked within ${seconds} s, because this machine is too busy`)];
  return { kind: "refused", errors };
}

function refusal(file: string, message: string): ConfigProblem {
  const remedy = "Is this the right file? `config check` and `agent check` have no time limit.";
  return refusedFile(file, message, remedy);
}

/** How the child process ended. */
type End<Result> =
  | { readonly kind: "answer"; readonly result: Result }
  /** It exceeded its resource limits. */
  | { readonly kind: "too_costly"; readonly what: string }
  /** It was killed, by us or by someone else, before it could answer. */
  | { readonly kind: "late" }
  /** It could not be started, or behaved unexpectedly. */
  | { readonly kind: "absent" };

function runChild<K extends keyof ConfigFiles>(
  kind: K,
  text: string,
  childArgs: readonly string[],
  timeoutMs: number,
): Promise<End<ConfigFiles[K]>> {
  return new Promise((resolve) => {
    const options = {
      encoding: "buffer",
      timeout: timeoutMs,
      killSignal: "SIGKILL",
      maxBuffer: VALIDATION_RESULT_BYTES_MAX,
      // The operator's Node preloads and ports are for the witness alone, and might write into the child's answer.
      env: {
        ...process.env,
        NODE_OPTIONS: `--max-old-space-size=${VALIDATION_HEAP_MIB_MAX}`,
        // Node reads them at its start, which can take a tenth of a second; the child connects to nothing.
        NODE_EXTRA_CA_CERTS: undefined,
      },
    } as const;
    const args = ["-c", LIMITED, process.execPath, CHILD, kind, ...childArgs];
    const child = execFile("/bin/sh", args, options, (error, answer) => {
      if (error !== null) return resolve(endOf(error));
      try {
        resolve({ kind: "answer", result: deserialize(answer) as ConfigFiles[K] });
      } catch {
        resolve({ kind: "absent" });
      }
    });
    // A child that exits before reading all its input is handled above.
    child.stdin?.on("error", () => undefined).end(text);
  });
}

function endOf({ signal, code }: { signal?: string | null; code?: unknown }): End<never> {
  if (signal === "SIGXCPU")
    return { kind: "too_costly", what: `takes more than ${VALIDATION_CPU_S_MAX} s of CPU time to check` };
  // How Node ends when its memory is used up.
  if (signal === "SIGABRT" || code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER")
    return { kind: "too_costly", what: `takes more than ${VALIDATION_HEAP_MIB_MAX} MiB of memory to check` };
  return signal === null || signal === undefined ? { kind: "absent" } : { kind: "late" };
}

/** Checks the text in this process, for a start; `path` is only a name for messages. */
export async function parseInProcess<K extends keyof ConfigFiles>(
  kind: K,
  text: string,
  path: string,
  version: number,
): Promise<ConfigFiles[K]> {
  const parsers: { readonly [Kind in keyof ConfigFiles]: () => Promise<ConfigFiles[Kind]> } = {
    cluster: async () => (await import("./config.js")).parseConfig(text, path, "start"),
    agent: async () => (await import("./agent-file.js")).parseAgentConfig(text, path, "start"),
    local: async () => (await import("./local-file.js")).parseLocalConfig(text, path),
    change: async () => (await import("./config.js")).parseConfig(text, path, "check", version),
    edit: async () => (await import("./config.js")).parseConfig(text, path, "edit", version),
  };
  return parsers[kind]();
}
