/** A provider whose address is a file, with a real program to move and read it. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { directoryOf, script } from "../../witness/steps/fixture.js";

const PROGRAM = `cd "\${0%/*}"
echo "$POINTSMAN_WITNESS $POINTSMAN_VALUE $POINTSMAN_IDEMPOTENCY_KEY" >> "$1.calls"
. "./$1"
case $1 in
  read) cat value ;;
  move) echo "$POINTSMAN_VALUE" > next; mv next value ;;
esac`;

const VERBS = ["move", "read", "rehearse"] as const;
type Verb = (typeof VERBS)[number];

export async function fileProvider(t: TestContext, value: string) {
  const directory = await directoryOf(t);
  const program = await script(directory, "address", PROGRAM);
  const get = (name: string): string => readFileSync(join(directory, name), "utf8");
  /** Sets the value, or the shell commands with which a verb begins. */
  const set = (name: "value" | Verb | `${Verb}.calls`, text: string): void => {
    writeFileSync(join(directory, "new"), text);
    renameSync(join(directory, "new"), join(directory, name));
  };
  for (const verb of VERBS) for (const name of [verb, `${verb}.calls`] as const) set(name, "");
  set("value", value);
  return {
    exec: {
      command: [program, "move"],
      read: [program, "read"],
      rehearse: [program, "rehearse"],
      values: { a: "eni-a", b: 42 },
      readEvery: "1s",
    },
    set,
    value: (): string => get("value").trim(),
    calls: (verb: Verb): string[] => get(`${verb}.calls`).split("\n").slice(0, -1),
  };
}
