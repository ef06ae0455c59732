/**
 * Settings of listed units, and things beside them, that defeat "only at the primary, and once" or cause a needless
 * failover, and that no drop-in can correct without changing what the unit is for.
 */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { tryTool } from "../tools.js";
import { bootCycleFaults } from "./boot-cycles.js";
import type { Binding } from "./service-bindings.js";
import { escapeProblems } from "./service-escapes.js";
import {
  commandsIn,
  mustSucceed,
  namesIn,
  restartsItself,
  showUnits,
  spanMs,
  type Unit,
} from "./systemctl.js";

const CRON_DIRECTORIES = ["/etc/cron.d", "/var/spool/cron/crontabs", "/var/spool/cron"];
const PERIODS = ["hourly", "daily", "weekly", "monthly"];
const BUS_SERVICES = "/usr/share/dbus-1/system-services";

/** A sentence for each, with its remedy. Rejects with `hands_tool_failed`. */
export async function serviceWarnings(bindings: readonly Binding[]): Promise<readonly string[]> {
  const loaded = bindings.filter(({ unit }) => unit.LoadState === "loaded");
  const warnings = bootCycleFaults(loaded).map(({ message }) => message);
  const cron = await readCron((path, { code }) =>
    warnings.push(`cannot read ${path} (${code}), where cron may run the same commands: check again as root`),
  );
  for (const binding of loaded) {
    const { unit } = binding;
    const problems = [
      ...timerProblems(unit),
      ...lifeProblems(binding),
      ...escapeProblems(unit),
      ...neighbourProblems(unit, loaded),
      ...cronProblems(unit, cron),
      ...(await busProblems(unit)),
      ...(await instanceProblems(unit)),
      ...(binding.isListed ? await conditionProblems(unit) : []),
    ];
    warnings.push(...problems.map((problem) => `unit ${unit.Id} ${problem}`));
  }
  return warnings;
}

function* timerProblems({ Persistent, TimersMonotonic, TimersCalendar }: Unit): Iterable<string> {
  if (Persistent === "yes")
    yield "has Persistent=yes, but each host remembers only its own runs, so a move repeats the last run: set Persistent=no, unless the job may run twice";
  const [, counted] = /On(Boot|Startup|Active)USec/.exec(TimersMonotonic) ?? [];
  if (counted !== undefined)
    yield `has On${counted}Sec, so every move may run its job early or again: use OnCalendar, unless the job may run twice`;
  const [, sinceRun] = /On(Unit\w+)USec/.exec(TimersMonotonic) ?? [];
  if (sinceRun !== undefined && counted === undefined && TimersCalendar === "")
    yield `has only On${sinceRun}Sec, so it never fires on a host where its job has not run since the boot, as after a move: use OnCalendar`;
}

/** What ends the unit at the primary, or hides its end. */
function* lifeProblems({ unit, isListed }: Binding): Iterable<string> {
  const overridden = ["StopWhenUnneeded", "RefuseManualStart", "RefuseManualStop"] as const;
  for (const name of overridden.filter((one) => unit[one] === "yes"))
    yield `has ${name}=yes, which keeps the agent from controlling it: run \`sudo pointsman agent units\`, or remove that`;
  for (const name of ["SuccessAction", "FailureAction"] as const)
    if (!["", "none"].includes(unit[name]))
      yield `has ${name}=${unit[name]}, which a move may set off: remove that`;
  if (!isListed || !unit.Id.endsWith(".service")) return;
  if (
    Number.isFinite(spanMs(unit.RuntimeMaxUSec)) &&
    !["always", "on-failure", "on-abnormal"].includes(unit.Restart)
  )
    yield "ends at its RuntimeMaxSec and stays down, which causes a failover: add Restart=always";
  if (unit.RemainAfterExit === "yes")
    yield "has RemainAfterExit=yes, so it stays active when its processes have ended: if it starts a server, give that a check with `required: primary`";
}

function* neighbourProblems(unit: Unit, bindings: readonly Binding[]): Iterable<string> {
  const unlisted = (list: string): readonly string[] =>
    namesIn(list).filter((name) => !bindings.some((one) => one.unit.Id === name));
  for (const name of unlisted(unit.TriggeredBy))
    yield `is activated by ${name}, which fails at a standby and may stay down after a move: ${triggerRemedy(name)}`;
  for (const name of unlisted(unit.UpheldBy))
    yield `is upheld by ${name}, which keeps trying to start it at a standby: replace that Upholds with Restart=always`;
  for (const setting of ["OnSuccess", "OnFailure", "Upholds"] as const)
    for (const name of unlisted(unit[setting]))
      yield `starts ${name} by ${setting}, which may then run at a site that is no longer primary: remove that, unless it is harmless there`;
  const needed = namesIn(`${unit.Requires} ${unit.BindsTo} ${unit.PartOf}`);
  for (const { unit: other } of bindings.filter(
    (one) => needed.includes(one.unit.Id) && restartsItself(one.unit),
  ))
    yield `is restarted whenever ${other.Id} restarts itself, which counts as a failure: run \`sudo pointsman agent units\`, and change its own dependency on that, if any, to Wants`;
}

function triggerRemedy(name: string): string {
  if (name.endsWith(".timer")) return "add that to `services`";
  if (name.endsWith(".automount")) return "disable that, or remove x-systemd.automount from /etc/fstab";
  return "disable that, and let the service listen or watch by itself";
}

/** By file: its text without comments, and without the entries that Debian's packages skip under systemd. */
async function readCron(
  onUnreadable: (path: string, error: NodeJS.ErrnoException) => void,
): Promise<ReadonlyMap<string, string>> {
  const skip = (path: string) => (error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT" && error.code !== "EISDIR") onUnreadable(path, error);
    return null;
  };
  const files = ["/etc/crontab"];
  for (const directory of [...CRON_DIRECTORIES, ...PERIODS.map((period) => `/etc/cron.${period}`)])
    for (const name of (await readdir(directory).catch(skip(directory))) ?? [])
      files.push(join(directory, name));
  const texts = new Map<string, string>();
  for (const file of files) {
    const text = (await readFile(file, "utf8").catch(skip(file))) ?? "";
    texts.set(
      file,
      text
        .replace(/^\s*#.*/gm, "")
        .replace(/^.*(?:! -[de] \/run\/systemd\/system\b|-[de] \/run\/systemd\/system(?: \])? \|\|).*/gm, "")
        .replace(/["']/g, "")
        .replace(/\s+/g, " "),
    );
  }
  return texts;
}

function* cronProblems(unit: Unit, cron: ReadonlyMap<string, string>): Iterable<string> {
  // cron finds a program without its directory too.
  const commands = commandsIn(unit.ExecStart).map((command) => command.replace(/^\S*\//, ""));
  for (const [file, text] of cron)
    if (commands.some((command) => [" ", "/"].some((before) => `${text} `.includes(`${before}${command} `))))
      yield `has a command that ${file} also runs, at a standby too: remove it there`;
}

/** Without `SystemdService`, the bus starts the program itself. */
async function busProblems({ BusName }: Unit): Promise<readonly string[]> {
  if (BusName === "") return [];
  const file = join(BUS_SERVICES, `${BusName}.service`);
  const text = await readFile(file, "utf8").catch(() => null);
  return text === null || /^SystemdService=/m.test(text)
    ? []
    : [`can be started by D-Bus without a lease: name the unit as SystemdService in ${file}`];
}

async function instanceProblems({ Id }: Unit): Promise<readonly string[]> {
  if (!Id.includes("@")) return [];
  const pattern = Id.replace(/@.*\./, "@*.");
  const listing = await mustSucceed([
    "list-units",
    "--plain",
    "--no-legend",
    "--state=active",
    "--",
    pattern,
  ]);
  const instances = await showUnits(listing.match(/^\S+/gm) ?? []);
  return instances
    .filter((one) => one.Id !== Id && !one.BindsTo.includes("pointsman-lease@"))
    .map(
      (one) =>
        `has another instance, ${one.Id}, which runs without a lease: list that too, unless it belongs at every site`,
    );
}

async function conditionProblems({ Id, FragmentPath, DropInPaths }: Unit): Promise<readonly string[]> {
  // A mount that was made by hand has no files, and `cat` fails for it.
  if (FragmentPath === "" && DropInPaths === "") return [];
  const text = await mustSucceed(["cat", "--", Id]);
  const conditions = text.match(/^(Condition|Assert)\w+=.*/gm) ?? [];
  if (conditions.length === 0) return [];
  const { exitCode, output } = await tryTool("systemd-analyze", ["condition", `--unit=${Id}`]);
  const problem = `would not start now (${conditions.join(", ")}), so a failover to this host would fail: meet the condition, unless a hook or an earlier unit does`;
  if (exitCode === 0) return [];
  if (/^(Conditions|Asserts) failed/m.test(output)) return [problem];
  // Before systemd 250, the command has no --unit.
  return [
    `has conditions that could not be evaluated (${conditions.join(", ")}): make sure that they hold here, or a failover to this host would fail`,
  ];
}
