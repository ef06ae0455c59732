/**
 * The command line as a whole: the program and its verbs, one file each. It is not in main.ts, so that it can be looked
 * at without being run: a test compares what the documents say with what is registered here.
 */
import { userInfo } from "node:os";
import { Command, Help, type Option } from "commander";
import { packageVersion } from "../version.js";
import { exitCodeHelp } from "./exit-codes.js";
import type { Cli } from "./terminal.js";
import { registerAbort } from "./verbs/abort.js";
import { registerAccess } from "./verbs/access.js";
import { registerAgent } from "./verbs/agent.js";
import { registerAgents } from "./verbs/agents.js";
import { registerApprove } from "./verbs/approve.js";
import { registerBackup } from "./verbs/backup.js";
import { registerBeat } from "./verbs/beat.js";
import { registerCodes } from "./verbs/codes.js";
import { registerConfigApply } from "./verbs/config-apply.js";
import { registerConfigCheck } from "./verbs/config-check.js";
import { registerConfigSchema } from "./verbs/config-schema.js";
import { registerConfigShow } from "./verbs/config-show.js";
import { registerDemo } from "./verbs/demo.js";
import { registerDrainSite } from "./verbs/drain-site.js";
import { registerDrill } from "./verbs/drill.js";
import { registerExplain } from "./verbs/explain.js";
import { registerHistory } from "./verbs/history.js";
import { registerHold } from "./verbs/hold.js";
import { registerImport } from "./verbs/import.js";
import { registerInit } from "./verbs/init.js";
import { registerMembers } from "./verbs/members.js";
import { registerNotify } from "./verbs/notify.js";
import { registerPlan } from "./verbs/plan.js";
import { registerReject } from "./verbs/reject.js";
import { registerRestore } from "./verbs/restore.js";
import { registerResume } from "./verbs/resume.js";
import { registerRun } from "./verbs/run.js";
import { registerSim } from "./verbs/sim.js";
import { registerStatus } from "./verbs/status.js";
import { registerSwitchover } from "./verbs/switchover.js";
import { registerTls } from "./verbs/tls.js";
import { registerTransfer } from "./verbs/transfer.js";
import { registerUnsafeRecover } from "./verbs/unsafe-recover.js";
import { registerWatch } from "./verbs/watch.js";

/** The program with all its verbs, ready to parse. Parsing throws `CommanderError` and `CliError`. */
export function buildProgram(cli: Cli): Command {
  const program = new Command("pointsman")
    .description(
      "Failover between datacentres. Witnesses agree on which site is primary; the one that leads moves the traffic.",
    )
    .version(packageVersion())
    .exitOverride()
    .configureOutput({ writeOut: (text) => cli.out(text.replace(/\n$/, "")) })
    .configureHelp({ optionDescription })
    .showHelpAfterError("(for help: pointsman --help, or pointsman COMMAND --help)")
    .addHelpText("after", exitCodeHelp());
  const user = currentUser(cli);

  program.commandsGroup("See what is going on:");
  registerStatus(program, cli);
  registerExplain(program, cli);
  registerHistory(program, cli);
  registerWatch(program, cli);
  registerAgents(program, cli);
  registerCodes(program, cli);

  program.commandsGroup("Move a group:");
  registerPlan(program, cli);
  registerSwitchover(program, cli, user);
  registerDrill(program, cli, user);
  registerDrainSite(program, cli, user);
  registerAbort(program, cli, user);
  registerApprove(program, cli, user);
  registerReject(program, cli, user);
  registerHold(program, cli, user);
  registerResume(program, cli, user);

  program.commandsGroup("Look after the witnesses:");
  registerMembers(program, cli, user);
  registerTransfer(program, cli);
  registerBackup(program, cli);
  registerRestore(program, cli);
  registerUnsafeRecover(program, cli);

  program.commandsGroup("Control who may do what:");
  registerTls(program, cli, user);
  registerAccess(program, cli, user);

  program.commandsGroup("Run it:");
  registerRun(program, cli);
  registerAgent(program, cli);
  registerBeat(program, cli);

  program.commandsGroup("Prepare and try out:");
  registerInit(program, cli, user);
  registerImport(program, cli);
  const config = program.command("config").description("check, show and change the configuration");
  registerConfigCheck(config, cli);
  registerConfigSchema(config, cli);
  registerConfigShow(config, cli);
  registerConfigApply(config, cli, user);
  registerNotify(program, cli, user);
  registerSim(program, cli);
  registerDemo(program, cli);
  return program;
}

/** That a flag is off unless it is given needs no words. */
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
