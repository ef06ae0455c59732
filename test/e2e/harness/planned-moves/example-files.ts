/** The files of examples/planned-moves, with the lab's addresses in place of theirs. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { THIS } from "../../../upgrade/packages.js";
import type { Host } from "../tickets/host.js";
import { GROUP } from "../tickets/scene.js";

export type Replacements = Readonly<Record<string, string>>;

export function exampleText(name: string, replacements: Replacements): string {
  const text = readFileSync(join(THIS, "examples/planned-moves", name), "utf8");
  return Object.entries(replacements).reduce((result, [from, to]) => result.replaceAll(from, to), text);
}

/** Adds the keys of `part` to `whole`, at every depth. */
export function addTo(whole: object, part: object): void {
  const isMapping = (value: unknown): value is object => value?.constructor === Object;
  for (const [key, value] of Object.entries(part)) {
    const present: unknown = Reflect.get(whole, key);
    if (isMapping(present) && isMapping(value)) addTo(present, value);
    else Reflect.set(whole, key, value);
  }
}

/** Replaces the groups of the host's agent by those of an example, with `further` keys. */
export function setAgentGroup(host: Host, example: string, further: object = {}): void {
  const file = host.outside("/etc/pointsman/agent.yaml");
  const document = { ...parse(readFileSync(file, "utf8")), ...parse(example) };
  addTo(document.groups[GROUP], further);
  writeFileSync(file, stringify(document));
}
