/** What an operator does to a deployment whose machines are added, replaced, restored or cloned. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { parse, stringify } from "yaml";
import type { GroupReport } from "../../../src/core/model/admin.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";
import { startWebhookReceiver } from "./listeners.js";
import {
  type Deployment,
  type DeploymentOptions,
  PLACES,
  type Place,
  withDeployment,
} from "./tickets/deployment.js";
import type { Host } from "./tickets/host.js";
import type { HostName } from "./tickets/network.js";
import { GROUP, skipTickets } from "./tickets/scene.js";
import type { Unit } from "./tickets/unit.js";
import type { Answer } from "./tickets/witnessed.js";

export const OPTIONS = { skip: skipTickets(), timeout: 900_000 };
/** Long enough for a busy machine. */
export const LEASE_MS = 5000;
/** The further machine's number in the lab. */
export const FURTHER = 4;
export const AGENT_STATE = "/var/lib/pointsman-agent";

const AGENT_FILE = "/etc/pointsman/agent.yaml";
const SECOND_ADDRESS = "10.60.0.101";

interface Setup extends Pick<DeploymentOptions, "service"> {
  /** Settings of the group. */
  readonly group?: object;
}

/** Waits for a notification whose text matches. */
type Notified = (wanted: RegExp) => Promise<string>;

/** Runs `body` with a deployment that has room for a further machine, and a webhook with the default events. */
export function withCluster(
  t: TestContext,
  { group, ...more }: Setup,
  body: (on: Deployment, notified: Notified) => Promise<void>,
): Promise<void> {
  let texts = (): string[] => [];
  const edit: DeploymentOptions["edit"] = async (document, { lab }) => {
    const receiver = await startWebhookReceiver(lab.managementHost);
    t.after(() => receiver.close());
    texts = () => receiver.received.map((one) => JSON.stringify(one.body));
    document.notify = { chat: { webhook: receiver.url, gather: "100ms" } };
    document.timings = { lease: `${LEASE_MS}ms` };
    document.groups[GROUP] = { ...document.groups[GROUP], stability: "1s", holdDown: "1s", ...group };
  };
  const notified: Notified = (wanted) =>
    until(`a notification says ${wanted}`, () => texts().find((text) => wanted.test(text)));
  return withDeployment({ root: THIS, others: 1, edit, ...more }, (on) => body(on, notified));
}

/** Runs `pointsman` at a terminal of that host, and returns its output. */
export async function typeAt(on: Deployment, place: Place, words: string, wantedExit = 0): Promise<string> {
  const { exit, output } = await on.host(place).type(`pointsman ${words}`);
  assert.equal(exit, wantedExit, output);
  return output;
}

/** Waits until the group is not ready for that reason, and returns the message. */
export async function obstacle(on: Deployment, code: string, among = PLACES): Promise<string> {
  const find = ({ readiness }: GroupReport) =>
    readiness?.state === "ready" ? undefined : readiness?.obstacles.find((one) => one.code === code);
  const report = await on.report(`not ready with ${code}`, (one) => find(one) !== undefined, among);
  return find(report)?.message ?? "";
}

/** Unlike `ready`, it accepts a group that is not ready for a failover. `isServed`: the test's own client. */
export async function settled(
  on: Deployment,
  among = PLACES,
  isServed = () => on.isServed(),
): Promise<GroupReport> {
  const report = await on.report(
    "both sites are up, and the failsafe is available",
    ({ failsafe, sites, group }) =>
      failsafe?.state === "available" &&
      group.plan?.status !== "running" &&
      sites.every(({ verdict }) => verdict === "up"),
    among,
  );
  await on.expectTrueStatus("served", among, { isServed });
  return report;
}

export function editAgentFile(host: Host, changes: object): void {
  const file = host.outside(AGENT_FILE);
  writeFileSync(file, stringify({ ...parse(readFileSync(file, "utf8")), ...changes }));
}

/** Changes a site's `agents` with `config apply`, at b. */
export async function listAgents(
  on: Deployment,
  site: HostName,
  agents: readonly string[],
  flags = "",
): Promise<void> {
  const document = parse(await typeAt(on, "b", "config show 2>/dev/null"));
  document.groups[GROUP].sites[site].agents = agents;
  writeFileSync(on.host("b").outside("/etc/pointsman/next.yaml"), stringify(document));
  await typeAt(on, "b", `config apply /etc/pointsman/next.yaml --yes ${flags}`);
}

/** Gives site a the agent a2, with an address of its own, and waits until it serves. `flags`: for `config apply`. */
export async function addSecondHost(
  on: Deployment,
  flags = "",
): Promise<{ readonly agent: Unit; readonly kernel: readonly Answer[] }> {
  const { host, agent } = await on.addHost("a2", FURTHER, "a");
  const addresses = { address: `${SECOND_ADDRESS}/24`, interface: "lan0" };
  editAgentFile(host, { groups: { [GROUP]: { addresses } } });
  const kernel = on.watchKernel(FURTHER, SECOND_ADDRESS);
  await agent.start();
  await listAgents(on, "a", ["a", "a2"], flags);
  await until("a2 serves", () => kernel.length > 0);
  return { agent, kernel };
}

/** Starts witnesses on empty disks after a takeover at w-a, and waits until they vote. */
export async function rejoinEmpty(on: Deployment, places: readonly Place[]): Promise<void> {
  for (const place of places) {
    rmSync(on.host(place).outside("/var/lib/pointsman"), { recursive: true });
    await on.witness(place).start();
  }
  const isWhole = async () => /(^\W*w-[abc] .*\bvoter\b.*\n){3}/m.test(await typeAt(on, "a", "members"));
  await until("three witnesses vote", isWhole, { everyMs: 3000 });
}

export async function leaderless(on: Deployment, place: Place): Promise<void> {
  await until(`w-${place} has no leader`, async () => (await on.status(place)).raft.leader === null);
}
