/**
 * What one witness allows a replicated configuration to do: what its local file lists, and exactly what its own
 * configuration file does already.
 */
import { normalize } from "node:path/posix";
import { AWS_CREDENTIALS } from "../../kinds/routes/route53/spec.js";
import type { Use } from "./uses.js";

/** The section `allow` of the local file. */
export interface AllowLists {
  /** Absolute paths of directories; subdirectories are included. */
  readonly programs: readonly string[];
  /** `place` and `to` as in `SecretUse`. */
  readonly secrets: readonly { readonly place: string; readonly to: readonly string[] }[];
}

export class Allowance {
  readonly #directories: readonly string[];
  /** Whole commands, as JSON: with other arguments a shell would run anything. */
  readonly #commands = new Set<string>();
  /** Destinations by place. */
  readonly #secrets = new Map<string, Set<string>>();
  readonly #file: string;

  /** `own`: the uses of this witness's configuration file. `file`: the path of the local file, for remedies. */
  constructor(lists: AllowLists | null, own: readonly Use[], file: string) {
    this.#file = file;
    this.#directories = (lists?.programs ?? []).map((directory) => normalize(`${directory}/`));
    for (const { place, to } of lists?.secrets ?? []) this.#addSecret(place, to);
    for (const use of own) {
      if (use.kind === "program") this.#commands.add(JSON.stringify(use.command));
      else this.#addSecret(use.place, use.destinations);
    }
  }

  /** Why it is not allowed, with the remedy and without a full stop; null: it is. */
  refusalOf(use: Use): string | null {
    return use.kind === "program"
      ? this.#ofCommand(use.command)
      : this.#ofSecret(use.place, use.destinations);
  }

  #addSecret(place: string, to: readonly string[]): void {
    this.#secrets.set(place, new Set([...(this.#secrets.get(place) ?? []), ...to.map(lowerCase)]));
  }

  #ofCommand(command: readonly string[]): string | null {
    if (this.#commands.has(JSON.stringify(command))) return null;
    const [program = ""] = command;
    // After a symbolic link, `..` does not lead where it appears to.
    if (!program.startsWith("/") || program.split("/").includes(".."))
      return `${program} is not allowed: write its full path, without ".."`;
    return this.#directories.some((directory) => normalize(program).startsWith(directory))
      ? null
      : `${program} is not allowed: list its directory under allow.programs in ${this.#file}`;
  }

  #ofSecret(place: string, destinations: readonly string[]): string | null {
    const allowed = this.#secrets.get(place);
    const others = destinations.filter((to) => allowed?.has(lowerCase(to)) !== true);
    if (allowed !== undefined && others.length === 0) return null;
    const what = others.length === 0 ? "may not be used" : `may not be sent to ${others.join(", ")}`;
    if (place === AWS_CREDENTIALS)
      return `${place} ${what}: list \`awsCredentials: true\` under allow.secrets in ${this.#file}`;
    return `the secret in ${place} ${what}: list it under allow.secrets in ${this.#file}`;
  }
}

function lowerCase(text: string): string {
  return text.toLowerCase();
}
