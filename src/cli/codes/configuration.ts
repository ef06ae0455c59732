/** The codes of configuration errors and warnings. */
import { ADVICE_CODES } from "../../schema/advice-codes.js";
import type { ProblemCode } from "../../schema/problem.js";
import { type CodeTable, MEANING, rowsOf } from "../../text/codes/table.js";

const PROBLEMS: Readonly<Record<ProblemCode, string>> = {
  unreadable: "the file cannot be read",
  syntax: "the text is not YAML, or uses a part of YAML that is not accepted",
  duplicate_key: "a key occurs twice",
  unknown_key: "there is no such key here",
  missing: "a required key is missing",
  empty: "a key has no value",
  invalid: "the value has the wrong form",
  out_of_range: "the number is too small or too large",
  literal_secret: "the configuration contains a secret: name its file or variable instead",
  duplicate: "two things have the same name or address",
  unknown_reference: "the referenced name is not defined",
  contradiction: "two values contradict each other",
  more_problems: "there are more problems than the 50 that are shown: fix those, and check again",
};

export const CONFIGURATION: readonly CodeTable[] = [
  {
    heading: "Errors of a configuration",
    text: "`pointsman config check` names file, line, column and path, and exits with code 78.",
    columns: [MEANING],
    rows: rowsOf(PROBLEMS),
  },
  {
    heading: "Warnings about a configuration",
    text: "These settings are allowed but unwise; the exit code is 0.",
    columns: [MEANING],
    rows: rowsOf(ADVICE_CODES),
  },
];
