/** `pointsman tls`: creates and renews certificates, replaces their CA, and checks how the witnesses use them. */
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { ID_PATTERN } from "../../core/base/ids.js";
import { IDENTITY_KINDS, type IdentityKind } from "../../core/model/access.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { TLS_DIRECTORY } from "../../io/tls/credentials.js";
import { isMachine } from "../../io/tls/verify.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CA_STAGES, type CaStage, renderIssued, renderTlsCheck } from "../../text/tls.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { loadConfigOrThrow } from "../load-config.js";
import { type ClientOptions, daysOption, parseName, withClientOptions } from "../request/options.js";
import { copyLines, keepSafe } from "../setup/copy-lines.js";
import { adminOption, parseHost, TLS_FOLDER } from "../setup/options.js";
import { dirOption, withFolderLogin } from "../setup/tls-dir.js";
import type { Issued, Subject } from "../setup/tls-folder.js";

interface FolderOptions {
  readonly dir: string;
  readonly json: boolean;
}

interface IssueOptions extends FolderOptions {
  readonly days?: number;
  readonly host?: readonly string[];
}

/** Its library takes a fifth of a second to load. */
const folder = () => import("../setup/tls-folder.js");
const replacing = () => import("../setup/tls-replace.js");
const checking = () => import("../check/tls.js");

export function registerTls(program: Command, cli: Cli, user: string): void {
  const tls = program.command("tls").description("create, renew and check certificates");
  const print = (issued: readonly Issued[], { json }: FolderOptions, directory = TLS_DIRECTORY): void =>
    json ? cli.json({ issued }) : cli.out(copyLines(issued, directory).join("\n"));

  tls
    .command("init")
    .option("--dir <folder>", "the folder with the certificate authority", TLS_FOLDER)
    .option("--json", "print machine-readable JSON", false)
    .description(
      "create a certificate authority, and certificates for all witnesses and agents and one admin",
    )
    .argument("<file>", "the configuration file")
    .addOption(adminOption(user))
    .action(async (file: string, options: FolderOptions & { admin: string }, command: Command) => {
      const config = await loadConfigOrThrow(file);
      if (command.getOptionValueSource("dir") === "default")
        (await import("../setup/ca-place.js")).refuseCheckedHost(config);
      print(
        await (await folder()).createFolder(options.dir, config, options.admin),
        options,
        config.tls?.directory,
      );
      cli.note(
        "If the cluster already runs without TLS, begin with `tls: { mode: prefer }`, as docs/operate/tls.md says.",
      );
      cli.note(keepSafe(options.dir));
    });

  withIssue(tls.command("issue"))
    .description("issue a certificate for a new person, witness or agent")
    .addArgument(new Argument("<kind>", "witness, agent, or a person's role").choices(IDENTITY_KINDS))
    .argument("<name>", "name of the person, or of the witness or agent in the configuration", parseName)
    .action(async (kind: IdentityKind, name: string, options: IssueOptions) => {
      if (isMachine(kind) && !ID_PATTERN.test(name))
        throw usageError(
          `no ${kind} can be named ${name}: give its name in the configuration, in lower case`,
        );
      const hosts = hostsFor([{ kind }], options);
      print(await (await folder()).issue(options.dir, { kind, name, hosts }, options.days), options);
    });

  withIssue(tls.command("renew"))
    .description("issue new keys and certificates; running processes use them without a restart")
    .argument(
      "[names...]",
      "KIND/NAME, such as operator/anna; default: all witnesses and agents",
      collectSubject,
    )
    .action(async (named: readonly Omit<Subject, "hosts">[], options: IssueOptions) => {
      const hosts = hostsFor(named, options);
      print(
        await (await folder()).renew(
          options.dir,
          named.map((one) => ({ ...one, hosts })),
          options.days,
        ),
        options,
      );
    });

  registerReplace(tls, cli);
  registerCheck(tls, cli);
}

function registerReplace(tls: Command, cli: Cli): void {
  const command = tls
    .command("replace-ca")
    .description(
      "replace the certificate authority without an outage, in three stages that are safe to repeat",
    )
    .addArgument(
      new Argument(
        "<stage>",
        "trust both CAs, issue new certificates, or finish with the new CA alone",
      ).choices(CA_STAGES),
    )
    .addOption(dirOption())
    .option(
      "--force",
      "do not ask the witnesses whether the previous stage has reached every machine",
      false,
    );
  withClientOptions(command).action(
    async (stage: CaStage, options: ClientOptions & { dir: string; force: boolean }) => {
      const result = await (await replacing()).replaceAuthority(options.dir, stage, async (left) => {
        if (options.force) return;
        cli.note(
          `Asking the witnesses whether the stage \`${left.stage}\` is complete (--force skips this).`,
        );
        const { replacement } = await (await checking()).checkTls(
          withFolderLogin(options, options.dir),
          cli.note,
          left,
        );
        const { waiting = [], people = [] } = printable(replacement) ?? {};
        if (waiting.length > 0)
          throw new CliError(
            EXIT.refused,
            "stage_incomplete",
            `the stage \`${stage}\` could cut machines off, so nothing was written. ${waiting.join(". ")}`,
          );
        if (people.length > 0) cli.note(`Not yet seen with a new identity file: ${people.join(", ")}.`);
      });
      if (options.json) return cli.json(result);
      cli.out(copyLines(result.issued, TLS_DIRECTORY).join("\n"));
      const dir = shellWord(options.dir);
      const next = CA_STAGES[CA_STAGES.indexOf(stage) + 1];
      cli.note(`The new CA is ${result.authority}. The earlier files are kept in ${result.backup}.`);
      cli.note("Copy the files with the commands above, in any order; nothing needs a restart.");
      if (stage !== "issue")
        cli.note(
          `Give ${dir}/ca.crt to everything that uses a token: heartbeat jobs, Prometheus, pipelines and browsers.`,
        );
      if (stage === "trust")
        cli.note(
          "Without it they cannot connect after the next stage, and missing heartbeats can cause a failover.",
        );
      cli.note(`Then run \`pointsman tls check --dir ${dir}\` until it says that this stage is complete.`);
      if (next !== undefined) cli.note(`Next: pointsman tls replace-ca ${next} --dir ${dir}`);
    },
  );
}

function registerCheck(tls: Command, cli: Cli): void {
  const check = tls
    .command("check")
    .description(
      "ask every witness about certificates, trusted CAs, and clients that still connect without credentials",
    )
    .option(
      "--dir <folder>",
      "also list the certificates in this folder, and check its stage of `replace-ca`",
    );
  withClientOptions(check).action(async ({ dir, ...options }: ClientOptions & { dir?: string }) => {
    const issued = dir === undefined ? undefined : await (await folder()).issuedIn(dir);
    const intended = dir === undefined ? null : await (await replacing()).changeIn(dir);
    // First, because the computer with the folder may not reach any witness.
    if (issued !== undefined && !options.json) cli.out(renderIssued(issued, Date.now()));
    const result = await (await checking()).checkTls(withFolderLogin(options, dir), cli.note, intended);
    if (options.json) cli.json({ ...result, issued });
    else cli.out(renderTlsCheck(result, cli.paint));
    if (!result.ok) cli.finish(EXIT.refused);
  });
}

function withIssue(command: Command): Command {
  return command
    .addOption(dirOption())
    .option("--json", "print machine-readable JSON", false)
    .addOption(daysOption("validity period (default: two years for a machine, one for a person)"))
    .addOption(
      new Option(
        "--host <host>",
        "host name or address at which curl, grpcurl and Prometheus reach the witness; repeatable",
      ).argParser((text, before: readonly string[] = []) => [...before, parseHost(text)]),
    );
}

function hostsFor(
  subjects: readonly Pick<Subject, "kind">[],
  { host = [] }: IssueOptions,
): readonly string[] {
  if (host.length === 0 || (subjects.length === 1 && subjects[0]?.kind === "witness")) return host;
  throw usageError("--host is for the certificate of one witness: name that one, or leave --host out");
}

function collectSubject(
  text: string,
  before: readonly Omit<Subject, "hosts">[] = [],
): readonly Omit<Subject, "hosts">[] {
  const kind = IDENTITY_KINDS.find((one) => text.startsWith(`${one}/`));
  if (kind === undefined)
    throw new InvalidArgumentError(`Give KIND/NAME, where KIND is one of ${IDENTITY_KINDS.join(", ")}.`);
  return [...before, { kind, name: parseName(text.slice(kind.length + 1)) }];
}
