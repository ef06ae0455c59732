/** The kept result of checking an agent's file is used again, but never in place of what the file says now. */
import assert from "node:assert/strict";
import { appendFileSync, chmodSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { loadAgentFile } from "../../src/agent/checked-file.js";
import { scratchDirectory } from "../support/directories.js";

test("a file is checked again only if it has changed, or the kept result cannot be trusted", async (t) => {
  const folder = scratchDirectory(t, "checked");
  const [file, pidFile] = [join(folder, "agent.yaml"), join(folder, "pid")];
  const kept = `${pidFile}.checked`;
  const write = (site: string): void =>
    writeFileSync(
      file,
      `cluster: c\nsite: ${site}\nwitnesses: { w: 127.0.0.1:7400 }\ngroups: { shop: { addresses: { address: 192.0.2.1/24, interface: eth0 } } }\n`,
    );
  /** The site that was loaded, and whether the kept result was replaced. */
  const load = async (): Promise<[string, boolean]> => {
    const before = statSync(kept, { throwIfNoEntry: false })?.ino;
    const loaded = await loadAgentFile(file, pidFile);
    assert.ok(loaded.kind === "accepted", JSON.stringify(loaded));
    return [loaded.config.site, statSync(kept).ino !== before];
  };
  write("a");
  assert.deepEqual(await load(), ["a", true]);
  assert.deepEqual(await load(), ["a", false]);
  write("b");
  assert.deepEqual(await load(), ["b", true]);
  chmodSync(kept, 0o666);
  assert.deepEqual(await load(), ["b", true]);
  appendFileSync(kept, "damage");
  assert.deepEqual(await load(), ["b", true]);
});
