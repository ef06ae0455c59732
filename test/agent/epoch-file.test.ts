/** The highest epochs of an agent: kept over restarts, and a directory that is not its own is refused. */
import assert from "node:assert/strict";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { EpochFile, epochPath, forgetEpochs, knowsNoTicket, newGroups } from "../../src/agent/epoch-file.js";
import { epoch } from "../../src/core/base/ids.js";
import { StorageError } from "../../src/format/storage-error.js";
import { EPOCHS_BYTES_MAX } from "../../src/io/limits/host.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";

const OWNER = { cluster: "acme", agent: "a-1" };

async function inDirectory(body: (directory: string) => Promise<void>): Promise<void> {
  const directory = temporaryDirectory("epochs");
  try {
    await body(join(directory, "agent"));
  } finally {
    removeDirectory(directory);
  }
}

const AT_4 = { seen: epoch(4), own: epoch(4) };

test("what was written is there after a restart, also of a group that is gone and comes back", () =>
  inDirectory(async (directory) => {
    const first = await EpochFile.open(directory, OWNER);
    assert.deepEqual([first.memory, first.notice], [{}, null]);
    await first.file.write({ shop: AT_4, files: { seen: epoch(2), own: epoch(0) } });
    await first.file.write({ shop: { seen: epoch(5), own: epoch(4) } });
    const second = await EpochFile.open(directory, OWNER);
    assert.deepEqual(second.memory, { shop: { seen: 5, own: 4 }, files: { seen: 2, own: 0 } });
  }));

test("a file from before a host knew what was its own keeps the epochs that it saw", () =>
  inDirectory(async (directory) => {
    await EpochFile.open(directory, OWNER);
    const old = JSON.stringify({ ...OWNER, epochs: { shop: 7 } });
    await writeFile(join(directory, "epochs.json"), old);
    const { memory, notice } = await EpochFile.open(directory, OWNER);
    assert.deepEqual([memory, notice], [{ shop: { seen: 7, own: 0 } }, null]);
  }));

const OBSERVED = { seen: epoch(0), own: epoch(0), ungated: true };

test("whom an observed host asks for news of a ticket survives a restart, and goes with the first ticket", () =>
  inDirectory(async (directory) => {
    const peers = [{ agent: "b-1", address: "[2001:db8::2]:7404" }, { agent: "b-2" }];
    const memory = { shop: { ...OBSERVED, peers }, constructor: AT_4 };
    await (await EpochFile.open(directory, OWNER)).file.write(memory);
    const second = await EpochFile.open(directory, OWNER);
    assert.deepEqual(second.memory, memory);
    await second.file.write({ shop: AT_4 });
    assert.deepEqual((await EpochFile.open(directory, OWNER)).memory, { ...memory, shop: AT_4 });
  }));

test("damaged peers are left out, and do not cost an observed host the rest of its memory", () =>
  inDirectory(async (directory) => {
    await EpochFile.open(directory, OWNER);
    const lists = [
      "b-1",
      [null],
      [{}],
      [{ agent: "" }],
      [{ agent: "b 1" }],
      [{ agent: "b-1", address: null }],
      [{ agent: "b-1", address: 7404 }],
      [{ agent: "b-1", address: "x".repeat(301) }],
    ];
    for (const peers of [null, 7, ...lists.map((shop) => ({ shop }))]) {
      const text = JSON.stringify({ ...OWNER, epochs: { shop: 0 }, ungated: { shop: true }, peers });
      await writeFile(join(directory, "epochs.json"), text);
      const { memory, notice } = await EpochFile.open(directory, OWNER);
      assert.deepEqual([memory, notice], [{ shop: OBSERVED }, null], text);
    }
  }));

test("a group may be called as a property of every object", () =>
  inDirectory(async (directory) => {
    const { file } = await EpochFile.open(directory, OWNER);
    const names = ["constructor", "__proto__", "toString"];
    await file.write(Object.fromEntries(names.map((name) => [name, AT_4])));
    assert.deepEqual(
      Object.entries((await EpochFile.open(directory, OWNER)).memory),
      names.map((name) => [name, AT_4]),
    );
    // A host that has not said yet what is its own.
    const text = JSON.stringify({ ...OWNER, epochs: Object.fromEntries(names.map((name) => [name, 3])) });
    await writeFile(join(directory, "epochs.json"), text);
    const { memory, notice } = await EpochFile.open(directory, OWNER);
    assert.equal(notice, null);
    assert.deepEqual(
      Object.entries(memory),
      names.map((name) => [name, { seen: 3, own: 0 }]),
    );
  }));

test("the directory of another agent is refused, and left as it is", () =>
  inDirectory(async (directory) => {
    const { file } = await EpochFile.open(directory, OWNER);
    await file.write({ shop: AT_4 });
    const before = await readFile(join(directory, "epochs.json"), "utf8");
    await assert.rejects(EpochFile.open(directory, { ...OWNER, agent: "a-2" }), (error: unknown) => {
      assert.ok(error instanceof StorageError);
      return error.code === "STORAGE_OTHER_AGENT" && error.message.includes("a-1");
    });
    assert.equal(await readFile(join(directory, "epochs.json"), "utf8"), before);
  }));

test("a start under a wrong name leaves nothing that keeps the right agent out", () =>
  inDirectory(async (directory) => {
    await EpochFile.open(directory, { ...OWNER, agent: "a-2" });
    const { file } = await EpochFile.open(directory, OWNER);
    await file.write({ shop: AT_4 });
    assert.deepEqual((await EpochFile.open(directory, OWNER)).memory, { shop: AT_4 });
  }));

test("a file that was set aside still says which gates have taken effect, until the group leaves", () =>
  inDirectory(async (directory) => {
    const { file } = await EpochFile.open(directory, OWNER);
    await file.write({ shop: AT_4, files: { seen: epoch(0), own: epoch(0), ungated: true } });
    await rename(epochPath(directory), join(directory, "epochs.json.old"));
    const renamed = { cluster: "acme2", agent: "a-2" };
    const gated = { shop: { seen: 0, own: 0, ungated: false } };
    assert.deepEqual(await newGroups(directory, renamed, ["shop", "files"]), ["files"]);
    assert.equal(await knowsNoTicket(directory, renamed), false);
    assert.deepEqual((await EpochFile.open(directory, renamed)).memory, gated);
    assert.deepEqual((await EpochFile.read(directory, renamed)).memory, gated);
    await forgetEpochs(directory, renamed, ["shop"]);
    assert.deepEqual(await newGroups(directory, renamed, ["shop"]), ["shop"]);
  }));

test("a damaged file is reported, and does not keep the site from serving", () =>
  inDirectory(async (directory) => {
    const { file } = await EpochFile.open(directory, OWNER);
    await file.write({ shop: AT_4 });
    const huge = `{"cluster":"acme","agent":"a-1","epochs":{}}${" ".repeat(EPOCHS_BYTES_MAX)}`;
    const list = '{"cluster":"acme","agent":"a-1","epochs":[7]}';
    for (const text of [
      "",
      "{",
      "null",
      huge,
      list,
      '{"cluster":"acme","agent":"a-1","epochs":{"shop":-1}}',
    ]) {
      await writeFile(join(directory, "epochs.json"), text);
      const { memory, notice } = await EpochFile.open(directory, OWNER);
      assert.deepEqual(memory, {});
      assert.match(notice ?? "", /damaged/, text.slice(0, 60));
    }
  }));
