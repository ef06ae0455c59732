/** `pointsman join`: makes this machine the witness or agent that an invitation names. */
import { isIPv6 } from "node:net";
import { type Command, Option } from "commander";
import { readHostPort } from "../../io/net/host-port.js";
import { type Cli, printable } from "../../text/terminal.js";
import { usageError } from "../exit-codes.js";
import { ADMIN_PORT } from "../join/addresses.js";
import type { JoinOptions } from "../join/joiner.js";
import { pastedToken, readToken } from "../join/token.js";
import { parseHost } from "../setup/options.js";

export function registerJoin(program: Command, cli: Cli): void {
  program
    .command("join")
    .description("make this machine a witness or an agent, with the line from `invite`")
    .argument("<witness>", "the address of the witness at which `invite` waits")
    .argument("<invitation...>", "begins with pm1_")
    .option(
      "--host <host>",
      "where the others reach this machine (default: found from the connection)",
      parseHost,
    )
    .addOption(
      new Option(
        "--secret-file <file>",
        "for a witness: a copy of a secret file that is missing here; several are matched by name",
      ).argParser((file, before: readonly string[] = []) => [...before, file]),
    )
    .option(
      "--interface <name>",
      "for an agent: the interface of the virtual address (default: the one in its network)",
    )
    .option(
      "--despite-checks",
      "join although a key or a hook fails here, or the site's checks go to another host",
      false,
    )
    .option(
      "--private-link",
      "for a database: the link between the sites is private, so do not set up TLS for replication",
    )
    .option("--out <folder>", "write to this folder instead of /etc/pointsman, and start nothing")
    .option("--json", "print machine-readable JSON", false)
    .action(async (witness: string, invitation: readonly string[], options: JoinOptions) => {
      const token = readToken(pastedToken(invitation));
      const to = readHostPort(isIPv6(witness) ? `[${witness}]` : witness, ADMIN_PORT);
      if (typeof to === "string")
        throw usageError(`the witness's address ${to}: copy the line that \`pointsman invite\` printed`);
      const joiner = await (await import("../join/joiner.js")).Joiner.open(to, token, options.out);
      const { name, stage } = joiner.first;
      const offer = stage === "joined" ? null : await joiner.ask("offer");
      const notes =
        offer === null
          ? [printable(`This machine has already joined as ${name}; nothing was changed.`)]
          : offer.kind === "witness"
            ? await (await import("../join/join-witness.js")).joinWitness(joiner, offer, options, cli)
            : await (await import("../join/join-agent.js")).joinAgent(joiner, offer, options, cli);
      if (options.json) cli.json({ name, joined: true, changed: offer !== null, notes });
      else cli.out(notes.join("\n"));
    });
}
