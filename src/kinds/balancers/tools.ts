/** What nginx and IPVS share: the file whose first line records the last order, running programs, and addresses. */
import { chmod, readFile } from "node:fs/promises";
import { isIPv6 } from "node:net";
import { ipv6Hex } from "../../core/base/ipv6.js";
import { baseEnvironment, type CommandOptions, runCommand } from "../../io/exec/run-command.js";
import { replaceFile } from "../../io/files.js";
import { BALANCER_OUTPUT_BYTES_MAX, BALANCER_TOOL_MS_MAX } from "../../io/limits/host.js";
import { oneLine } from "../../io/log/printable.js";
import { formatHostPort, splitHostPort } from "../../io/net/host-port.js";
import { tryReplaceFile, unwritableText } from "../../io/try-replace.js";
import { BalancerError, type Server, type Setting } from "./contract.js";

/** No site has this name. */
const DRAINED = "(drained)";

export function settingLine({ epoch, site, group }: Setting): string {
  return `# pointsman: epoch=${epoch} site=${site ?? DRAINED} group=${group}`;
}

/** Null: the text does not begin with such a line. */
export function parseSetting(text: string | null): Setting | null {
  const [, epoch, site = "", group = ""] =
    /^# pointsman: epoch=(\d{1,15}) site=(\S+) group=(\S+)/.exec(text ?? "") ?? [];
  return epoch === undefined ? null : { group, epoch: Number(epoch), site: site === DRAINED ? null : site };
}

/** Null: there is no such file. */
export function readText(file: string): Promise<string | null> {
  return readFile(file, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return null;
    throw new BalancerError(`cannot read ${file} (${error.code}): let the agent's user read it`);
  });
}

export async function writeText(file: string, text: string): Promise<void> {
  try {
    await replaceFile(file, text);
    // nginx may run as another user.
    await chmod(file, 0o644);
  } catch (error) {
    throw new BalancerError(unwritableText(file, error as NodeJS.ErrnoException));
  }
}

/** Rejects as `writeText` would, and leaves the file alone. */
export function tryWrite(file: string): Promise<void> {
  return tryReplaceFile(file).catch((error: NodeJS.ErrnoException) => {
    throw new BalancerError(unwritableText(file, error));
  });
}

/** What the program printed; null: too much. Rejects unless it ends with 0. */
export async function runBalancerTool(
  command: readonly string[],
  options: Partial<Pick<CommandOptions, "stdinText" | "timeoutMs" | "user">> = {},
): Promise<string | null> {
  const { exitCode, output, outputCut, spawnError, timedOut } = await runCommand({
    command,
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    timeoutMs: BALANCER_TOOL_MS_MAX,
    outputLimit: BALANCER_OUTPUT_BYTES_MAX,
    ...options,
  });
  if (exitCode === 0) return outputCut ? null : output;
  if (spawnError !== null)
    throw new BalancerError(
      `${command[0]} could not be started (${spawnError.code}): install it, and put it on the agent's PATH`,
    );
  // nginx begins its lines with the time and its process id, which would make each message a new one.
  const printed = output.replaceAll(/^[\d/]+ [\d:]+ |\d+#\d+: /gm, "");
  throw new BalancerError(
    `\`${command.join(" ")}\` ${timedOut ? "timed out" : `failed: ${oneLine(printed, 300)}`}`,
  );
}

export function isAt(server: Server, address: string): boolean {
  return plainAddress(formatHostPort(server)) === plainAddress(address);
}

/** One spelling for `host:port`. A firewall mark stays as it is. */
export function plainAddress(text: string): string {
  const address = splitHostPort(text.toLowerCase(), { lowestPort: 0 });
  return typeof address === "string" || !isIPv6(address.host) || text.includes("%")
    ? text
    : `${ipv6Hex(address.host)}:${address.port}`;
}
