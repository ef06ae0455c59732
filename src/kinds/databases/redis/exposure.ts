/** Where the server will listen, and whether the guided setup of an earlier release wrote that (../exposure.ts). */
import type { Configured } from "../exposure.js";
import { REDIS_LIST } from "../listening.js";
import { readLines, settingsIn } from "./config-file.js";
import { needsNoPassword, storedUsers } from "./users.js";

export async function configuredList(config: string): Promise<Configured> {
  const lines = await readLines(config);
  const settings = settingsIn(lines);
  const values = lines
    .filter(({ name }) => name.toLowerCase() === "bind")
    .map(({ words }) => words.join(" "));
  const [text = "* -::*", earlier] = values.reverse();
  const isNarrow = earlier !== undefined && !/(^| )-?(\*|0\.0\.0\.0)( |$)/.test(earlier);
  return {
    syntax: REDIS_LIST,
    text,
    file: config,
    before: text === "* -::*" && isNarrow ? earlier : null,
    needsNoPassword: needsNoPassword((await storedUsers(config)).users, "default", settings),
    linesFor: (list) => [`bind ${list}`],
  };
}
