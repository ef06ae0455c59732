/** What moves a unit's processes out of its control group, which is all that the lease can kill. */
import { commandsIn, type Unit } from "./systemctl.js";

/** A program, with or without its directory, and its words up to the next command of a shell. */
const CALL =
  /(?<![^\s/"'`(;&|])(docker|podman|nerdctl|runuser|sudo|su|systemd-run)(?:-compose)?(?= ([^;&|]*))/g;
const STARTS_CONTAINER = / (run|start|restart|up|exec|play) /;
const DAEMONS: Readonly<Record<string, string>> = { docker: "Docker", nerdctl: "containerd" };

/** The end of a sentence for each, with its remedy. Scripts that the unit runs are not read. */
export function escapeProblems(unit: Unit): readonly string[] {
  const calls = [unit.ExecStartPre, unit.ExecStart, unit.ExecStartPost]
    .flatMap(commandsIn)
    .flatMap((command) => [...command.matchAll(CALL)]);
  const problems = calls.flatMap(([, program = "", words]) => problemOf(program, ` ${words} `) ?? []);
  if (unit.PAMName !== "") problems.push(sessionProblem("has PAMName"));
  return [...new Set(problems)];
}

function problemOf(program: string, words: string): string | null {
  if (program === "systemd-run")
    return "runs systemd-run, whose processes the lease cannot kill: start the program directly";
  // Without a login, runuser opens no session of systemd.
  if (program === "runuser")
    return !/ (-u|--user)/.test(words) && / (-|-l\w*|--login) /.test(words)
      ? sessionProblem("runs runuser -l")
      : null;
  if (program === "su" || program === "sudo") return sessionProblem(`runs ${program}`);
  if (!STARTS_CONTAINER.test(words)) return null;
  // A patient stop in ExecStop may be cut short by the unit's `stop`, and the container would then stay.
  if (program !== "podman")
    return `starts a container of ${DAEMONS[program]}, which the lease cannot kill: run \`${program} kill\` in ExecStopPost, and give the container no restart policy`;
  return / --cgroups[= ](split|disabled) /.test(words)
    ? null
    : "starts a container of Podman outside the unit, where the lease cannot kill it: use `podman run --cgroups=split`, with Delegate=yes";
}

function sessionProblem(cause: string): string {
  return `${cause}, which may move its processes to a session where the lease cannot kill them: use User alone`;
}
