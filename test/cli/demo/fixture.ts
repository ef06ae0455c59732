/** Starts `pointsman demo --script` with a temporary directory of its own. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type Running, start } from "../command.js";

export function startDemo(t: TestContext): Running & { readonly directory: string } {
  const directory = mkdtempSync(join(tmpdir(), "pointsman-test-"));
  const demo = start(["demo", "--script"], { TMPDIR: directory });
  t.after(() => {
    demo.child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true });
  });
  return { ...demo, directory };
}
