/** Reads a configuration file without validating it. */

import { readConfigText } from "../../config/read-file.js";
import { formatProblem } from "../../schema/problem.js";
import { CliError, EXIT } from "../exit-codes.js";

/** Throws `CliError` when the file cannot be read. */
export async function readOrThrow(file: string): Promise<string> {
  const text = await readConfigText(file);
  if (typeof text === "string") return text;
  throw new CliError(EXIT.config, text.code, formatProblem(text), { errors: [text] });
}
