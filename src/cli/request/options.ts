/**
 * The options and arguments that several commands share: which addresses to ask, for how long, and how to print.
 */

import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import {
  DEFAULT_ADDRESS,
  LOCAL_SOCKET,
  localAddresses,
  PATIENCE_MS,
  PATIENCE_MS_MAX,
  splitAddresses,
  TIMEOUT_MS,
} from "../../client/settings.js";
import { readDuration } from "../../core/base/duration.js";
import { splitHostPort } from "../../io/net/host-port.js";
import { NAME_MAX, NAME_PATTERN, type Place, TEXT_MAX } from "../../protocol/admin/requests.js";

/** File paths; absent or empty if not given. */
export interface LoginOptions {
  readonly identity?: string;
  readonly tokenFile?: string;
  readonly caFile?: string;
}

/** Which witnesses to ask, with which credentials, and for how long. */
export interface AskOptions extends LoginOptions {
  /** `host:port` or `unix:PATH` of witnesses, tried in order. At least one. */
  readonly address: readonly string[];
  /** For the whole command; writes, `watch` and `--wait` apply it to each connection. Unit: ms. */
  readonly timeout: number;
}

export interface ClientOptions extends AskOptions {
  readonly json: boolean;
}

/** The value that means "none given"; compared by identity. */
const DEFAULT_ADDRESSES: readonly string[] = [DEFAULT_ADDRESS];

/** Whether the user gave no address. */
export function isDefault(address: readonly string[]): boolean {
  return address === DEFAULT_ADDRESSES;
}

/** Adds --address, the login, --timeout and --json. Call it last: the help shows a command's own options first. */
export function withClientOptions(command: Command): Command {
  command.hook("preAction", () => {
    const { address, identity, tokenFile } = command.opts<ClientOptions>();
    // The command line takes precedence over the environment.
    if (
      command.getOptionValueSource("identity") === "cli" &&
      command.getOptionValueSource("tokenFile") === "env"
    )
      command.setOptionValue("tokenFile", undefined);
    if (isDefault(address) && !identity && !tokenFile && localAddresses().length > 1)
      command.setOptionValue("address", localAddresses());
  });
  return command
    .optionsGroup("Common options:")
    .addOption(
      new Option(
        "-a, --address <host:port>",
        "admin address of a witness, or the path of its admin.sock; repeat to try several in order",
      )
        .argParser(collectAddresses)
        .env("POINTSMAN_ADDRESS")
        .default(DEFAULT_ADDRESSES, `${LOCAL_SOCKET}, then ${DEFAULT_ADDRESS}`),
    )
    .addOption(
      new Option(
        "--identity <file>",
        "your key and certificate, or `none`; default: ~/.config/pointsman/identity.pem if it exists",
      ).env("POINTSMAN_IDENTITY"),
    )
    .addOption(
      new Option("--token-file <file>", "log in with the token in this file instead").env(
        "POINTSMAN_TOKEN_FILE",
      ),
    )
    .addOption(
      new Option("--ca-file <file>", "with --token-file: the cluster's ca.crt").env("POINTSMAN_CA_FILE"),
    )
    .addOption(
      new Option("--timeout <duration>", "give up after this time, such as 500ms or 10s")
        .argParser(parseDuration)
        .default(TIMEOUT_MS, "10s"),
    )
    .option("--json", "print machine-readable JSON", false);
}

/** Adds --by: the history names whoever asked for a change. */
export function withBy(command: Command, defaultBy: string): Command {
  return command.addOption(
    new Option("--by <who>", "who requests the change; recorded in the history")
      .argParser(parseText)
      .default(defaultBy),
  );
}

/** The argument of all commands that act on one group. */
export function groupArgument(): Argument {
  return new Argument("<group>", "name of the group").argParser(parseName);
}

/** The reason for a change. */
export function reasonOption(description = "reason for the change; recorded in the history"): Option {
  return new Option("--reason <why>", description).argParser(parseText);
}

/** Options of the commands that change something. */
export interface WriteOptions extends ClientOptions {
  /** How long a write is retried automatically; 0 means a single attempt. Unit: ms. */
  readonly patience: number;
}

/** Adds --patience to the options that all commands have. */
export function withWriteOptions(command: Command): Command {
  // An explicit --timeout applies to the whole command.
  command.hook("preAction", () => {
    const { timeout, patience } = command.opts<WriteOptions>();
    if (command.getOptionValueSource("timeout") !== "cli") return;
    if (command.getOptionValueSource("patience") !== "default") return;
    command.setOptionValue("patience", Math.min(timeout, patience));
  });
  return withClientOptions(command).addOption(
    new Option(
      "--patience <duration>",
      "while no leader answers, keep trying for this long (the change is made only once); 0: try once",
    )
      .argParser(parsePatience)
      .default(PATIENCE_MS, "15s"),
  );
}

/** Options of the commands that can wait for their result. */
export interface WaitOptions extends WriteOptions {
  readonly wait: boolean;
  readonly waitTimeout: number;
}

/** Options of a write whose author is recorded in the history. */
export interface ChangeOptions extends WriteOptions {
  readonly by: string;
}

/** Adds --by, which defaults to `user`, and the options of a write. */
export function withChangeOptions(command: Command, user: string): Command {
  return withWriteOptions(withBy(command, user));
}

function parsePatience(text: string): number {
  const ms = /^0(?:ms|s|m|h)?$/.test(text) ? 0 : parseDuration(text);
  if (ms > PATIENCE_MS_MAX) throw new InvalidArgumentError("Give at most 30m, or 0 to try once.");
  return ms;
}

/** A duration with its unit, in ms. */
export function parseDuration(text: string): number {
  const ms = Math.round(readDuration(text) ?? Number.NaN);
  if (!Number.isSafeInteger(ms) || ms < 1 || ms > 24 * 3_600_000) {
    throw new InvalidArgumentError("Give a number with its unit from 1ms to 24h, such as 500ms, 10s or 2m.");
  }
  return ms;
}

/** A name of a group, site or witness. */
export function parseName(text: string): string {
  if (text.length > NAME_MAX || !NAME_PATTERN.test(text)) {
    throw new InvalidArgumentError(
      `Give a name of 1 to ${NAME_MAX} letters, digits, dots, dashes and underscores.`,
    );
  }
  return text;
}

/** A configuration version number. */
export function parseVersion(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Give a version number; `pointsman config history` lists them.");
}

/** --days: the validity period of a certificate or token. */
export function daysOption(description: string): Option {
  return new Option("--days <number>", description).argParser((text) => {
    if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 3650) return Number(text);
    throw new InvalidArgumentError("Give a whole number from 1 to 3650.");
  });
}

/** A line of text. */
export function parseText(text: string): string {
  if (text.trim() === "" || text.length > TEXT_MAX) {
    throw new InvalidArgumentError(`Give 1 to ${TEXT_MAX} characters.`);
  }
  return text;
}

/** A position in the history, as printed: "4711" (after all records of that index) or "4711.2" (after that record). */
export function parsePlace(text: string): Place {
  const match = /^#?(\d{1,16})(?:\.(\d{1,9}))?$/.exec(text);
  const index = Number(match?.[1] ?? Number.NaN);
  if (!Number.isSafeInteger(index)) {
    throw new InvalidArgumentError("Give a log index such as 4711, or a record position such as 4711.2.");
  }
  return { index, seq: match?.[2] === undefined ? null : Number(match[2]) };
}

function collectAddresses(value: string, previous: readonly string[]): string[] {
  const added = splitAddresses(value);
  const hosts = added.filter((address) => !/^unix:.*\.sock$/.test(address));
  if (hosts.length > 0 || added.length === 0) parseAddresses(hosts.join(","));
  return previous === DEFAULT_ADDRESSES ? added : [...previous, ...added];
}

/** One or more `host:port`, separated by commas or spaces. */
export function parseAddresses(value: string): string[] {
  const added = value.split(/[\s,]+/).filter((part) => part !== "");
  for (const address of added) {
    if (typeof splitHostPort(address) === "string") {
      throw new InvalidArgumentError(
        `${JSON.stringify(address)} is not host:port. Write 10.1.0.5:7401, or [2001:db8::5]:7401 for IPv6.`,
      );
    }
  }
  if (added.length === 0) throw new InvalidArgumentError("Give host:port, such as 10.1.0.5:7401.");
  return added;
}
