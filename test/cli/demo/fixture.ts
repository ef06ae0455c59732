/** Starts `pointsman demo --script` with a temporary directory of its own. */
import type { TestContext } from "node:test";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { type Running, start } from "../command.js";

export function startDemo(t: TestContext): Running & { readonly directory: string } {
  const directory = temporaryDirectory("test");
  const demo = start(["demo", "--script"], { TMPDIR: directory });
  t.after(() => {
    demo.child.kill("SIGKILL");
    removeDirectory(directory);
  });
  return { ...demo, directory };
}
