/** The real command and the dashboard's renderer, asking a simulated cluster. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { Violation } from "../../sim/violation.js";
import { probeDatabases } from "../../sim/world/database-checks.js";
import { World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { AdminRequest, AdminResponse, GroupReport } from "../../src/core/model/admin.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { NO_GROUPS } from "../../src/core/model/status/status-filter.js";
import { Renderer } from "../../src/dashboard/server/renderer.js";
import type { Frame, GroupView } from "../../src/dashboard/server/view.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { SampleBackend } from "../witness/admin/samples.js";
import { run } from "./command.js";

/** A cluster in which site a serves. Commands go to w-b, and virtual time passes with each request. */
export async function cluster(
  context: TestContext,
  shape: Partial<ClusterShape> = {},
  isObserved = false,
  more: Partial<ClusterConfig> = {},
  release = THIS_RELEASE,
) {
  const plain = documentOf({ ...SMALL_CLUSTER, agents: 1, tickMs: 50, ...shape });
  const groups = plain.groups.map((group) => ({ ...group, mode: isObserved ? "observe" : group.mode }));
  const config = { ...plain, groups, ...more };
  const world = new World({ seed: 3, config, loss: 0, delayMs: [1, 5], release });
  const hosts = new Hosts(world);
  if (shape.dataLoss !== undefined) probeDatabases(world, hosts);
  hosts.hasDirectPath = shape.relayedOnly !== true;
  let asked = "w-b";
  const answer = (request: AdminRequest): AdminResponse => {
    const answers: AdminResponse[] = [];
    world.request(world.process(asked), request, (one) => answers.push(one));
    world.runUntil(() => answers.length > 0, 10_000);
    world.run(500);
    return answers[0] ?? assert.fail("no answer");
  };
  // The server would turn a checker's objection into a failed call, which the command then repeats.
  const thrown: unknown[] = [];
  const backend = Object.assign(new SampleBackend(), {
    answer: (request: AdminRequest): AdminResponse => {
      try {
        return answer(request);
      } catch (error) {
        thrown.push(error);
        throw error;
      }
    },
  });
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log: SILENT_LOG,
    version: "0.1.0",
  });
  context.after(() => server.close(0));
  const command = async (line: string) => {
    const result = await run([...line.split(" "), "-a", `127.0.0.1:${server.port}`]);
    const violation = thrown.find((one) => one instanceof Violation);
    if (violation !== undefined) throw violation;
    return result;
  };
  const report = (): GroupReport => {
    const response = world.process(asked).witness?.status();
    return (response?.kind === "status" ? response.status.groups[0] : undefined) ?? assert.fail("no status");
  };
  if (shape.approve === true) {
    world.run(8000);
    await command("approve shop");
  }
  if (isObserved) world.outside.serve("shop", siteId("a"));
  else if (shape.agents !== 0) assert.ok(world.runUntil(() => hosts.open("shop").join() === "a", 30_000));
  world.run(8000);
  /** Looks only now and then, because a status costs more than an event. */
  const happens = (holds: () => boolean, withinMs: number): boolean => {
    for (let ms = 0; ms < withinMs && !holds(); ms += 25) world.run(25);
    return holds();
  };
  const printed = async (line: string): Promise<string> => (await command(line)).stdout;
  const renderer = new Renderer(() => {
    const witness = world.process(asked).witness ?? assert.fail(`${asked} does not run`);
    const response = witness.status(NO_GROUPS);
    const status = response.kind === "status" ? response.status : assert.fail("no status");
    const peers = world.processes.map(({ id, witness }) => ({ peer: id, lastHeardAgeMs: witness && 0 }));
    const now = { wallMs: Date.now(), clusterMs: status.clusterTimeMs, recordIndex: 0, release: "" };
    const { state } = witness;
    return { state, present: witness.present(), cluster: { status, config, peers, version: "" }, now };
  });
  /** What the dashboard of w-b sends to the page of shop. */
  const page = (epoch: number | null = null): Required<Frame> & { readonly detail: GroupView } =>
    JSON.parse(
      `{${Buffer.from(renderer.frame().whole)},"detail":${renderer.detail({ group: "shop", epoch })}}`,
    );
  return {
    world,
    hosts,
    address: `127.0.0.1:${server.port}`,
    get primary() {
      return hosts.host("a-1");
    },
    get standby() {
      return hosts.host("b-1");
    },
    command,
    printed,
    report,
    happens,
    page,
    /** Sends the following commands to that witness, and shows its dashboard. */
    turnTo(witness: string): void {
      asked = witness;
    },
  };
}
