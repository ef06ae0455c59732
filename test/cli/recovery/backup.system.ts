/**
 * `pointsman backup` and `restore`: whole or refused, and what is restored is what was decided.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { parseDocument } from "yaml";
import { BackupWriter, readBackup } from "../../../src/client/backup-file.js";
import { packText } from "../../../src/config/stored-text.js";
import { crc32c } from "../../../src/core/base/crc32c.js";
import { witnessId } from "../../../src/core/base/ids.js";
import { NEWEST_FORMAT } from "../../../src/core/model/log/snapshot.js";
import { HISTORY_MAX } from "../../../src/core/model/state.js";
import { SKIPPED_INDICES } from "../../../src/core/state-machine/restore.js";
import { type AdminServer, startAdminServer } from "../../../src/witness/admin/server.js";
import { openStorage } from "../../../src/witness/storage/storage.js";
import { withPrimary } from "../../core/model/fixture.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { SILENT_LOG } from "../../support/silent-log.js";
import { record, SampleBackend } from "../../witness/admin/samples.js";
import { MAIN, run } from "../command.js";

const EXAMPLE = fileURLToPath(
  new URL("../../../../examples/two-sites-and-cloud-witness/pointsman.yaml", import.meta.url),
);
const TIMEOUT = ["--timeout", "5m"];

describe("backup and restore", () => {
  const directory = temporaryDirectory("backup");
  const file = join(directory, "state.pmbackup");
  const config = join(directory, "pointsman.yaml");
  const backend = new SampleBackend();
  let server: AdminServer;
  let address: string;

  before(async () => {
    const log = withPrimary();
    log.must({ kind: "hold", group: "shop", by: "anna", reason: "maintenance" });
    const history = Array.from({ length: HISTORY_MAX }, (_, i) => ({
      ...record(i + 1, 0),
      detail: ["x".repeat(500)],
    }));
    backend.replicated = { ...log.state, history };
    const document = readFileSync(EXAMPLE, "utf8").replace(/^version: *\d+/m, "version: 7");
    writeFileSync(config, document);
    server = await startAdminServer({
      address: "127.0.0.1:0",
      backend,
      log: SILENT_LOG,
      version: "0.1.0",
    });
    address = `127.0.0.1:${server.port}`;
  });

  after(async () => {
    await server.close(0);
    removeDirectory(directory);
  });

  it("writes the whole state, confirmed by a majority, and leaves nothing but the file", async () => {
    const ended = await run(["backup", "--out", file, "-a", address, ...TIMEOUT, "--json"]);
    assert.equal(ended.exit, 0, ended.stderr);
    assert.deepEqual(backend.requests.at(-1), { kind: "status", linearizable: true, filter: { groups: [] } });
    const told = JSON.parse(ended.stdout) as { index: number; sha256: string; bytes: number };
    const backup = await readBackup(file);
    assert.deepEqual(backup.state, backend.replicated);
    assert.equal(told.index, backend.replicated.appliedIndex);
    assert.equal(told.sha256, backup.sha256);
    assert.equal(told.bytes, readFileSync(file).length);
    assert.ok(told.bytes > 1_000_000, "more than one part");
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.includes("part")),
      [],
    );
  });

  it("names the format of the state, so that a release that cannot read it says so", async () => {
    const formatOf = (path: string): unknown => /"format":(\d+)/.exec(readFileSync(path, "latin1"))?.[1];
    assert.equal(formatOf(file), "1", "what the first release reads");
    const { replicated } = backend;
    backend.replicated = { ...replicated, logVersion: 1 };
    const upgraded = join(directory, "upgraded.pmbackup");
    const ended = await run(["backup", "--out", upgraded, "-a", address, ...TIMEOUT]);
    assert.equal(ended.exit, 0, ended.stderr);
    backend.replicated = replicated;
    assert.equal(formatOf(upgraded), "2");
    assert.equal((await readBackup(upgraded)).state.logVersion, 1);
    const coming = join(directory, "coming.pmbackup");
    const header = { cluster: "c", witness: "w-a", index: 1, term: 1, wallMs: 0 };
    await (await BackupWriter.begin(coming, false, header, NEWEST_FORMAT + 1)).end();
    await assert.rejects(readBackup(coming), { code: "backup_newer" });
  });

  it("does not write over a file, unless it is told to", async () => {
    const first = readFileSync(file);
    const refused = await run(["backup", "--out", file, "-a", address]);
    assert.equal(refused.exit, 1, refused.stderr);
    assert.match(refused.stderr, /backup_exists/);
    assert.deepEqual(readFileSync(file), first);
    const forced = await run(["backup", "--out", file, "-a", address, ...TIMEOUT, "--force"]);
    assert.equal(forced.exit, 0, forced.stderr);
  });

  it("says so when the disk is full, and leaves nothing behind", async () => {
    const other = join(directory, "full.pmbackup");
    const command = [process.execPath, MAIN, "backup", "--out", other, "-a", address, ...TIMEOUT].map(
      (word) => `'${word}'`,
    );
    // No file may grow: as on a full disk.
    const child = spawn("sh", ["-c", `trap '' XFSZ; ulimit -f 0; exec ${command.join(" ")}`]);
    let stderr = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text;
    });
    const [exit] = (await once(child, "close")) as [number | null];
    assert.match(stderr, /backup_unwritable/);
    assert.notEqual(exit, 70);
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.startsWith("full")),
      [],
    );
  });

  it("writes nothing when no majority confirms, and ends as a read does", async () => {
    const answer = backend.answer;
    backend.answer = () => ({ kind: "refused", code: "no_leader", message: "alone", leader: null });
    const other = join(directory, "other");
    const ended = await run(["backup", "--out", other, "-a", address, ...TIMEOUT]);
    backend.answer = answer;
    assert.equal(ended.exit, 3, ended.stderr);
    assert.match(ended.stderr, /no_leader/);
    assert.ok(!readdirSync(directory).includes("other"));
  });

  it("finds each flipped byte and each cut of the file", async () => {
    const whole = readFileSync(file);
    const damaged = join(directory, "damaged");
    for (let i = 0; i < 60; i++) {
      const bytes = Buffer.from(whole);
      const at = Math.floor((i / 60) * bytes.length);
      bytes[at] = (bytes[at] ?? 0) ^ 4;
      writeFileSync(damaged, i % 2 === 0 ? bytes : whole.subarray(0, at));
      await assert.rejects(readBackup(damaged), { code: "backup_damaged" }, `at ${at}`);
    }
  });

  it("refuses a header that is whole and says nothing", async () => {
    const whole = readFileSync(file);
    const length = whole.readUInt32BE(8);
    for (const header of [{ format: { toString: null } }, null, [], { format: 1 }]) {
      const text = Buffer.from(JSON.stringify(header));
      const head = Buffer.alloc(8);
      head.writeUInt32BE(text.length, 0);
      head.writeUInt32BE(crc32c(text), 4);
      const body = Buffer.concat([whole.subarray(0, 8), head, text, whole.subarray(16 + length, -32)]);
      // The digest is of everything before the end's mark and its number of parts.
      const digest = createHash("sha256").update(body.subarray(0, -8)).digest();
      const other = join(directory, "no-header");
      writeFileSync(other, Buffer.concat([body, digest]));
      await assert.rejects(readBackup(other), { code: "backup_damaged", message: /it has no header/ });
    }
  });

  it("makes a directory that holds what was decided, for the witnesses of the document", async () => {
    const data = join(directory, "w-b");
    const words = ["restore", "--from", file, "--config", config, "--witness", "w-b", "--data", data];
    const ended = await run(words);
    assert.equal(ended.exit, 0, ended.stderr);
    const cluster = /^cluster: *(\S+)/m.exec(readFileSync(config, "utf8"))?.[1] ?? "";
    const identity = { cluster, witness: witnessId("w-b") };
    const { storage, restored } = await openStorage({ directory: data, identity });
    await storage.close();
    const { replicated } = backend;
    const state = restored.snapshot?.data;
    const place = replicated.appliedIndex + SKIPPED_INDICES;
    assert.deepEqual(
      [restored.snapshot?.index, restored.snapshot?.term, restored.hardState.commit],
      [place, replicated.appliedTerm + 1, place],
    );
    assert.equal(restored.adopted?.node, 2);
    assert.deepEqual(restored.snapshot?.confState.voters, [1, 2, 3]);
    const [before, now] = [replicated.groups["shop"], state?.groups["shop"]];
    const ticket = { ...before?.ticket, unconfirmed: true };
    assert.deepEqual([now?.ticket, now?.plan], [ticket, before?.plan]);
    assert.equal(now?.lastEpoch, (before?.lastEpoch ?? 0) + 1000);
    assert.match(now?.holdReason ?? "", /restored from the backup of .*\(held before by anna: maintenance\)/);
    const told = state?.history.slice(-2) ?? [];
    assert.deepEqual(
      told.map(({ index, kind, group, seq }) => [index - place, kind, group, seq]),
      [
        [0, "note", null, 0],
        [0, "hold", "shop", 1],
      ],
    );
    assert.deepEqual(state?.history.slice(0, -2), replicated.history.slice(2));
    assert.deepEqual(
      state?.members.map(({ witness, node, role, disk }) => [witness, node, role, disk]),
      ["w-a", "w-b", "w-c"].map((id, i) => [id, i + 1, "voter", null]),
    );
    const again = await run(words);
    assert.equal(again.exit, 74, again.stderr);
    assert.match(again.stderr, /restore_not_empty/);
  });

  it("gives back the stored configuration, and refuses a file from before the group was enabled", async () => {
    const { replicated } = backend;
    const text = readFileSync(config, "utf8");
    const [saved, first] = [join(directory, "stored.pmbackup"), join(directory, "first.yaml")];
    const stored = { version: 1, wallMs: 0, by: "anna", reason: "", summary: [] };
    backend.replicated = {
      ...replicated,
      configSource: "cluster",
      configVersions: [{ ...stored, text: packText(`# as applied\n${text}`) }],
    };
    await run(["backup", "--out", saved, "-a", address, ...TIMEOUT]);
    backend.replicated = replicated;
    const yaml = parseDocument(text);
    yaml.setIn(["groups", "shop", "mode"], "observe");
    const words = ["--from", saved, "--config", first, "--witness", "w-a", "--data", `${first}.data`];
    for (const version of [7, 1]) {
      yaml.set("version", version);
      writeFileSync(first, String(yaml));
      assert.match((await run(["restore", ...words])).stderr, /outdated.*config show --from/);
    }
    const { stdout } = await run(["config", "show", "--from", saved]);
    assert.match(stdout, /^# as applied.*^version: 1\b/ms);
    for (const { peers } of replicated.config?.witnesses ?? []) assert.ok(stdout.includes(peers[0] ?? "?"));
    assert.match((await run(["config", "show", "--from", file])).stderr, /unknown_version/);
  });

  it("refuses a document that is not newer than the backup or has its name, and a witness that is not in it", async () => {
    const old = join(directory, "old.yaml");
    writeFileSync(old, readFileSync(config, "utf8").replace("version: 7", "version: 1"));
    const data = join(directory, "refused");
    const clusterOfBackup = (await readBackup(file)).header.cluster;
    mkdirSync(data);
    const words = ["restore", "--from", file, "--data", data];
    const stale = await run([...words, "--config", old, "--witness", "w-a"]);
    assert.equal(stale.exit, 78, stale.stderr);
    assert.match(stale.stderr, /restore_version/);
    const same = join(directory, "same.yaml");
    writeFileSync(same, readFileSync(config, "utf8").replace(/^cluster: .*/m, `cluster: ${clusterOfBackup}`));
    const twin = await run([...words, "--config", same, "--witness", "w-a"]);
    assert.equal(twin.exit, 78, twin.stderr);
    assert.match(twin.stderr, /restore_cluster/);
    const stranger = await run([...words, "--config", config, "--witness", "w-x"]);
    assert.equal(stranger.exit, 78, stranger.stderr);
    assert.deepEqual(readdirSync(data), []);
  });
});
