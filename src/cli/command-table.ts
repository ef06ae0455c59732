/**
 * The CLI's commands, one file each. A command line loads only the command that it names: all of them together are
 * 140 modules, which would delay every start and stay in the memory of each witness.
 */
import { userInfo } from "node:os";
import { Command, Help, type Option } from "commander";
import { columns } from "../text/table.js";
import type { Cli } from "../text/terminal.js";
import { packageVersion } from "../version.js";
import { exitCodeHelp } from "./exit-codes.js";

/** The everyday commands, by heading and name. */
const EVERYDAY: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Set up": {
    demo: "try a failover on this machine",
    init: "start a new cluster for a DNS name or an address",
    invite: "print the `join` line that adds a witness or an agent",
    add: "add another service, or a database",
    notify: "add and test receivers of notifications",
    enable: "stop observing, and let a group fail over",
    config: "check, show and change the configuration",
    leave: "take a service out of Pointsman's hands",
  },
  Inspect: {
    status: "show which site serves each group, and what is wrong",
    explain: "explain why a group stays or moves",
    history: "show what happened",
  },
  Operate: {
    switchover: "move a group to another site",
    drill: "move a group away and back, and time both moves",
    approve: "carry out a proposed switch",
    hold: "pause automatic switches of a group, until `resume`",
    takeover: "carry on when most witnesses are lost",
  },
};

export interface CommandEntry {
  /** Its section in the help. */
  readonly heading: string;
  /** `user`: who runs the command, for the audit. */
  readonly register: (program: Command, cli: Cli, user: string) => void;
}

/** By heading and name, in the order of the help. */
const COMMANDS: Record<string, Record<string, () => Promise<CommandEntry["register"]>>> = {
  "Inspect the cluster:": {
    status: async () => (await import("./commands/status.js")).registerStatus,
    explain: async () => (await import("./commands/explain.js")).registerExplain,
    history: async () => (await import("./commands/history.js")).registerHistory,
    watch: async () => (await import("./commands/watch.js")).registerWatch,
    agents: async () => (await import("./commands/agents.js")).registerAgents,
    codes: async () => (await import("./commands/codes.js")).registerCodes,
  },
  "Move a group:": {
    plan: async () => (await import("./commands/plan.js")).registerPlan,
    switchover: async () => (await import("./commands/switchover.js")).registerSwitchover,
    takeover: async () => (await import("./commands/takeover.js")).registerTakeover,
    drill: async () => (await import("./commands/drill.js")).registerDrill,
    "drain-site": async () => (await import("./commands/drain-site.js")).registerDrainSite,
    abort: async () => (await import("./commands/abort.js")).registerAbort,
    approve: async () => (await import("./commands/approve.js")).registerApprove,
    reject: async () => (await import("./commands/reject.js")).registerReject,
    enable: async () => (await import("./commands/enable.js")).registerEnable,
    hold: async () => (await import("./commands/hold.js")).registerHold,
    resume: async () => (await import("./commands/resume.js")).registerResume,
    rejoin: async () => (await import("./commands/rejoin.js")).registerRejoin,
  },
  "Manage the witnesses:": {
    invite: async () => (await import("./commands/invite.js")).registerInvite,
    join: async () => (await import("./commands/join.js")).registerJoin,
    members: async () => (await import("./commands/members.js")).registerMembers,
    transfer: async () => (await import("./commands/transfer.js")).registerTransfer,
    backup: async () => (await import("./commands/backup.js")).registerBackup,
    restore: async () => (await import("./commands/restore.js")).registerRestore,
    "unsafe-recover": async () => (await import("./commands/unsafe-recover.js")).registerUnsafeRecover,
  },
  "Control access:": {
    tls: async () => (await import("./commands/tls.js")).registerTls,
    access: async () => (await import("./commands/access.js")).registerAccess,
  },
  "Run it:": {
    run: async () => (await import("./commands/run.js")).registerRun,
    agent: async () => (await import("./commands/agent.js")).registerAgent,
    beat: async () => (await import("./commands/beat.js")).registerBeat,
  },
  "Prepare and try out:": {
    init: async () => (await import("./commands/init.js")).registerInit,
    add: async () => (await import("./commands/add.js")).registerAdd,
    leave: async () => (await import("./commands/leave.js")).registerLeave,
    import: async () => (await import("./commands/import.js")).registerImport,
    config: async () => (await import("./commands/config.js")).registerConfig,
    notify: async () => (await import("./commands/notify.js")).registerNotify,
    sim: async () => (await import("./commands/sim.js")).registerSim,
    demo: async () => (await import("./commands/demo.js")).registerDemo,
    completion: async () => {
      const { registerCompletion } = await import("./commands/completion.js");
      return (program, cli) =>
        registerCompletion(program, cli, async (entry) => programWith(await loadCommands(entry), cli));
    },
  },
};

/** The command of that name. If there is none, all commands, for the help and for suggestions after a typo. */
export function loadCommands(name?: string): Promise<CommandEntry[]> {
  const all = Object.entries(COMMANDS).flatMap(([heading, entries]) =>
    Object.entries(entries).map(([entry, load]) => ({ heading, entry, load })),
  );
  const named = all.filter(({ entry }) => entry === name);
  return Promise.all(
    (named.length > 0 ? named : all).map(async ({ heading, load }) => ({ heading, register: await load() })),
  );
}

/** The program with these commands, ready to parse. Parsing throws `CommanderError` and `CliError`. */
export function programWith(entries: readonly CommandEntry[], cli: Cli): Command {
  const program = new Command("pointsman")
    .description(
      "Failover between datacentres. Witnesses agree on which site is primary; their leader moves the traffic.",
    )
    .version(packageVersion())
    .exitOverride()
    .configureOutput({
      writeOut: (text) => cli.out(text.replace(/\n$/, "")),
      writeErr: (text) => cli.note(text.replace(/\n$/, "")),
    })
    .configureHelp({ optionDescription })
    .showHelpAfterError("(for help: pointsman --help, or pointsman COMMAND --help)");
  // `--all` is not an option of the program, which would take it away from the commands.
  const wholeHelp = program.helpInformation.bind(program);
  program.helpInformation = (context) =>
    program.args.includes("--all") ? wholeHelp(context) + exitCodeHelp() : everydayHelp(program);
  const user = currentUser(cli);

  for (const { heading, register } of entries) register(program.commandsGroup(heading), cli, user);
  return program;
}

/** Omits the default of a flag: it is obviously off unless given. */
function optionDescription(option: Option): string {
  return new Help().optionDescription(option).replace(" (default: false)", "");
}

/** Who runs this: $USER first, since it names the person behind a container's numeric user. */
function currentUser(cli: Cli): string {
  const named = cli.env["USER"]?.trim();
  if (named) return named.slice(0, 100);
  try {
    return userInfo().username;
  } catch {
    return "unknown";
  }
}

/** The first screen of the help. It must fit 24 lines of 80 columns, with the next prompt. */
function everydayHelp({ commands }: Command): string {
  const sections = Object.entries(EVERYDAY).flatMap(([heading, entries]) => [
    ...Object.entries(entries)
      .filter(([verb]) => commands.some((command) => command.name() === verb))
      .map((row, at) => [at === 0 ? heading : "", ...row]),
    [],
  ]);
  return [
    "Usage: pointsman COMMAND [options]      Failover between datacentres.",
    "",
    ...columns(sections),
    "pointsman COMMAND --help   the options of one command",
    "pointsman --help --all     all commands, and the exit codes",
  ].join("\n");
}
