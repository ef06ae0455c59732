/** Asks systemd about units, and gives it orders. */
import { existsSync } from "node:fs";
import { baseEnvironment, type CommandResult, runCommand } from "../../../io/exec/run-command.js";
import { TOOL_MS_MAX, TOOL_OUTPUT_BYTES_MAX } from "../../../io/limits/host.js";
import { oneLine } from "../../../io/log/printable.js";
import { HostError } from "../host-error.js";

const PROPERTIES = [
  ...["Id", "LoadState", "ActiveState", "Job", "Result", "ControlGroup", "Where"],
  ...["BindsTo", "Before", "After", "Triggers", "RequiredBy", "BoundBy", "ConsistsOf"],
  ...["Type", "RemainAfterExit", "KillMode", "SendSIGKILL", "TimeoutStopUSec", "ExecStop", "ExecStopPost"],
  ...["UnitFileState", "ProtectSystem", "ReadWritePaths", "CapabilityBoundingSet"],
  ...["SubState", "MainPID", "Restart", "RestartUSec", "RestartUSecNext", "NRestarts", "RuntimeMaxUSec"],
  ...["FragmentPath", "DropInPaths", "LazyUnmount", "FinalKillSignal", "TimeoutStopFailureMode"],
  ...["StopWhenUnneeded", "RefuseManualStart", "RefuseManualStop", "SuccessAction", "FailureAction"],
  ...["Requires", "PartOf", "TriggeredBy", "Upholds", "UpheldBy", "OnSuccess", "OnFailure"],
  ...["Persistent", "TimersMonotonic", "TimersCalendar", "ConditionResult"],
  ...["ExecStartPre", "ExecStart", "ExecStartPost", "PAMName", "BusName"],
  ...["InactiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic", "ActiveExitTimestampMonotonic"],
  ...["ExecMainExitTimestampMonotonic"],
] as const;

/** systemd does not answer while it reloads or is upgraded, and that must not count as a failed start or stop. */
const SHOW = { timeoutMs: 30_000, retryMs: 1000 } as const;

/** A property that occurs several times has a line for each; one that the unit lacks is empty. */
export type Unit = Readonly<Record<(typeof PROPERTIES)[number], string>>;

export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** Never rejects. The exit code says little: a stop that fails also exits with 0. */
export function systemctl(
  args: readonly string[],
  timeoutMs = TOOL_MS_MAX,
  signal?: AbortSignal,
): Promise<CommandResult> {
  return runCommand({
    command: ["systemctl", "--no-ask-password", ...args],
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    timeoutMs,
    outputLimit: TOOL_OUTPUT_BYTES_MAX,
    ...(signal === undefined ? {} : { signal }),
  });
}

/** Resolves with the output. Rejects with `hands_tool_failed`. */
export async function mustSucceed(args: readonly string[], timeoutMs = TOOL_MS_MAX): Promise<string> {
  const { exitCode, output, spawnError, timedOut } = await systemctl(args, timeoutMs);
  if (exitCode === 0) return output;
  const why = timedOut ? `no answer within ${timeoutMs} ms` : (spawnError?.code ?? oneLine(output));
  throw new HostError(
    "hands_tool_failed",
    `\`systemctl ${args[0]}\` failed (${why}): \`services\` needs a running systemd, and root`,
  );
}

/** In the order of the names. Rejects with `hands_tool_failed`. */
export async function showUnits(names: readonly string[]): Promise<readonly Unit[]> {
  if (names.length === 0) return [];
  const show = (): Promise<string> =>
    mustSucceed(["show", `--property=${PROPERTIES.join()}`, "--", ...names], SHOW.timeoutMs);
  const output = await show().catch(() =>
    new Promise((resolve) => setTimeout(resolve, SHOW.retryMs)).then(show),
  );
  const blocks = output.split("\n\n");
  return names.map((_, at) => readUnit(blocks[at] ?? ""));
}

/** Reads what `systemctl show` prints for one unit. */
export function readUnit(text: string): Unit {
  const lines = text.split("\n");
  const read = (name: string): string =>
    lines.flatMap((line) => (line.startsWith(`${name}=`) ? [line.slice(name.length + 1)] : [])).join("\n");
  return Object.fromEntries(PROPERTIES.map((name) => [name, read(name)])) as Unit;
}

/** The units in a list such as `After`. A name with an escape, as mounts have, comes in quotes. */
export function namesIn(list: string): readonly string[] {
  return (list.match(/\S+/g) ?? []).map((name) =>
    name.startsWith('"') ? name.slice(1, -1).replaceAll("\\\\", "\\") : name,
  );
}

/** The command lines in a property such as `ExecStart`, without their quotes. */
export function commandsIn(property: string): readonly string[] {
  return [...property.matchAll(/argv\[\]=(.*?) ; ignore_errors=/g)].map(([, line = ""]) => line);
}

export function isActive({ ActiveState }: Pick<Unit, "ActiveState">): boolean {
  return ["active", "reloading", "refreshing"].includes(ActiveState);
}

export function restartsItself({ Restart }: Pick<Unit, "Restart">): boolean {
  return Restart !== "" && Restart !== "no";
}

/** Its process has ended by itself, and systemd is cleaning up, waiting, or starting it again. */
export function isRestarting(
  unit: Pick<Unit, "Restart" | "ActiveState" | "SubState" | "Job" | "NRestarts">,
): boolean {
  if (!restartsItself(unit)) return false;
  // A stop that somebody has asked for has a job.
  if (unit.ActiveState === "deactivating") return unit.Job === "";
  return (
    unit.SubState.includes("auto-restart") ||
    (unit.ActiveState === "activating" && Number(unit.NRestarts) > 0)
  );
}

/** A unit is `failed` after a crash, but also when processes have survived its stop. Those keep its control group. */
export function isStopped({ ActiveState, ControlGroup }: Unit): boolean {
  return ["inactive", "failed"].includes(ActiveState) && ControlGroup === "";
}

const SPAN_UNITS_MS: Readonly<Record<string, number>> = {
  us: 0.001,
  ms: 1,
  s: 1000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};

/** Reads a time span such as "1min 30s". Unit: ms. */
export function spanMs(text: string): number {
  if (text === "0") return 0;
  return text.split(" ").reduce((sum, part) => {
    const unit = SPAN_UNITS_MS[part.replace(/^[\d.]+/, "")];
    return unit === undefined ? Number.POSITIVE_INFINITY : sum + Number.parseFloat(part) * unit;
  }, 0);
}
