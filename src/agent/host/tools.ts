/** The few programs besides `nft` that change a host or query it. Each runs to completion, with a timeout. */
import { baseEnvironment, type CommandResult, runCommand } from "../../io/exec/run-command.js";
import { TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../io/limits/host.js";
import { firstLine, HostError } from "./host-error.js";

/** The package of each program, as Debian and its derivatives name it, and as others do if they differ. */
export const TOOL_PACKAGES = {
  ip: "iproute2 (iproute on RHEL)",
  arping: "iputils-arping (iputils on RHEL and SUSE)",
  ndptool: "libndp-tools (libndp on RHEL and SUSE)",
  ping: "iputils-ping (iputils on RHEL and SUSE)",
} as const;

export type Tool = keyof typeof TOOL_PACKAGES;

/** Never rejects: the result says if the program is missing, or did not end. */
export function tryTool(
  tool: Tool | "systemctl" | "systemd-run" | "systemd-analyze" | "docker" | "podman" | "ss" | "nft",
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
  if (result.timedOut) throw toolFailed([tool, ...args], `${tool} did not end within ${TOOL_MS_MAX} ms`);
  if (result.spawnError !== null) throw noTool(tool, result.spawnError.code);
  return result;
}

/** Whether a shell's exit status means that it could not start the program. */
export function isNotStarted(status: number): boolean {
  return status === 126 || status === 127;
}

/** `said`: an error code, or the message of a shell, whose line number is left out because it varies. */
export function noTool(tool: Tool | "ss", said: string): HostError {
  const why = firstLine(said).replace(/^.*?\d+: (?:exec: )?/, "");
  if (/^(EAGAIN|ENOMEM|EMFILE|ENFILE)$/.test(why))
    return new HostError(
      "hands_tool_failed",
      `${tool} could not be started (${why}): the host has run out of processes, memory or open files`,
    );
  return new HostError(
    "hands_no_tool",
    `${tool} could not be started (${why}): install the package ${TOOL_PACKAGES[tool === "ss" ? "ip" : tool]}, and make sure that PATH has its directory`,
  );
}

export function toolFailed(command: readonly string[], what: string, cause?: unknown): HostError {
  return new HostError(
    "hands_tool_failed",
    `${what}: to see why, run \`${command.join(" ")}\` by hand`,
    cause,
  );
}

/** Null unless the output is complete. A timeout rejects, so that a busy moment changes no finding. */
export async function outputOf(tool: "ss" | "nft", args: readonly string[]): Promise<string | null> {
  const { exitCode, timedOut, outputCut, stdout } = await tryTool(tool, args);
  if (timedOut) throw toolFailed([tool, ...args], `${tool} did not end in time`);
  return exitCode === 0 && !outputCut ? stdout : null;
}
