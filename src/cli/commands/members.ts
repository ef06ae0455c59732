/**
 * `pointsman members`: lists the cluster's witnesses, and adds, promotes, removes or replaces one.
 *
 * A change returns once it is committed. A new member then needs time to receive the log; `--wait` follows its progress
 * (follow/member.ts).
 */
import { Argument, type Command, Option } from "commander";
import { siteId, witnessId } from "../../core/base/ids.js";
import type { WriteRequest } from "../../core/model/admin.js";
import { samePeers } from "../../core/model/members.js";
import { formatHostPort, splitHostPort } from "../../io/net/host-port.js";
import type { AcceptedResponse } from "../../protocol/admin/wire.js";
import { renderMembers } from "../../text/members.js";
import type { Cli } from "../../text/terminal.js";
import { CliError } from "../exit-codes.js";
import { waitForMember } from "../follow/member.js";
import { previewRemoval, removeMember } from "../follow/remove-member.js";
import { printAccepted } from "../render/accepted.js";
import { askMembers } from "../request/members.js";
import {
  type ChangeOptions,
  type ClientOptions,
  parseAddresses,
  parseDuration,
  parseName,
  type WaitOptions,
  withChangeOptions,
  withClientOptions,
} from "../request/options.js";
import { askWrite } from "../request/write.js";

/** The addresses of a new member, as far as they were given. */
interface AddressOptions {
  readonly site?: string;
  readonly peers?: readonly string[];
  readonly admin?: string;
  readonly dns?: string;
}

/** Default port of the admin API, as in the examples. */
const ADMIN_PORT = 7401;

export function registerMembers(program: Command, cli: Cli, user: string): void {
  const members = program
    .command("members")
    .description("show the witnesses of the cluster; add, promote, remove or replace one");
  registerList(members, cli);
  registerAdd(members, cli, user);
  registerPromote(members, cli, user);
  registerRemove(members, cli, user);
  registerReplace(members, cli, user);
}

function registerList(members: Command, cli: Cli): void {
  const command = members
    .command("list", { isDefault: true })
    .description("show each witness, whether it votes, and how much of the log it has (the default)");
  withClientOptions(command).action(async (options: ClientOptions) => {
    const report = await askMembers(options, cli.note);
    if (options.json) cli.json(report);
    else cli.out(renderMembers(report, cli.paint));
  });
}

function registerAdd(members: Command, cli: Cli, user: string): void {
  const command = members
    .command("add")
    .description("add a witness; it receives the log as a learner, and votes once you `promote` it")
    .addArgument(witnessArgument("name of the new witness"));
  withChangeOptions(withWait(withAddresses(command, true)), user).action(
    async (
      witness: string,
      options: WaitOptions & AddressOptions & { by: string; peers: readonly string[] },
    ) => {
      const { site, peers, admin, dns, by } = options;
      const request: WriteRequest = {
        kind: "member_add",
        witness: witnessId(witness),
        site: site === undefined ? null : siteId(site),
        peers,
        admin: admin ?? defaultAdminAddress(peers),
        dns: dns ?? null,
        by,
      };
      const accepted = await askWrite(request, options, cli);
      if (options.wait) return waitForMember("add", witness, accepted, options, cli);
      printAccepted(accepted, options, cli);
      cli.note(startHint(witness));
      cli.note(
        `When \`pointsman members\` shows that it has caught up, let it vote: pointsman members promote ${witness}`,
      );
    },
  );
}

function registerPromote(members: Command, cli: Cli, user: string): void {
  const command = members
    .command("promote")
    .description("let a learner vote; it must have caught up with the log")
    .addArgument(witnessArgument("name of the learner"));
  withChangeOptions(withWait(command), user).action(
    async (witness: string, options: WaitOptions & { by: string }) => {
      const request: WriteRequest = {
        kind: "member_promote",
        witness: witnessId(witness),
        by: options.by,
      };
      const accepted = await askWrite(request, options, cli);
      if (options.wait) return waitForMember("promote", witness, accepted, options, cli);
      printAccepted(accepted, options, cli);
    },
  );
}

function registerRemove(members: Command, cli: Cli, user: string): void {
  const command = members
    .command("remove")
    .description("remove a witness; if it is being replaced, this cancels the replacement")
    .addArgument(witnessArgument("name of the witness"))
    .option(
      "--force",
      "remove it even if the remaining running witnesses are not a majority, or its replacement was just cancelled",
      false,
    )
    .option("--dry-run", "show what its absence would cost each group; change nothing", false);
  withChangeOptions(command, user).action(
    async (witness: string, options: ChangeOptions & { force: boolean; dryRun: boolean }) => {
      if (options.dryRun) return previewRemoval(witness, options, cli);
      await removeMember(witness, options, cli);
      cli.note("Stop its process if it still runs.");
    },
  );
}

function registerReplace(members: Command, cli: Cli, user: string): void {
  const command = members
    .command("replace")
    .description("replace a lost witness with a new machine or disk, which votes as soon as it has caught up")
    .addArgument(witnessArgument("name of the lost witness"))
    .option(
      "--successor <witness>",
      "name of the new witness, if it differs; the old one may then still be running",
      parseName,
    )
    .option(
      "--force",
      "replace it even if it seems to be running, or too few running witnesses are left",
      false,
    );
  withChangeOptions(withWait(withAddresses(command, false)), user).action(
    async (
      witness: string,
      options: WaitOptions & AddressOptions & { by: string; force: boolean; successor?: string },
    ) => {
      const { successor, site, peers, admin, dns, force, by } = options;
      const name = successor ?? witness;
      const request = {
        kind: "member_replace",
        witness: witnessId(witness),
        successor: successor === undefined ? null : witnessId(successor),
        site: site === undefined ? null : siteId(site),
        peers: peers ?? [],
        admin: admin ?? null,
        dns: dns ?? null,
        force,
        by,
      } as const;
      const accepted = await askWrite(request, options, cli).catch(async (error: unknown) => {
        const running = options.wait ? await runningReplacement(request, error, options, cli) : null;
        if (running === null) throw error;
        return running;
      });
      if (!options.json) cli.note(stolenHint(witness));
      if (options.wait) return waitForMember("replace", name, accepted, options, cli);
      printAccepted(accepted, options, cli);
      cli.note(startHint(name));
      cli.note("It votes as soon as it has caught up. To see its progress: pointsman members");
    },
  );
}

/**
 * Lets a user who was disconnected while waiting repeat the command. Returns the replacement in progress if `error`
 * reports one and it is the requested one; null if another change is running.
 */
async function runningReplacement(
  { witness, successor, peers }: Extract<WriteRequest, { kind: "member_replace" }>,
  error: unknown,
  options: WaitOptions,
  cli: Cli,
): Promise<AcceptedResponse | null> {
  if (!(error instanceof CliError) || error.code !== "change_running") return null;
  const report = await askMembers(options, cli.note);
  const members = report.members.map(({ member }) => member);
  const former = members.find((member) => member.witness === witness);
  const found = members.find(({ replaces }) => replaces !== null && replaces === former?.node);
  if (found === undefined || found.witness !== (successor ?? witness)) return null;
  if (peers.length > 0 && !samePeers(found.peers, peers)) return null;
  const message = `${found.witness} (node ${found.node}) is taking the place of node ${found.replaces} already`;
  return { index: report.appliedIndex, epoch: null, message };
}

function witnessArgument(description: string): Argument {
  return new Argument("<witness>", description).argParser(parseName);
}

/** Adds the address options of a new member; `add` requires the peer addresses. */
function withAddresses(command: Command, required: boolean): Command {
  return command
    .addOption(
      new Option(
        "--peers <host:port>",
        "where the other witnesses reach it; separate several (one per carrier) with commas",
      )
        .argParser(parseAddresses)
        .makeOptionMandatory(required),
    )
    .option("--site <site>", "the site where the witness is located", parseName)
    .addOption(
      new Option("--admin <host:port>", "its admin address (default: port 7401 at the first of --peers)"),
    )
    .addOption(new Option("--dns <host:port>", "its name server, if it has one"));
}

function withWait(command: Command): Command {
  return command
    .option("--wait", "show progress until it has caught up (add) or votes (promote, replace)", false)
    .addOption(
      new Option(
        "--wait-timeout <duration>",
        "with --wait: stop waiting after this time; the change continues",
      )
        .argParser(parseDuration)
        .default(1_800_000, "30m"),
    );
}

function defaultAdminAddress(peers: readonly string[]): string {
  const [first = ""] = peers;
  const peer = splitHostPort(first);
  // The cluster refuses a malformed peer address and names it.
  return typeof peer === "string" ? first : formatHostPort({ ...peer, port: ADMIN_PORT });
}

/** Nothing is revoked automatically, because the new machine may use the same files. */
function stolenHint(witness: string): string {
  return `If the old machine may have been stolen with its TLS key: pointsman access revoke witness/${witness} --force, then replace the CA (docs/operate/certificates.md)`;
}

function startHint(witness: string): string {
  return `Now start it on its machine: pointsman run --config FILE --witness ${witness} --data EMPTY_DIRECTORY`;
}
