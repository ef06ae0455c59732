/**
 * Prepares this host's database for its agent, and finds the `database` block of the agent's file.
 *
 * It writes only passwords, certificate files that nothing uses yet, and PostgreSQL's profile. What the server lacks
 * is printed as a script, which runs only if a person at a terminal agrees.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { siteId } from "../../core/base/ids.js";
import { SecretError } from "../../io/secrets/secret.js";
import { DatabaseError } from "../../kinds/databases/error.js";
import { addressOf } from "../../kinds/databases/hosts.js";
import type { Issuer } from "../../kinds/databases/setup/certificate.js";
import { type Needs, SetupError } from "../../kinds/databases/setup/product.js";
import { type Cli, printable } from "../../text/terminal.js";
import { notReady } from "../join/codes.js";
import type { Machine } from "../setup/machine.js";
import { type Prompter, refuse } from "../setup/prompt.js";
import { findDatabase, listenerAt } from "./find.js";
import { Password } from "./password.js";

export interface WantedDatabase {
  readonly group: string;
  readonly site: string;
  /** By site: `host:port`. */
  readonly hosts: Readonly<Record<string, string>>;
  /** The site that has the data. */
  readonly serving: string;
  /** The virtual address, with or without a prefix. */
  readonly address: string | null;
  /** The addresses in this site's DNS records. Absent: the inviting release does not say. */
  readonly records?: readonly string[];
  readonly loss: string;
}

interface Talk {
  readonly machine: Machine;
  readonly prompter: Prompter;
  readonly cli: Cli;
  readonly secretFile: string | undefined;
  /** Null: the operator has said that the link between the sites is private. */
  readonly issuer: Issuer | null;
}

/** Resolves with the `database` block once the server lacks nothing. Can be repeated. Throws `CliError`. */
export async function takeDatabase(wanted: WantedDatabase, talk: Talk): Promise<object> {
  try {
    return await prepare(wanted, talk);
  } catch (error) {
    if (error instanceof SetupError) throw notReady(...error.lines);
    const isOfHost =
      error instanceof DatabaseError || error instanceof SecretError || "syscall" in Object(error);
    throw isOfHost ? notReady(printable((error as Error).message)) : error;
  }
}

async function prepare(wanted: WantedDatabase, talk: Talk): Promise<object> {
  const { group, hosts, address, records = [], loss } = wanted;
  const [site, serving] = [siteId(wanted.site), siteId(wanted.serving)];
  const { etc } = talk.machine.paths;
  const password = new Password(join(etc, `${group}.secret`), serving, talk);
  const addresses = address === null ? [] : [address];
  const place = { group, site, addresses, stateDir: join(etc, "none"), hasLease: "false" };
  const at = addressOf({ hosts }, site);
  // It is looked for only once: a server that the lines have stopped and emptied is harder to recognise.
  const { product, instance } = await findDatabase(at);
  const { kind, name, data, unit, bin } = instance;
  talk.cli.note(printable(`Found ${name} in ${data}${unit === null ? "" : `, with the unit ${unit}`}.`));
  let done: readonly string[] = [];
  for (;;) {
    const pid = (await listenerAt(at))?.pid ?? null;
    if (pid === null && site === serving) throw notReady(`${name} is not running: start it`);
    const needs = await product.needs({
      instance: { ...instance, pid },
      place,
      hosts,
      serving,
      records,
      password,
      issuer: talk.issuer,
      isSynchronous: loss === "none",
    });
    if (needs.lines.length === 0) {
      await offerLogins(needs, wanted, talk);
      for (const note of needs.notes ?? []) talk.cli.note(printable(note));
      const keys = Object.entries({ data, unit, bin, hosts, ...needs.keys });
      return { [kind]: Object.fromEntries(keys.filter(([, value]) => value !== null)) };
    }
    if (needs.lines.every((line) => done.includes(line)))
      throw notReady(`${name} still lacks this, so another file or its unit overrides it:`, ...needs.lines);
    if (!(await offer(`These lines add what ${name} lacks:`, needs, talk)))
      throw notReady(`${name} is unchanged: run the lines above when it suits you`);
    done = [...done, ...needs.lines];
  }
}

/** The operator may decline, because a difference may be intended. */
async function offerLogins({ logins = [] }: Needs, wanted: WantedDatabase, talk: Talk): Promise<void> {
  if (logins.length === 0) return;
  const title = `Some clients can log in only at site ${wanted.serving}. These lines admit them here too:`;
  if (await offer(title, { lines: logins }, talk)) return;
  talk.cli.note(
    `warning: ${wanted.group} will not be ready until you run those lines, or list the logins under \`intended\` in this agent's file`,
  );
}

/** Shows the lines, and runs them if the operator agrees; false if not. Throws `CliError` if one of them fails. */
async function offer(
  title: string,
  { lines, harm }: Pick<Needs, "lines" | "harm">,
  { prompter, cli }: Talk,
): Promise<boolean> {
  const shell = `${cli.env["SUDO_USER"] === undefined ? "" : "sudo "}sh -e`;
  cli.note(`${title}\n\n${[`${shell} <<'EOF'`, ...lines, "EOF"].join("\n")}\n`);
  cli.note(harm ?? "They restart nothing, and change no data.");
  const parse = (text: string): boolean =>
    /^(y|yes|n|no)$/i.test(text) ? /^y/i.test(text) : refuse("Answer yes or no.");
  // Only a terminal can agree: input from a pipe was not written to answer this question.
  const agrees =
    process.stdin.isTTY && (await prompter.ask({ flag: "an answer", text: "Run them now?", parse }, "no"));
  if (!agrees) return false;
  const { status } = spawnSync("sh", ["-e"], { input: `${lines.join("\n")}\n`, stdio: ["pipe", 2, 2] });
  if (status !== 0) throw notReady("one of the lines failed, and those after it were not run");
  return true;
}
