/** Where the hooks of examples/hooks are tested: namespaces without a route out, so no tool can reach a provider. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { NetLab } from "../../../support/netns.js";
import { THIS } from "../../../upgrade/packages.js";
import type { ClusterOptions } from "../cluster.js";
import { siteMachine } from "../machine.js";

/** Where .ci/install puts the programs from conda-forge. */
export const TOOLS = "/opt/pointsman-providers/bin";
export const PATH = `${TOOLS}:/usr/sbin:/usr/bin:/sbin:/bin`;
/** The site of the provider's servers; the witnesses have sites 1 to 3. */
export const PROVIDER = 4;
/** Every made-up password and key. */
export const SECRET = "made-up-s3cret";

export function closedLab(t: TestContext): NetLab {
  const lab = NetLab.create({ sites: PROVIDER, management: true });
  t.after(() => lab.destroy());
  for (let site = 1; site <= PROVIDER; site++)
    assert.equal(lab.run(site, "ip", ["route", "show", "default"]), "");
  return lab;
}

export function witnessMachines(lab: NetLab): ClusterOptions["machines"] {
  return { "w-a": siteMachine(lab, 1), "w-b": siteMachine(lab, 2), "w-c": siteMachine(lab, 3) };
}

/** Runs a program at the provider's site, without this process's environment. */
export async function atProvider(lab: NetLab, words: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)("ip", ["netns", "exec", lab.namespace(PROVIDER), ...words], {
    env: { PATH, HOME: "/proc/none" },
  });
  return stdout.trim();
}

export function put(file: string, text: string, mode = 0o600): string {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode });
  return file;
}

export function example(path: string): string {
  return readFileSync(join(THIS, "examples", path), "utf8");
}

/** Returns the path of a copy of the hook for which `folder` stands in for /etc/pointsman. */
export function hookIn(folder: string, name: string): string {
  return put(join(folder, name), example(`hooks/${name}`).replaceAll("/etc/pointsman", folder), 0o755);
}
