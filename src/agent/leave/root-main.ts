/** The program that as-root.ts starts. Its argument is the folder with the task, where it leaves the answer. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT_TASKS } from "./root-tasks.js";

const [, , folder = ""] = process.argv;
const { name, argument } = JSON.parse(readFileSync(join(folder, "task"), "utf8"));
const answer = await ROOT_TASKS[name as keyof typeof ROOT_TASKS](argument).then(
  (value) => ({ value }),
  (error: Error) => ({ error: error.message }),
);
writeFileSync(join(folder, "answer"), JSON.stringify(answer));
// The tools that are kept running would keep this process alive.
process.exit(0);
