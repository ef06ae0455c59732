/** Hooks under coreutils' `timeout`, which ends them when their witness cannot. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../support/until.js";
import { directoryOf, script } from "../witness/steps/fixture.js";
import { untilEnded } from "./hook-process.js";

test("a hook whose witness is frozen ends at its time all the same: the next leader counts on that", async (context) => {
  const directory = await directoryOf(context);
  const path = await script(directory, "hook", `cd ${directory}\necho $$ > begun\nmv begun pid\nsleep 600`);
  const room = new URL("../../src/kinds/hook.js", import.meta.url).href;
  const call =
    "{ facts: {}, environment: {}, whose: '', deadlineMs: 8000, signal: new AbortController().signal }";
  const lines = `const { runHookProgram } = await import(${JSON.stringify(room)});
    await runHookProgram({ command: [${JSON.stringify(path)}], timeoutMs: 8000 }, ${call});`;
  const witness = spawn(process.execPath, ["--input-type=module", "-e", lines], { stdio: "ignore" });
  context.after(() => witness.kill("SIGKILL"));
  await until("the hook has begun", () => existsSync(join(directory, "pid")));
  witness.kill("SIGSTOP");
  const pid = Number(await readFile(join(directory, "pid"), "utf8"));
  await untilEnded(pid);
});
