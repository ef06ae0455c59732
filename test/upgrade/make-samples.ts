/**
 * `npm run golden -- samples`: makes the latest release's archive in `samples/`, once for each release. Needs root.
 * The release's own witnesses, agents, command and library write the files; samples/README.md lists them.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, parseDocument, stringify } from "yaml";
import type * as leftFiles from "../../src/agent/leave/record.js";
import { epoch } from "../../src/core/base/ids.js";
import type { AdminClient } from "../../src/index.js";
import type { Cluster } from "../e2e/harness/cluster.js";
import { command } from "../e2e/harness/command.js";
import { GROUP, NAME, type Section } from "../e2e/harness/document.js";
import type { TicketsScene } from "../e2e/harness/tickets/scene.js";
import { temporaryDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { withAgents } from "./agents-scene.js";
import { SAMPLE_PARTS } from "./contents.js";
import { moduleOf } from "./contract.js";
import { changePriority, clientOf, switchOver } from "./library.js";
import { commandIn, THIS } from "./packages.js";
import { LATEST, samplesOf } from "./released.js";
import { expectSameStates, keepDataInMemory, Rolling } from "./rolling.js";

const archive = samplesOf(LATEST);
assert.ok(
  !existsSync(archive),
  `${archive} exists, and must stay as it is: add the new release to released.ts`,
);
const rolling = new Rolling(LATEST, THIS, console.log);
const root = rolling.roots.released;
keepDataInMemory();
const directory = temporaryDirectory("samples");
const copy = temporaryDirectory("samples");
const at = (name: string): string => join(directory, name);

function withFeatures(document: Section): Section {
  const features = parse(readFileSync(join(THIS, "test/upgrade/samples/features.yaml"), "utf8")) as Section;
  const witnesses = document["witnesses"] as Record<string, Section>;
  for (const group of Object.values(features["groups"] as Record<string, Record<string, unknown>>))
    group["fence"] ??= "none";
  return {
    ...document,
    ...features,
    witnesses: { ...witnesses, "w-a": { ...witnesses["w-a"], dashboard: "127.0.0.1:7403" } },
    groups: { ...(document["groups"] as Section), ...(features["groups"] as Section) },
  };
}

/** Puts many kinds of command into the log. */
async function operate(scene: TicketsScene, client: AdminClient): Promise<void> {
  const { cluster } = scene;
  for (const group of ["images", "partner", "guest"]) await cluster.settled("w-a", "a", group);
  const document = parseDocument(readFileSync(cluster.configFile, "utf8"));
  document.setIn(["groups", "files", "sites", "a", "records", NAME, "A"], "192.0.2.11");
  await client.applyConfig({ document: String(document), despiteTrial: true });
  for (const role of ["viewer", "operator", "heartbeat"] as const)
    await client.grantAccess({ name: `a-${role}`, role, expiresWallMs: Date.UTC(2999, 0) });
  for (const name of ["a-viewer", "operator/anna"]) await client.revokeAccess({ name });
  for (const group of ["database", "broken"]) await switchOver(client, group, "b");
  await client.hold({ group: "images", reason: "a sample", forMs: 3_600_000 });
  const invitation = { id: "0".repeat(64), name: "witness/w-d", key: "1".repeat(64), host: "192.0.2.4" };
  for (const stage of ["open", "used", "withdrawn"] as const)
    await client.recordInvitation({ ...invitation, stage });
  const { lastEpoch } = await cluster.group(await cluster.leader(), "guest");
  await client.leave({ groups: [{ group: "guest", epoch: lastEpoch }] });
  // One group fails over; another is on hold, and is then switched away from the dead site.
  await client.hold({ group: "files", reason: "a sample" });
  await cluster.kill("service-a");
  await cluster.settled("w-a", "b");
  await switchOver(client, "files", "b");
  scene.startService("a");
  await scene.calm();
  await client.setMaintenance({ site: "a", active: true, reason: "a sample" });
}

/** Stops w-c when it has caught up, and copies its data directory. */
async function storeWitness(cluster: Cluster, name: string): Promise<void> {
  await expectSameStates(cluster);
  await cluster.stop("w-c");
  cpSync(cluster.place("w-c").data, at(name), { recursive: true });
}

/** Has the agent hand over, as in a reload, and copies its data directory. */
async function storeAgent(cluster: Cluster, id: string, name: string): Promise<void> {
  process.kill(cluster.pid(id), "SIGUSR2");
  await until(`${id} has handed over`, () => !cluster.isRunning(id));
  cpSync(join(cluster.directory, id), at(name), { recursive: true });
}

/** A real departure would change this host's units, so the release's module writes the records without its agent. */
async function storeDepartures(dataDir: string): Promise<void> {
  const { recordLeft } = await moduleOf<typeof leftFiles>(root, "agent/leave/record.js");
  const { cluster, agent } = JSON.parse(readFileSync(join(dataDir, "epochs.json"), "utf8"));
  const owner = { cluster, agent, dataDir };
  const baseline = { epoch: epoch(3), reached: [{ id: "sample", length: 4096 }], lossBytes: 0 };
  await recordLeft(owner, "gone", { role: "standby", isDone: true, remark: "a sample" });
  await recordLeft(owner, "going", { role: "primary", isDone: false, baseline });
}

/** Starts w-c again, and fills the log until it compacts it. */
async function forceSnapshot(cluster: Cluster): Promise<void> {
  await cluster.startWitness("w-c");
  const client = await clientOf(root, cluster);
  const filler = Array.from({ length: 5 }, () => new Uint8Array(16_000));
  while (readdirSync(join(cluster.place("w-c").data, "snapshots")).length === 0)
    await client.exercise(filler);
}

async function restore(cluster: Cluster): Promise<void> {
  const document = parse(readFileSync(cluster.configFile, "utf8")) as object;
  const anew = join(cluster.directory, "anew.yaml");
  writeFileSync(anew, stringify({ ...document, cluster: "e2e-anew", version: 10 }));
  const words = ["--from", at("state.pmbackup"), "--config", anew, "--witness", "w-a"];
  const { exit, stderr } = await command(["restore", ...words, "--data", at("restored")], {
    script: commandIn(root),
  });
  assert.equal(exit, 0, stderr);
}

try {
  const environment = { SAMPLE_SECRET: "not-a-secret", SAMPLE_URL: "http://127.0.0.1:1/in" };
  const options = { tls: true, document: withFeatures, environment };
  await withAgents(rolling, options, async (scene) => {
    const { cluster } = scene;
    const client = await clientOf(root, cluster);
    await operate(scene, client);
    await storeWitness(cluster, "witness");
    await forceSnapshot(cluster);
    await client.setMaintenance({ site: "a", active: false });
    await changePriority(client);
    await switchOver(client, GROUP, "a");
    await client.backup({ out: at("state.pmbackup") });
    await storeWitness(cluster, "compacted");
    await storeAgent(cluster, "agent-b", "agent");
    await storeAgent(cluster, "agent-a", "primary");
    await storeDepartures(at("agent"));
    await restore(cluster);
  });
  // Each is read from a copy: reading may write.
  cpSync(directory, copy, { recursive: true });
  const contents: Record<string, unknown> = {};
  for (const [part, { path, read }] of Object.entries(SAMPLE_PARTS))
    contents[part] = await read(root, join(copy, path));
  writeFileSync(at("contents.json"), JSON.stringify(contents));
  execFileSync("tar", ["--owner=0", "--group=0", "-czf", archive, "-C", directory, "."]);
  console.log(archive);
} finally {
  for (const each of [directory, copy]) rmSync(each, { recursive: true, force: true });
}
