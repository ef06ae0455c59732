/** Types into a real shell on a pseudo-terminal, and checks which command line each Tab leads to. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { temporaryDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { MAIN } from "./command.js";

/** The keys, and the arguments that the command then gets. */
const CASES = [
  ["unsafe-r\t", "unsafe-recover"],
  ["config ap\tmy\t", "config|apply|my file.yaml"],
  ["hold shop --reason 'a --by' -a host:7401 --pat\t", "hold|shop|--reason|a --by|-a|host:7401|--patience"],
  ["run --log-level=wa\t", "run|--log-level=warn"],
  ["run --data st\tx", "run|--data|state/x"],
  ["run --config=my\t", "run|--config=my file.yaml"],
  ["hold my\t", "hold|my"],
] as const;

/** `setup`: the line that loads the completion. */
export async function completesIn(context: TestContext, shell: string, setup: string): Promise<void> {
  const home = temporaryDirectory("completion");
  // Without the last folder, fish leaves a process behind that reads all manual pages.
  for (const name of ["bin", "state", ".local/share/fish/generated_completions"])
    mkdirSync(join(home, name), { recursive: true });
  for (const name of ["my file.yaml", "stale.txt", "ran"]) writeFileSync(join(home, name), "");
  writeFileSync(
    join(home, "bin/pointsman"),
    `#!/bin/sh\n[ "$1" != completion ] || exec "${process.execPath}" "${MAIN}" "$@"\nIFS='|'; echo "$*" >> ran\n`,
    { mode: 0o755 },
  );
  const env = { HOME: home, PATH: `${home}/bin:${process.env["PATH"]}`, TERM: "xterm" };
  const child = spawn("script", ["-qc", shell, "/dev/null"], {
    cwd: home,
    env,
    stdio: ["pipe", "ignore", "inherit"],
  });
  const closed = once(child, "close");
  context.after(async () => {
    child.kill("SIGKILL");
    await closed;
    rmSync(home, { recursive: true, force: true, maxRetries: 5 });
  });
  child.stdin.write(`${setup}\n`);
  for (const [at, [keys, expected]] of CASES.entries()) {
    child.stdin.write(`pointsman ${keys}\n`);
    const ran = await until(keys, () => readFileSync(join(home, "ran"), "utf8").split("\n")[at] || null);
    assert.equal(ran, expected);
  }
  child.stdin.write("exit\n");
  await closed;
}
