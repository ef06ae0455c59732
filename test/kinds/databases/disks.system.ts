/** Real file systems, each in a mount namespace of its own. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { symlinkSync } from "node:fs";
import { test } from "node:test";
import { tryDisks } from "../../../src/kinds/databases/disks.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";

const DISKS = new URL("../../../src/kinds/databases/disks.js", import.meta.url).href;
const PRINT = `import("${DISKS}").then((it) => it.diskWarnings(["data", "data/log"])).then((it) => console.log(it.map((one) => one.message).join("; ")))`;
const MOUNT = `mkdir -p data "log disk"; mount -t tmpfs -o size=40m data data
  mount -t tmpfs -o size=40m log "log disk"; ln -s "../log disk" data/log`;

test("a linked log disk counts, and a sandbox's read-only mount does not", {
  skip: skipWithoutNetns(),
}, (t) => {
  const cwd = temporaryDirectory("disks");
  t.after(() => removeDirectory(cwd));
  const after = (damage: string): string => {
    const words = ["--mount", "sh", "-ec", `${MOUNT}; ${damage}; "$0" -e "$1"`, process.execPath, PRINT];
    return execFileSync("unshare", words, { cwd, encoding: "utf8" }).trim();
  };
  assert.equal(after("mount -o remount,bind,ro ./data"), "");
  assert.equal(after('mount -o remount,ro "./log disk"'), "the disk of data/log is read-only");
  assert.equal(after("fallocate -l 39500K data/x"), "the disk of data is over 90 % full");
  assert.equal(
    after("fallocate -l 39500K data/x; fallocate -l 40M data/log/x"),
    "the disk of data/log is full",
  );
  assert.equal(
    after("touch $(seq -f data/%g 95); mount -o remount,nr_inodes=100 ./data"),
    "the disk of data has used over 90 % of its inodes",
  );
  assert.equal(after("mount -o remount,nr_inodes=2 ./data"), "the disk of data has run out of inodes");
  assert.equal(after("rm data/log"), "");
  assert.equal(
    after("ln -sfn log data/log; fallocate -l 40M data/x"),
    "the disk of data is full; the disk of data/log cannot be examined (ELOOP)",
  );
});

test("the trial writes as the owner, and a backup that reads the directory meanwhile sees no change", {
  skip: skipWithoutNetns(),
}, (t) => {
  const cwd = temporaryDirectory("disks");
  t.after(() => removeDirectory(cwd));
  const trial = `import("${DISKS}").then((it) => it.tryDisks(["data"])).then((it) => console.log(it[0]?.why ?? "fine"))`;
  // The pipe keeps tar inside the directory until the trial is over.
  const script = `chmod 755 .; mkdir data; mount -t tmpfs -o size=4m,uid=65534,mode=700 data data
    fallocate -l 2M data/x
    { tar -cf - data || echo "tar failed" >&3; } | { head -c 1; "$0" -e "$1" >&3; cat; } > /dev/null
    ls -A data
    chmod 500 data; "$0" -e "$1"
    chmod 700 data; fallocate -l 1500K data/y; "$0" -e "$1"`;
  const words = ["--mount", "sh", "-ec", `exec 3>&1; ${script}`, process.execPath, trial];
  assert.deepEqual(execFileSync("unshare", words, { cwd, encoding: "utf8" }).trim().split("\n"), [
    "fine",
    "x",
    "the disk of data cannot be examined (EACCES)",
    "the disk of data is full",
  ]);
});

test("the trial reports a directory that it cannot reach, but not one that is missing", async (t) => {
  const top = temporaryDirectory("disks");
  t.after(() => removeDirectory(top));
  symlinkSync("loop", `${top}/loop`);
  assert.deepEqual(await tryDisks([`${top}/missing`, `${top}/loop`]), [
    { state: "unknown", why: `the disk of ${top}/loop cannot be examined (ELOOP)` },
  ]);
});
