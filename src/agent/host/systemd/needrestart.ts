/**
 * The file that keeps needrestart, which runs after unattended upgrades, from restarting what clients depend on.
 *
 * It is Perl, which needrestart evaluates at each run, so it can look up the units that the agent's file does not name.
 * A mistake in it would make needrestart fail for the whole host.
 */
import { databasePorts, type GroupResources } from "../../../config/host-config.js";
import { namesIn, showUnits } from "./systemctl.js";

export const NEEDRESTART_FOLDER = "/etc/needrestart/conf.d";

/** How much of a process's name the kernel keeps. Unit: bytes. */
const NAME_BYTES = 15;
/** A watch may name something that `systemctl show` refuses, such as a template. That must not fail `agent units`. */
const UNIT_NAME = /^[\w:.\\-]+(@(?!\.)[\w:.\\@-]+)?$/;

/** `override_rc`, unlike `blacklist_rc`, lets needrestart tell people that a unit still uses an old library. */
const DEFER = String.raw`
my $read = sub { open(my $file, '<', $_[0]) or return ''; local $/; return <$file> // ''; };
my @pids = map { $read->($_) =~ /^\s*(\d+)/ } @pid_files;
for my $name (@processes) {
  push @pids, grep { $read->("/proc/$_/comm") eq "$name\n" } map { m{(\d+)} } glob('/proc/[0-9]*');
}
push @pids, map { qx(ss -Hlnp $_ 2>/dev/null) =~ /,pid=(\d+),/g } @listeners;
push @units, map { $read->("/proc/$_/cgroup") =~ m{/([^/\n]+\.service)$}mg } @pids;
$nrconf{override_rc}{$_} = 0 for @patterns, map { '^' . quotemeta($_) . '$' } @units;
`;

/** `managed`: the full names of the units that are tied to a lease. Rejects with `hands_tool_failed`. */
export async function needrestartFile(
  groups: readonly GroupResources[],
  managed: readonly string[],
): Promise<string> {
  const watched = (kind: string): string[] =>
    groups.flatMap(({ watches = [] }) => watches.flatMap((one) => (one.kind === kind ? one.name : [])));
  const lists = {
    // A database without a unit of its own runs in one that systemd-run has named.
    patterns: ["^pointsman[-@]", ...(groups.some(({ database }) => database) ? ["^run-"] : [])],
    units: await withRequired([...managed, ...watched("unit"), ...groups.flatMap(helpersOf)]),
    pid_files: watched("pidFile"),
    processes: watched("process").map((name) => Buffer.from(name).toString("utf8", 0, NAME_BYTES)),
    listeners: groups.flatMap(listenersOf),
  };
  const lines = Object.entries(lists).map(
    ([name, list]) => `my @${name} = (${[...new Set(list)].map(quoted).join(", ")});`,
  );
  return `# needrestart must not restart these, because clients would notice.\n${lines.join("\n")}${DEFER}`;
}

/** needrestart's own list has BIRD already. */
function helpersOf({ database, keepalived, routes }: GroupResources): string[] {
  return [
    ...(database?.unit ? [database.unit] : []),
    ...(keepalived === undefined ? [] : ["keepalived.service"]),
    ...(routes.some(({ kind }) => kind === "exabgp") ? ["exabgp.service"] : []),
  ];
}

/** Arguments for `ss`. A web server's restart can outlast `confirm`, because it first waits for its slowest client. */
function listenersOf(group: GroupResources): string[] {
  const ofDatabase = databasePorts(group).map((port) => ({ protocol: "tcp", from: port, to: port }));
  return [...(group.ports?.ports ?? []), ...ofDatabase].map(
    ({ protocol, from, to }) => `--${protocol} sport ge :${from} and sport le :${to}`,
  );
}

/** The services among these units and all that they require, since systemd passes a restart on to dependent units. */
async function withRequired(names: readonly string[]): Promise<string[]> {
  const asked = new Set(names.filter((name) => UNIT_NAME.test(name)));
  const found = new Set<string>();
  for (let next = [...asked]; next.length > 0;) {
    const units = await showUnits(next);
    for (const { Id } of units) found.add(Id);
    const required = units.flatMap((one) => namesIn(`${one.Requires} ${one.BindsTo} ${one.PartOf}`));
    next = [...new Set(required)].filter((name) => isOthersService(name) && !asked.has(name));
    for (const name of next) asked.add(name);
  }
  return [...found].filter(isOthersService).sort();
}

function isOthersService(name: string): boolean {
  return name.endsWith(".service") && !/^pointsman[-@]/.test(name);
}

function quoted(text: string): string {
  return `'${text.replace(/['\\]/g, "\\$&")}'`;
}
