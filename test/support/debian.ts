/** Debian's packages, unpacked into a folder and not installed: programs and files that this machine must not have. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { scratchDirectory } from "./directories.js";

/**
 * The folder, which goes with the test; null: the packages cannot be had here, and the test is skipped. In CI that is a
 * failure.
 */
export function unpackDebian(t: TestContext, packages: readonly string[]): string | null {
  const folder = scratchDirectory(t, "debian");
  const archives = join(folder, "archives");
  mkdirSync(archives);
  const apt = (...args: string[]): void =>
    void execFileSync("apt-get", ["-qq", ...args], { cwd: archives, stdio: "pipe", timeout: 120_000 });
  try {
    try {
      apt("download", ...packages);
    } catch {
      apt("update");
      apt("download", ...packages);
    }
  } catch (error) {
    if (process.env["CI"] === "true") throw error;
    t.skip(`no packages of Debian here: ${String(error).split("\n")[0]}`);
    return null;
  }
  const root = join(folder, "root");
  for (const archive of readdirSync(archives)) execFileSync("dpkg", ["-x", join(archives, archive), root]);
  return root;
}
