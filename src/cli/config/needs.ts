/** What each witness needs before it can use the secrets of a configuration that its trial has refused. Pure. */
import { parseConfig } from "../../config/config.js";
import { SERVICE_USER } from "../../config/service-user.js";
import { type SecretUse, usesIn } from "../../io/allow/uses.js";
import { shellWord } from "../../io/exec/shell-word.js";
import type { ConfigTrial } from "../../protocol/admin/wire-config.js";
import { printable } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { LOCAL_FILE } from "../setup/options.js";

/** Also its JSON form. */
export interface Need {
  readonly witness: string;
  /** For a root shell there; what no command can do is a comment. */
  readonly lines: readonly string[];
}

/** A witness does not look at a secret that it forbids, so each command covers both the file and its entry. */
export function needsOf(document: string, { items }: Pick<ConfigTrial, "items">): Need[] {
  const read = parseConfig(document, "", "start", 1);
  const uses = read.kind === "refused" ? [] : usesIn(read.config).filter((use) => use.kind === "secret");
  const secrets = new Map(uses.map((use) => [`${use.place} ${use.destinations}`, use]));
  const needs = new Map<string, readonly string[]>();
  for (const { witness, secrets: lacking = [], localFile: local = LOCAL_FILE } of printable(
    items.flatMap(({ results }) => results),
  )) {
    for (const use of secrets.values())
      if (lacking.includes(use.place))
        needs.set(witness, [...new Set(needs.get(witness)).add(lineFor(use, witness, local))]);
  }
  return [...needs].map(([witness, lines]) => ({ witness, lines }));
}

function lineFor({ place, destinations }: SecretUse, witness: string, local: string): string {
  if (place.startsWith("/")) {
    const words = [place, ...destinations.flatMap((to) => ["--to", to])];
    if (local !== LOCAL_FILE) words.push("--local", local);
    return `pointsman config allow ${words.map(shellWord).join(" ")}`;
  }
  const to = destinations.length === 0 ? "" : `, to: ${JSON.stringify(destinations)}`;
  const add = (entry: string): string => `# add to allow.secrets in ${local}: { ${entry}${to} }`;
  return place.startsWith("$")
    ? `${add(`secretEnv: ${place.slice(1)}`)}; set that variable in ${witness}.env, and restart the witness`
    : add("awsCredentials: true");
}

/** Witnesses that need the same share a paragraph. */
export function renderNeeds(needs: readonly Need[]): string {
  const isCommand = (line: string): boolean => !line.startsWith("#");
  const witnesses = new Map<string, string[]>();
  for (const { witness, lines } of needs) {
    // Chained, or a pasted second command would be read as the first one's secret.
    const commands = lines.filter(isCommand).toSorted().join(" &&\n  ");
    const comments = lines.filter((line) => !isCommand(line)).toSorted();
    const text = `  ${[...comments, commands].filter((part) => part !== "").join("\n  ")}`;
    witnesses.set(text, [...(witnesses.get(text) ?? []), witness]);
  }
  const text = [...witnesses].map(([lines, all]) => `On ${listed(all)}, as root:\n${lines}`).join("\n");
  return needs.some(({ lines }) => lines.some(isCommand))
    ? `${text}\nThat asks for the secret if its file is missing, saves it (owner ${SERVICE_USER}, mode 600),\nand lists it under allow.secrets in the local file. No restart is needed.`
    : text;
}
