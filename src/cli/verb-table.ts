/**
 * The verbs of the command, one file each. A command line loads only the verb that it names: all of them together are
 * 140 modules, which would delay each command and stay in the memory of each witness.
 */
import { userInfo } from "node:os";
import { Command, Help, type Option } from "commander";
import type { Cli } from "../text/terminal.js";
import { packageVersion } from "../version.js";
import { exitCodeHelp } from "./exit-codes.js";
import { everydayHelp } from "./help.js";

export interface Verb {
  /** Its section in the help. */
  readonly heading: string;
  /** `user`: who runs the command, for the audit. */
  readonly register: (program: Command, cli: Cli, user: string) => void;
}

/** By heading and name, in the order of the help. */
const VERBS: Record<string, Record<string, () => Promise<Verb["register"]>>> = {
  "Inspect the cluster:": {
    status: async () => (await import("./verbs/status.js")).registerStatus,
    explain: async () => (await import("./verbs/explain.js")).registerExplain,
    history: async () => (await import("./verbs/history.js")).registerHistory,
    watch: async () => (await import("./verbs/watch.js")).registerWatch,
    agents: async () => (await import("./verbs/agents.js")).registerAgents,
    codes: async () => (await import("./verbs/codes.js")).registerCodes,
  },
  "Move a group:": {
    plan: async () => (await import("./verbs/plan.js")).registerPlan,
    switchover: async () => (await import("./verbs/switchover.js")).registerSwitchover,
    takeover: async () => (await import("./verbs/takeover.js")).registerTakeover,
    drill: async () => (await import("./verbs/drill.js")).registerDrill,
    "drain-site": async () => (await import("./verbs/drain-site.js")).registerDrainSite,
    abort: async () => (await import("./verbs/abort.js")).registerAbort,
    approve: async () => (await import("./verbs/approve.js")).registerApprove,
    reject: async () => (await import("./verbs/reject.js")).registerReject,
    enable: async () => (await import("./verbs/enable.js")).registerEnable,
    hold: async () => (await import("./verbs/hold.js")).registerHold,
    resume: async () => (await import("./verbs/resume.js")).registerResume,
    rejoin: async () => (await import("./verbs/rejoin.js")).registerRejoin,
  },
  "Manage the witnesses:": {
    invite: async () => (await import("./verbs/invite.js")).registerInvite,
    join: async () => (await import("./verbs/join.js")).registerJoin,
    members: async () => (await import("./verbs/members.js")).registerMembers,
    transfer: async () => (await import("./verbs/transfer.js")).registerTransfer,
    backup: async () => (await import("./verbs/backup.js")).registerBackup,
    restore: async () => (await import("./verbs/restore.js")).registerRestore,
    "unsafe-recover": async () => (await import("./verbs/unsafe-recover.js")).registerUnsafeRecover,
  },
  "Control access:": {
    tls: async () => (await import("./verbs/tls.js")).registerTls,
    access: async () => (await import("./verbs/access.js")).registerAccess,
  },
  "Run it:": {
    run: async () => (await import("./verbs/run.js")).registerRun,
    agent: async () => (await import("./verbs/agent.js")).registerAgent,
    beat: async () => (await import("./verbs/beat.js")).registerBeat,
  },
  "Prepare and try out:": {
    init: async () => (await import("./verbs/init.js")).registerInit,
    import: async () => (await import("./verbs/import.js")).registerImport,
    config: async () => (await import("./verbs/config.js")).registerConfig,
    notify: async () => (await import("./verbs/notify.js")).registerNotify,
    sim: async () => (await import("./verbs/sim.js")).registerSim,
    demo: async () => (await import("./verbs/demo.js")).registerDemo,
    completion: async () => {
      const { registerCompletion } = await import("./verbs/completion.js");
      return (program, cli) =>
        registerCompletion(program, cli, async (verb) => programWith(await loadVerbs(verb), cli));
    },
  },
};

/** The verb of that name. If there is none, all verbs, for the help and for suggestions after a typo. */
export function loadVerbs(name?: string): Promise<Verb[]> {
  const all = Object.entries(VERBS).flatMap(([heading, verbs]) =>
    Object.entries(verbs).map(([verb, load]) => ({ heading, verb, load })),
  );
  const named = all.filter(({ verb }) => verb === name);
  return Promise.all(
    (named.length > 0 ? named : all).map(async ({ heading, load }) => ({ heading, register: await load() })),
  );
}

/** The program with these verbs, ready to parse. Parsing throws `CommanderError` and `CliError`. */
export function programWith(verbs: readonly Verb[], cli: Cli): Command {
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
  // `--all` is not an option of the program, which would take it away from the verbs.
  const wholeHelp = program.helpInformation.bind(program);
  program.helpInformation = (context) =>
    program.args.includes("--all") ? wholeHelp(context) + exitCodeHelp() : everydayHelp(program);
  const user = currentUser(cli);

  for (const { heading, register } of verbs) register(program.commandsGroup(heading), cli, user);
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
