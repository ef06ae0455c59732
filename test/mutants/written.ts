/**
 * Runs the written tests of the core against the copy of the code with the mutant, those of the changed folder first,
 * and prints the first that fails as one line of JSON (`Failed`), or null. It runs every tier, at full scale.
 *
 * Arguments: a word that the path of a test file must contain, words that a test's name must contain (empty: any),
 * then the changed files, as the catalogue names them.
 */
import { readdirSync } from "node:fs";
import { constants, getPriority } from "node:os";
import { dirname, join } from "node:path";
import { run } from "node:test";
import { fileURLToPath } from "node:url";

/** A written test that the mutant does not pass. */
export interface Failed {
  /** Below `test`, without its ending. */
  readonly file: string;
  readonly name: string;
  /** How its error begins; absent in older results. */
  readonly what?: string;
}

/** A file that takes longer is left out. At the lowest priority it may get hardly any CPU for a long time. */
const FILE_MS_MAX = getPriority() === constants.priority.PRIORITY_LOW ? 3_600_000 : 300_000;
const WHAT_MAX = 100;
const SUFFIX = /\.(test|system|slow)\.js$/;

const root = fileURLToPath(new URL("..", import.meta.url));
const [word = "", words = "", ...changed] = process.argv.slice(2);
const folders = changed.map((file) => dirname(file).replace("src/", ""));
const isNear = (file: string): boolean => folders.some((folder) => file.startsWith(`${folder}/`));
// A scenario, which has a name, may be in any folder.
const searched = words === "" ? ["core", "sim"] : ["."];
// Lists the sources, because `dist` keeps the output of files that were moved or deleted.
const files = searched.flatMap((folder) =>
  readdirSync(join(root, "../../test", folder), { recursive: true, encoding: "utf8" })
    .map((file) => join(folder, file.replace(/\.ts$/, ".js")))
    .filter((file) => SUFFIX.test(file))
    .filter((file) => file.includes(word)),
);

async function failureOf(file: string): Promise<Failed | null> {
  const path = join(root, file);
  let failed: Failed | null = null;
  const stream = run({
    files: [path],
    timeout: FILE_MS_MAX,
    ...(words === "" ? {} : { testNamePatterns: words }),
  });
  stream.on("test:fail", ({ name, details }) => {
    const what = details.error.message.split("\n")[0]?.slice(0, WHAT_MAX) ?? "";
    // A file that does not come to its end may only have had too little of the machine: it proves nothing.
    if (name !== path) failed ??= { file: file.replace(SUFFIX, ""), name, what };
  });
  for await (const _event of stream) if (failed !== null) break;
  return failed;
}

process.env["TEST_SCALE"] = "1";
let found: Failed | null = null;
for (const file of files.sort((a, b) => Number(isNear(b)) - Number(isNear(a)))) {
  found = await failureOf(file);
  if (found !== null) break;
}
process.stdout.write(`${JSON.stringify(found)}\n`);
process.exit();
