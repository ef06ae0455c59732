/** `pointsman invite`: prints the line that makes another machine a witness or an agent, and waits until it is used. */
import { isIP } from "node:net";
import { type Command, InvalidArgumentError, Option } from "commander";
import { type Port, readRange } from "../../config/ports.js";
import { ID_PATTERN } from "../../core/base/ids.js";
import type { Cli } from "../../text/terminal.js";
import type { InviteOptions } from "../join/cluster.js";
import type { AgentOptions } from "../join/invite-agent.js";
import { isDefault, parseDuration, parseName, withChangeOptions } from "../request/options.js";
import { dirOption } from "../setup/tls-dir.js";

export function registerInvite(program: Command, cli: Cli, user: string): void {
  const verb = program
    .command("invite")
    .description("print the line that makes another machine a witness or an agent");

  const witness = verb
    .command("witness")
    .description("add a witness, or replace a lost one")
    .addOption(idOption("--site <site>", "where it is (default: outside all sites, as a tie-breaker)"))
    .addOption(idOption("--name <witness>", "its name (default: w-SITE, or w-c for a tie-breaker)"))
    .addOption(idOption("--replace <witness>", "the lost witness whose place it takes").conflicts("name"));
  withInvitation(witness, user).action(async (options: InviteOptions) => {
    const { planWitness } = await import("../join/invite-witness.js");
    await (await import("../join/invite.js")).invite(options, cli, (cluster) =>
      planWitness(cluster, options),
    );
  });

  const agent = verb
    .command("agent")
    .description("add an agent on a service's host, or replace its host")
    .argument("[group]", "the group that it fences, if there are several", parseName)
    .addOption(idOption("--site <site>", "where the host is"))
    .addOption(idOption("--name <agent>", "its name (default: the site's)"))
    .addOption(
      idOption("--replace <agent>", "the agent whose old host is powered off for good").conflicts("name"),
    )
    .option("--units <units>", "the units that may run only at the primary, if the group has any", (text) =>
      text.split(","),
    )
    .option("--despite-trial", "add it even if the group's preflight check fails", false);
  withPorts(agent);
  withVirtualAddress(agent, cli, () => withInvitation(agent, user));
  agent.action(async (group: string | undefined, given: AgentOptions) => {
    const options = { ...given, ...(group !== undefined && { group }) };
    const { planAgent } = await import("../join/invite-agent.js");
    await (await import("../join/invite.js")).invite(options, cli, (cluster) => planAgent(cluster, options));
  });
}

export function withInvitation(command: Command, user: string): Command {
  command
    .addOption(
      new Option("--expires <duration>", "how long the line works")
        .argParser(parseDuration)
        .default(3_600_000, "1h"),
    )
    .addOption(dirOption());
  return withChangeOptions(command, user);
}

export function withPorts(command: Command): Command {
  return command
    .option(
      "--ports <ports>",
      "ports to fence besides those that `join` finds, such as 8443,5060/udp",
      parsePorts,
    )
    .option("--open <ports>", "ports that stay open at a standby on purpose, such as 9100", parsePorts);
}

/** Lets --address, which `addCommon` adds, also name a virtual address. Unlike a witness's, that has no port. */
function withVirtualAddress(command: Command, cli: Cli, addCommon: () => void): void {
  // Before the common hook. Commander ignores the variable once the flag is given.
  command.hook("preAction", () => {
    const [address, fromEnv] = [command.getOptionValue("address"), cli.env["POINTSMAN_ADDRESS"]];
    if (isDefault(address) && fromEnv) command.setOptionValue("address", parseWitnesses?.(fromEnv, address));
  });
  addCommon();
  const option = command.options.find(({ long }) => long === "--address") as Option;
  const parseWitnesses = option.parseArg;
  option.description = `the virtual address to hold, such as 10.50.0.10/24; with a port: ${option.description}`;
  option.argParser((text, before: unknown) => {
    const [, host = "", bits = "1"] = /^([^/]*)(?:\/(.*))?$/.exec(text) ?? [];
    if (isIP(host) === 0) return parseWitnesses?.(text, before);
    if (!/^[1-9]\d*$/.test(bits) || Number(bits) > (isIP(host) === 4 ? 32 : 128))
      throw new InvalidArgumentError("Give an address with its prefix, such as 10.50.0.10/24.");
    command.setOptionValue("virtualAddress", text);
    return before;
  });
}

function idOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser((text) => {
    if (ID_PATTERN.test(parseName(text))) return text;
    throw new InvalidArgumentError("Give a name of lower-case letters, digits and dashes.");
  });
}

function parsePorts(text: string, before: readonly Port[] = []): Port[] {
  const ports = text.split(",").map((word): Port => {
    const range = readRange(word.trim());
    if (range !== null && range.from === range.to) return { protocol: range.protocol, port: range.from };
    throw new InvalidArgumentError("Give ports from 1 to 65535, such as 80,443,443/udp.");
  });
  return [...before, ...ports];
}
