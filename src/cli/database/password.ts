/** The password of the agents' account. It is made at the serving site, and the operator carries it to the others. */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { resolveSecret } from "../../io/secrets/secret.js";
import type { AccountPassword } from "../../kinds/databases/setup/product.js";
import { notReady } from "../join/codes.js";
import { pathExists } from "../path-exists.js";
import type { Machine } from "../setup/machine.js";
import type { Prompter } from "../setup/prompt.js";

interface Talk {
  readonly machine: Machine;
  readonly prompter: Prompter;
  /** A file with the password, from the command line. */
  readonly secretFile: string | undefined;
}

/** Throws `CliError` or `SecretError`. */
export class Password implements AccountPassword {
  readonly file: string;
  readonly #serving: string;
  readonly #talk: Talk;

  constructor(file: string, serving: string, talk: Talk) {
    this.file = file;
    this.#serving = serving;
    this.#talk = talk;
  }

  async make(existing?: string): Promise<string> {
    // MySQL replicates with at most 32 bytes, and its policy may want each class of characters.
    return this.#store(existing ?? (await this.#known()) ?? `${randomBytes(14).toString("hex")}_Pm1`);
  }

  async fetch(isAccepted: (password: string) => Promise<boolean>): Promise<string> {
    const password = await this.#store((await this.#known()) ?? (await this.#ask()));
    if (await isAccepted(password)) return password;
    await rm(this.file);
    throw notReady(
      `the database at site ${this.#serving} refuses that password: it is in ${this.file} there`,
    );
  }

  async #known(): Promise<string | undefined> {
    const path = this.#talk.secretFile ?? ((await pathExists(this.file)) ? this.file : undefined);
    return path && (await resolveSecret({ kind: "file", path }, {}, "password")).bytes.toString();
  }

  async #ask(): Promise<string> {
    const missing = notReady(
      `this host needs the database's password: once site ${this.#serving} has joined, copy ${this.file} from there, and name the copy with --secret-file`,
    );
    if (!process.stdin.isTTY) throw missing;
    const text = `Password of the agents' account? \`sudo cat ${this.file}\` at site ${this.#serving} shows it.`;
    const echo = (word: string): unknown => spawnSync("stty", [word], { stdio: "inherit" });
    echo("-echo");
    try {
      const typed = await this.#talk.prompter.ask({ flag: "--secret-file <file>", text, parse: String });
      if (typed === "") throw missing;
      return typed;
    } finally {
      echo("echo");
      process.stderr.write("\n");
    }
  }

  async #store(password: string): Promise<string> {
    await this.#talk.machine.install(this.file, `${password}\n`, "root");
    return password;
  }
}
