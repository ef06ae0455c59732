/** How each unit is tied to the lease, and what would keep systemd from stopping it in time. */
import type { ServiceConfig } from "../../../config/host-config.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { namesIn, showUnits, spanMs, type Unit } from "./systemctl.js";

export interface Binding {
  readonly unit: Unit;
  /** False: it is the job of a listed timer, which has to stop too, but is not started. */
  readonly isListed: boolean;
  /** The unit that starts before it, and stops after it. */
  readonly after: string;
  /** The last mount before it, without which it would write to the wrong disk. */
  readonly mount: string | undefined;
  /** Time for the whole stop. Unit: ms. */
  readonly stopMs: number;
}

/** In the order of the start, with each unit's present state. Rejects with `hands_tool_failed`. */
export async function readBindings(
  services: readonly ServiceConfig[],
  lease: string,
): Promise<readonly Binding[]> {
  const listed = await showUnits(services.map(({ unit }) => unit));
  const jobsOf = (unit: Unit): readonly string[] =>
    namesIn(unit.Triggers).filter((job) => !listed.some(({ Id }) => Id === job));
  const jobs = await showUnits([...new Set(listed.flatMap(jobsOf))]);
  return listed.flatMap((unit, at) => {
    const mount = listed.slice(0, at).findLast(({ Id }) => Id.endsWith(".mount"))?.Id;
    const place = { after: listed[at - 1]?.Id ?? lease, mount, stopMs: services[at]?.stopMs ?? 0 };
    const own = jobs.filter(({ Id }) => listed.find((one) => jobsOf(one).includes(Id)) === unit);
    return [
      { unit, isListed: true, ...place },
      ...own.map((job) => ({ unit: job, isListed: false, ...place })),
    ];
  });
}

/** The text of the drop-in that ties the unit to the lease. */
export function dropInOf(binding: Binding, lease: string): string {
  const { unit, after, mount } = binding;
  // The stop of any other unit must not end this one, which nothing would start again.
  const needed = mount === undefined ? [lease] : [lease, mount];
  const lines = [
    "[Unit]",
    `BindsTo=${needed.join(" ")}`,
    `After=${[...new Set([...needed, after])].join(" ")}`,
  ];
  // A job's timeout would cancel a stop that waits for its turn.
  lines.push("StopWhenUnneeded=no", "RefuseManualStart=no", "RefuseManualStop=no", "JobTimeoutSec=infinity");
  if (unit.Id.endsWith(".timer")) lines.push("[Timer]", "RemainAfterElapse=yes");
  if (unit.Id.endsWith(".mount")) lines.push("[Mount]", "LazyUnmount=no");
  if (unit.Id.endsWith(".service")) {
    lines.push("[Service]", `TimeoutStopSec=${phaseMs(binding)}ms`, "TimeoutStopFailureMode=terminate");
    lines.push("SendSIGKILL=yes", "FinalKillSignal=SIGKILL");
    if (unit.KillMode !== "control-group") lines.push("KillMode=mixed");
  }
  return `${lines.join("\n")}\n`;
}

/**
 * systemd applies its timeout to each phase of a stop: every `ExecStop`, the wait after SIGTERM, every `ExecStopPost`,
 * and the wait for what those leave behind.
 */
function phaseMs({ unit, stopMs }: Binding): number {
  const count = (commands: string): number => (commands === "" ? 0 : commands.split("\n").length);
  const afterwards = count(unit.ExecStopPost);
  return Math.floor(stopMs / (count(unit.ExecStop) + 1 + afterwards + Math.min(1, afterwards)));
}

/** Why the units cannot be tied to the lease as they are. `isTied`: that unit's drop-in is about to be replaced. */
export function unfitFaults(
  bindings: readonly Binding[],
  isTied?: (name: string) => boolean,
): readonly HostFault[] {
  const isOther = (name: string): boolean =>
    !isTied?.(name) && !bindings.some(({ unit }) => unit.Id === name);
  const problemOf = ({ unit, isListed }: Binding): string | null => {
    if (unit.LoadState !== "loaded")
      return `is ${unit.LoadState}: install it, or correct \`services\` in the agent's file`;
    if (isListed && unit.Type === "oneshot" && unit.RemainAfterExit !== "yes")
      return "does not stay active: give it RemainAfterExit=yes, or list only its timer";
    if (isListed && bindings.filter((one) => one.unit.Id === unit.Id).length > 1)
      return "is listed twice, under different names: remove one from `services`";
    const [other] = namesIn(`${unit.RequiredBy} ${unit.BoundBy} ${unit.ConsistsOf}`).filter(isOther);
    if (other === undefined) return null;
    return other.endsWith("-fs.target")
      ? "is needed to boot: add noauto to its line in /etc/fstab, and run `systemctl daemon-reload`"
      : `is needed by ${other}, which would delay its stop: add that to \`services\`, or remove the dependency`;
  };
  return bindings.flatMap((binding) => faultsOf(binding, problemOf(binding)));
}

/** Every fault in the bindings as systemd has loaded them; the files may differ. */
export function bindingFaults(bindings: readonly Binding[], lease: string): readonly HostFault[] {
  const unfit = unfitFaults(bindings);
  const outdated = "is not tied to the lease as the agent's file says: run `sudo pointsman agent units`";
  if (unfit.length > 0) return unfit;
  const untied = bindings.filter((one) => !isBound(one, lease));
  return untied.length > 0
    ? untied.flatMap((one) => faultsOf(one, outdated + laterDropIns(one.unit)))
    : orderFaults(bindings);
}

/** Drop-ins that apply after ours may override it, and then writing ours again does not help. */
function laterDropIns({ DropInPaths }: Unit): string {
  const paths = namesIn(DropInPaths);
  const own = paths.findIndex((path) => path.includes("/zz-pointsman-"));
  const later = own < 0 ? [] : paths.slice(own + 1);
  return later.length === 0 ? "" : `, and rename ${later.join(", ")} to sort before zz-pointsman`;
}

/** systemd refuses to start units that are ordered in a cycle. */
function orderFaults(bindings: readonly Binding[]): readonly HostFault[] {
  return bindings
    .filter(({ isListed }) => isListed)
    .flatMap((one, at, listed) => {
      const later = listed.slice(at + 1).find(({ unit }) => namesIn(one.unit.After).includes(unit.Id));
      return faultsOf(one, later ? `starts after ${later.unit.Id}: list that first in \`services\`` : null);
    });
}

function isBound(binding: Binding, lease: string): boolean {
  const { Id, BindsTo, After, KillMode, SendSIGKILL, TimeoutStopUSec } = binding.unit;
  if (!namesIn(BindsTo).includes(lease) || !namesIn(After).includes(binding.after)) return false;
  const { LazyUnmount, FinalKillSignal, TimeoutStopFailureMode } = binding.unit;
  if (!Id.endsWith(".service")) return LazyUnmount !== "yes";
  // Older versions of systemd have neither setting.
  if (!["", "9"].includes(FinalKillSignal) || TimeoutStopFailureMode === "abort") return false;
  const killsAll = ["control-group", "mixed"].includes(KillMode) && SendSIGKILL === "yes";
  return killsAll && Math.round(spanMs(TimeoutStopUSec)) <= phaseMs(binding);
}

function faultsOf({ unit }: Binding, problem: string | null): readonly HostFault[] {
  return problem === null
    ? []
    : [{ code: "hands_unit_unfit", message: `unit ${unit.Id} ${problem}`, blocks: true }];
}
