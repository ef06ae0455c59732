/** npm run golden: rewrites the golden files. After a change that should keep behaviour, `git diff` shows nothing. */
import { writeFileSync } from "node:fs";
import { runSimulation } from "../../sim/run.js";
import { builtLines, goldenFile } from "./built.js";

const SEEDS = 20;

writeFileSync(goldenFile("built.txt"), `${builtLines().join("\n")}\n`);
const hashes = Array.from(
  { length: SEEDS },
  (_, at) => `${at + 1} ${runSimulation({ seed: at + 1 }).hash}\n`,
);
writeFileSync(goldenFile("seeds.txt"), hashes.join(""));
