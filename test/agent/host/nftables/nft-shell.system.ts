/** The long-lived `nft`, which remembers all that it was ever told: so none lives for ever. */
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { gateFeatures } from "../../../../src/agent/host/nftables/gate-features.js";
import { NftShell } from "../../../../src/agent/host/nftables/nft-shell.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { until } from "../../../support/until.js";

test("after so much input another process answers, and what was asked is kept for nobody", {
  skip: skipWithoutNetns(),
}, async () => {
  const shell = new NftShell(2000);
  const kept = join(homedir(), ".nft.history");
  const history = (): string => (existsSync(kept) ? readFileSync(kept, "utf8") : "");
  const before = history();
  for (let i = 0; i < 5; i++) assert.match(await shell.ask("describe ip daddr"), /ipv4_addr/);
  shell.close();
  assert.equal(history(), before);
});

/** `nft -i` as some distributions build it: the library of nftables behind GNU readline in place of libedit. */
const WITH_READLINE = `#!/usr/bin/env -S unshare --net python3
import ctypes
nft, readline, libc = (ctypes.CDLL(name) for name in ("libnftables.so.1", "libreadline.so.8", None))
nft.nft_ctx_new.restype = readline.readline.restype = ctypes.c_void_p
context = ctypes.c_void_p(nft.nft_ctx_new(0))
while line := readline.readline(b"nft> "):
    nft.nft_run_cmd_from_buffer(context, ctypes.string_at(line))
    libc.fflush(None)
`;

test("an nft that prints its prompt and what it reads is understood", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const folder = temporaryDirectory("readline");
  writeFileSync(join(folder, "nft"), WITH_READLINE);
  chmodSync(join(folder, "nft"), 0o755);
  const before = process.env["PATH"];
  process.env["PATH"] = `${folder}:${before}`;
  const shell = new NftShell();
  t.after(() => {
    process.env["PATH"] = before;
    shell.close();
    removeDirectory(folder);
  });
  await gateFeatures(shell);
  for (let i = 0; i < 3; i++) {
    assert.equal(
      await shell.ask(`add table inet pointsman-trial${"; add table inet pointsman-trial".repeat(200)}`),
      "",
    );
    assert.equal(await shell.ask("list table inet pointsman-trial"), "table inet pointsman-trial {\n}\n");
    assert.equal(await shell.ask("delete table inet pointsman-trial"), "");
    assert.match(await shell.ask("delete table inet pointsman-nobody"), /^Error: .*No such file/);
  }
});

for (const [name, files, setUp, includes] of [
  ["goes through a file", "files", "true", 3],
  ["works if no file can be written", "missing", "true", 0],
  ["works if nft cannot read the file", "files", "mount -t tmpfs none files", 2],
] as const)
  test(`a long transaction is all or nothing, and ${name}`, { skip: skipWithoutNetns() }, async (t) => {
    const folder = temporaryDirectory("include");
    mkdirSync(join(folder, "files"));
    const before = process.env["PATH"];
    const script = `cd ${folder}; ${setUp}; PATH='${before}'; tee input | nft -i`;
    writeFileSync(join(folder, "nft"), `#!/usr/bin/env -S unshare --net --mount sh\n${script}\n`, {
      mode: 0o755,
    });
    process.env["PATH"] = `${folder}:${before}`;
    const shell = new NftShell(undefined, join(folder, files));
    t.after(() => {
      process.env["PATH"] = before;
      shell.close();
      removeDirectory(folder);
    });
    const run = (last: string) =>
      shell.transact(`${"add table inet one; ".repeat(300)}${last}`, "list tables");
    assert.match(await run("delete table inet nobody"), /^Error: .*No such file/);
    assert.equal(await shell.ask("list tables"), "");
    assert.equal(await run("add table inet two"), "table inet one\ntable inet two\n");
    assert.equal(await run("delete table inet two"), "table inet one\n");
    await shell.ask("list tables");
    assert.equal(readFileSync(join(folder, "input"), "utf8").split("include ").length - 1, includes);
    await until("no file is left", () => readdirSync(join(folder, "files")).length === 0);
  });
