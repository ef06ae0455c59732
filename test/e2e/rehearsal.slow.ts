/**
 * Does the simulator tell the truth? The example's disaster is rehearsed, and then had: the same document (its
 * addresses apart) on real witnesses in network namespaces, the same lines cut. Both must end with the same primary
 * after the same switch with the same steps, each within what the scenario expects.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { rehearse } from "../../sim/rehearsal/rehearsal.js";
import { parseScenario } from "../../sim/rehearsal/scenario.js";
import { connectAdmin } from "../../src/client/connection.js";
import { loadConfig } from "../../src/config/config.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { GroupState, Plan } from "../../src/core/model/state.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { until } from "../support/until.js";
import { COMMAND } from "./harness/cluster.js";

const EXAMPLE = fileURLToPath(new URL("../../../examples/three-sites/", import.meta.url));
const SERVICE = fileURLToPath(new URL("../../src/cli/demo/service.js", import.meta.url));
const SITES = ["a", "b", "c"];

/** The example's document with the addresses of the lab; people's port is on the management link, whatever is cut. */
function documentFor(lab: NetLab): string {
  let text = readFileSync(`${EXAMPLE}topology.yaml`, "utf8");
  for (const [i] of SITES.entries()) {
    const site = i + 1;
    text = text
      .replaceAll(`10.${site}.0.5:7401`, `${lab.managementAddress(site)}:7401`)
      .replaceAll(`10.${site}.0.5`, lab.address(site))
      .replaceAll(`10.${site}.0.10`, lab.address(site, 0, 1));
  }
  return text;
}

/** What a switch was, without its times. */
function essence(plan: Plan | null): object {
  assert.ok(plan !== null);
  const { kind, from, to, epoch, status, steps } = plan;
  return { kind, from, to, epoch, status, steps: steps.map(({ step, status: ended }) => `${step} ${ended}`) };
}

async function groupAt(config: ClusterConfig, witness: string): Promise<GroupState> {
  const admin = config.witnesses.find(({ id }) => id === witness)?.admin ?? "";
  const connection = await connectAdmin(admin, 2000);
  try {
    const answer = await connection.request({ kind: "status", linearizable: false }, 5000);
    assert.ok(answer.kind === "status");
    const report = answer.status.groups[0];
    assert.ok(report !== undefined, "no document is replicated yet");
    return report.group;
  } finally {
    connection.close();
  }
}

test("an isolated primary is left on real witnesses as the rehearsal said, and nothing moves back by itself", {
  skip: skipWithoutNetns(),
}, async () => {
  const directory = temporaryDirectory("rehearsal");
  const lab = NetLab.create({ sites: SITES.length, addresses: 2, management: true });
  const children: ChildProcess[] = [];
  try {
    const file = join(directory, "topology.yaml");
    writeFileSync(file, documentFor(lab));
    const loaded = await loadConfig(file);
    assert.ok(loaded.kind === "accepted");
    const { config } = loaded;
    const lines = parseScenario(readFileSync(`${EXAMPLE}isolate-primary.txt`, "utf8"), config);
    const rehearsal = rehearse(config, lines, 1);
    assert.ok(rehearsal.ok, JSON.stringify(rehearsal.verdicts));
    const [rehearsed, ...others] = rehearsal.switches;
    assert.ok(rehearsed !== undefined && others.length === 0);

    for (const [i, name] of SITES.entries()) {
      for (const port of ["80", "8080"])
        children.push(
          lab.spawn(i + 1, process.execPath, [SERVICE, port, `${name}/${port}`, lab.address(i + 1, 0, 1)], {
            stdio: "ignore",
          }),
        );
      const data = join(directory, `w-${name}`);
      const words = ["run", "--config", file, "--witness", `w-${name}`, "--data", data];
      children.push(lab.spawn(i + 1, process.execPath, [COMMAND, ...words], { stdio: "ignore" }));
    }
    const primaryIs = (witness: string, site: string): Promise<GroupState> =>
      until(`${site} is primary in the eyes of ${witness}`, async () => {
        const group = await groupAt(config, witness);
        const isThere = group.ticket.status === "held" && group.ticket.site === site;
        return isThere && group.plan?.status === "done" ? group : null;
      });
    await primaryIs("w-b", "a");
    // As the rehearsal assumes: the standby has been up for long, and the last switch is over.
    const { stabilityMs = 0, holdDownMs = 0 } = config.groups[0] ?? {};
    await new Promise((resolve) => setTimeout(resolve, Math.max(stabilityMs, holdDownMs) + 1000));

    lab.isolate(1);
    const moved = await primaryIs("w-b", "b");
    assert.deepEqual(essence(moved.plan), essence(rehearsed.plan));
    lab.heal();
    // The former primary learns it, and stays what it is.
    await primaryIs("w-a", "b");
    const [ended] = rehearsal.groups;
    const group = await groupAt(config, "w-a");
    assert.deepEqual([group.ticket.site, group.lastEpoch], [ended?.ticket.site, ended?.lastEpoch]);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    lab.destroy();
    removeDirectory(directory);
  }
});
