/**
 * Every stable code of this program, with its meaning and any remedy. The source of docs/reference/errors.md
 * (`pointsman codes --markdown`) and of `pointsman codes CODE`.
 */

import { STEPS } from "../../text/codes/steps.js";
import { type CodeTable, MEANING } from "../../text/codes/table.js";
import { EXIT, EXIT_MEANING, type ExitName } from "../exit-codes.js";
import { CLUSTER } from "./cluster.js";
import { CONFIGURATION } from "./configuration.js";
import { WITNESS } from "./witness.js";

export const CODE_TABLES: readonly CodeTable[] = [...CLUSTER, ...STEPS, ...WITNESS, ...CONFIGURATION];

const OPENING = `# Errors, refusals and exit codes

Every refusal and failure has a stable code: programs can rely on it, and you can look it up here or with \`pointsman codes CODE\`.
Messages may change between releases; codes do not.
This page is generated from the source by \`npm run docs\`.

**Some requests may take effect even though they return an error.**
These are requests that end as \`unknown_outcome\`, and steps whose outcome is \`unknown\`: check before you repeat them.
The \`pointsman\` command retries automatically (\`--patience\`, 15 s), and the cluster executes the request only once.
Programs can do the same with \`session\` in the request ([admin.proto](../proto/pointsman/v1/admin.proto)).

## Exit codes of \`pointsman\``;

const AFTER_EXITS = `As with any program, 141 means that the reader of the output exited first (\`| head\`).

With \`--json\` a failure prints one document \`{"error":{"code","message","exit",…}}\` on standard output; the readable message goes to standard error.`;

/** The page docs/reference/errors.md. */
export function codesPage(): string {
  const exits = (Object.keys(EXIT) as ExitName[]).map((name) => [
    String(EXIT[name]),
    `\`${name}\``,
    EXIT_MEANING[name],
  ]);
  const parts = CODE_TABLES.map(({ heading, isSub, text, columns, rows }) =>
    [
      `${isSub ? "###" : "##"} ${heading}`,
      ...(text === undefined ? [] : [text]),
      table(
        ["code", ...columns],
        rows.map(([codes, ...cells]) => [
          codesOf(codes)
            .map((code) => `\`${code}\``)
            .join(", "),
          ...cells,
        ]),
      ),
    ].join("\n\n"),
  );
  const page = [OPENING, table(["exit", "name", MEANING], exits), AFTER_EXITS, ...parts].join("\n\n");
  // Links in the source are relative to docs.
  return `${page.replace(/\]\((?!#)/g, "](../")}\n`;
}

/** The entries for a code, one per table that has it, because the same code may occur in several tables. */
export function explainCode(wanted: string): readonly {
  readonly heading: string;
  readonly facts: readonly (readonly [column: string, text: string])[];
}[] {
  return CODE_TABLES.flatMap(({ heading, columns, rows }) =>
    rows
      .filter(([codes]) => codesOf(codes).includes(wanted))
      .map(([, ...cells]) => ({
        heading,
        facts: columns.map((column, at) => [column, cells[at] ?? ""] as const),
      })),
  );
}

function codesOf(codes: string | readonly string[]): readonly string[] {
  return typeof codes === "string" ? [codes] : codes;
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}
