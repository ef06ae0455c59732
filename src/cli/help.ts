/** The first screen of the help. It must fit 24 lines of 80 columns, with the next prompt. */
import type { Command } from "commander";
import { columns } from "../text/table.js";

/** The everyday commands, by heading and name. */
const EVERYDAY: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Set up": {
    demo: "try a failover on this machine",
    init: "start a new cluster for a DNS name or an address",
    invite: "print the command that adds a witness or an agent",
    join: "add this machine to a cluster, with an invitation",
    notify: "add and test receivers of notifications",
    enable: "stop observing, and let a group fail over",
    config: "check, show and change the configuration",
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
    hold: "pause automatic switches of a group",
    resume: "allow them again",
    takeover: "carry on when most witnesses are lost",
  },
};

export function everydayHelp({ commands }: Command): string {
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
