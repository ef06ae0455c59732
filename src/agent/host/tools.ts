/** The few programs besides `nft` that change a host or query it. Each runs to completion, with a timeout. */
import { baseEnvironment, type CommandResult, runCommand } from "../../io/exec/run-command.js";
import { TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../io/limits/host.js";
import { HostError } from "./host-error.js";

/** The package of each program, as named by Debian, its derivatives and most other distributions. */
export const TOOL_PACKAGES = {
  ip: "iproute2",
  arping: "iputils-arping",
  ndptool: "libndp-tools",
  ping: "iputils-ping",
} as const;

export type Tool = keyof typeof TOOL_PACKAGES;

/** Never rejects: the result says if the program is missing, or did not end. */
export function tryTool(
  tool: Tool | "systemctl" | "systemd-run" | "docker" | "podman",
  args: readonly string[],
  stdinText = "",
): Promise<CommandResult> {
  return runCommand({
    command: [tool, ...args],
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    stdinText,
    timeoutMs: TOOL_MS_MAX,
    outputLimit: TOOL_OUTPUT_BYTES_MAX,
  });
}

/**
 * Rejects with `hands_no_tool` when the program is missing, and with `hands_tool_failed` when it times out, since
 * partial output is meaningless. The caller interprets the exit status.
 */
export async function runTool(tool: Tool, args: readonly string[], stdinText = ""): Promise<CommandResult> {
  const result = await tryTool(tool, args, stdinText);
  if (result.timedOut) throw toolFailed(tool, args, `did not end within ${TOOL_MS_MAX} ms`);
  if (result.spawnError === null) return result;
  const { code } = result.spawnError;
  throw new HostError(
    "hands_no_tool",
    `${tool} could not be started (${code}): install the package ${TOOL_PACKAGES[tool]}, and make sure that PATH has its directory`,
  );
}

/** Every line is tried, even after one fails. */
export function ipBatch(lines: readonly string[]): Promise<CommandResult> {
  return runTool("ip", ["-force", "-batch", "-"], `${lines.join("\n")}\n`);
}

/**
 * Queries only the given items (a host may have thousands of addresses and neighbours), and passes the parsed lists to
 * `read`. Rejects with `hands_tool_failed` when the output is unusable.
 */
export async function ipShow<T, R>(lines: readonly string[], read: (shown: readonly T[]) => R): Promise<R> {
  const args = ["-force", "-json", "-batch", "-"];
  const { output, outputCut } = await runTool("ip", args, `${lines.join("\n")}\n`);
  if (outputCut) throw toolFailed("ip", args, `printed more than ${TOOL_OUTPUT_BYTES_MAX} bytes`);
  // One list for each command. Errors, such as a missing interface, are on lines of their own.
  const lists = output.split("\n").filter((line) => line.startsWith("["));
  // Parsing a flood of small lists would delay the renewal of leases.
  if (lists.length > lines.length)
    throw toolFailed("ip", args, `printed ${lists.length} lists, but was asked for ${lines.length}`);
  try {
    return read(lists.flatMap((line) => JSON.parse(line) as T[]));
  } catch (error) {
    throw toolFailed("ip", args, `printed unreadable output (${String(error)})`, error);
  }
}

function toolFailed(tool: Tool, args: readonly string[], what: string, cause?: unknown): HostError {
  const message = `${tool} ${what}: to see why, run \`${[tool, ...args].join(" ")}\` by hand`;
  return new HostError("hands_tool_failed", message, cause);
}
