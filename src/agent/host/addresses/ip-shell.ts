/**
 * One long-lived `ip -batch`, shared by all groups. It is replaced after any error.
 *
 * `ip` remembers the index of each interface name for ever. After an interface was renamed or created again, it would
 * change the wrong one, or list no addresses without saying why. So it first has to show that its names are current.
 *
 * Never send `link show`: after it, `addr show` lists no addresses for the rest of the process.
 */

import { KeptProcess, type ProcessLost } from "../../../io/exec/kept-process.js";
import { TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../../io/limits/host.js";
import { batches, oneAtATime, type Waiting } from "../batches.js";
import { HostError } from "../host-error.js";
import { isNotStarted, noTool, toolFailed } from "../tools.js";

export const IP_ARGS: readonly string[] = ["-force", "-json", "-batch", "-"];
/** An `ip` that takes longer to show its names is replaced, well before the lifetime of an address ends. Unit: ms. */
const NAMES_MS = 500;
/** What `ip` reads as another line, a comment, a quotation or a continued line. */
const SYNTAX = /[\n\r\0#]|\s["']|\\$/;
/** Requests that wait together are sent together, and share the limits of one answer. */
const REQUESTS_MAX = 100;
/** The line between two of them, and what `ip` says to it. */
const NEXT = "\nnext-request\n";
const NEXT_SAID = /Object "next-request" is unknown.*\nCommand failed .*\n/;

export interface IpAnswer {
  readonly output: string;
  readonly hasFailed: boolean;
}

export interface Link {
  readonly ifname?: string;
  readonly altnames?: readonly string[];
}

const ip = new KeptProcess({
  command: `ip ${IP_ARGS.join(" ")}`,
  markerCommand: "end-of-answer",
  marker: /Object "end-of-answer" is unknown.*\nCommand failed .*\n/,
  timeoutMs: TOOL_MS_MAX,
  answerMax: TOOL_OUTPUT_BYTES_MAX,
});
const request = batches(oneAtATime(), runAll, REQUESTS_MAX);

/**
 * Runs idempotent commands; the lines after a failed one are tried too, unless `ip` exits. Rejects with `hands_no_tool`
 * or `hands_tool_failed` when there is no complete answer.
 */
export async function ipBatch(lines: readonly string[]): Promise<IpAnswer> {
  const misread = lines.find((line) => SYNTAX.test(line));
  if (misread === undefined) return request(lines.join("\n"));
  const message = `ip would misread ${JSON.stringify(misread)}: give the interface a name without #, quotes or backslashes`;
  throw new HostError("hands_tool_failed", message);
}

/**
 * Queries only the given items (a host may have thousands of addresses and neighbours), and passes the parsed lists to
 * `read`. Rejects with `hands_tool_failed` when the output is unusable.
 */
export async function ipShow<T, R>(lines: readonly string[], read: (shown: readonly T[]) => R): Promise<R> {
  return readLists((await ipBatch(lines)).output, lines.length, read);
}

export function namesOf({ ifname = "", altnames = [] }: Link): string[] {
  return [ifname, ...altnames];
}

function readLists<T, R>(output: string, asked: number, read: (shown: readonly T[]) => R): R {
  // One list for each command. Errors, such as a missing interface, are on lines of their own.
  const lists = output.split("\n").filter((line) => line.startsWith("["));
  // Parsing a flood of small lists would delay the renewal of leases.
  if (lists.length > asked) throw failed(`ip printed ${lists.length} lists, but was asked for ${asked}`);
  try {
    return read(lists.flatMap((line) => JSON.parse(line) as T[]));
  } catch (error) {
    throw failed(`ip printed unreadable output (${String(error)})`, error);
  }
}

async function runAll(batch: readonly Waiting<string, IpAnswer>[]): Promise<void> {
  const devices = new Set(batch.flatMap(({ request }) => request.match(/(?<= (?:dev|oif) )\S+/g) ?? []));
  if (ip.isRunning && !(await knows([...devices]).catch(() => false))) ip.close();
  const left = [...batch];
  while (left.length > 0) {
    const answers = await run(left.map(({ request }) => request).join(NEXT));
    for (const answer of answers) left.shift()?.resolve(answer);
    if (answers.some(({ hasFailed }) => hasFailed)) ip.close();
  }
}

async function knows(devices: readonly string[]): Promise<boolean> {
  const output = await ip.ask(devices.map((device) => `addr show dev ${device}`).join("\n"), NAMES_MS);
  return readLists(output, devices.length, (links: readonly Link[]) =>
    devices.every((device, at) => namesOf(links[at] ?? {}).includes(device)),
  );
}

/** One answer for each request that `ip` has begun. */
async function run(text: string, isRepeat = false): Promise<IpAnswer[]> {
  try {
    return answersIn(await ip.ask(text));
  } catch (error) {
    const { end, output, message } = error as ProcessLost;
    // Whoever stops the agent may kill its `ip` at the same moment.
    if ((end === "killed_elsewhere" || end === "crashed") && !isRepeat) return run(text, true);
    if (typeof end !== "number") throw failed(message, error);
    if (isNotStarted(end)) throw noTool("ip", output);
    // It exits at a word or an option that it does not know.
    return answersIn(`${output}\nCommand failed`);
  }
}

function answersIn(text: string): IpAnswer[] {
  return text.split(NEXT_SAID).map((output) => ({ output, hasFailed: /^Command failed/m.test(output) }));
}

function failed(what: string, cause?: unknown): HostError {
  return toolFailed(["ip", ...IP_ARGS], what, cause);
}
