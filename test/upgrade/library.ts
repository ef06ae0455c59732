/** A program that uses the `AdminClient` of a release: what each call gives it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { parseDocument } from "yaml";
import type * as library from "../../src/index.js";
import type { Cluster } from "../e2e/harness/cluster.js";
import { GROUP, type SiteName } from "../e2e/harness/document.js";
import { until } from "../support/until.js";
import { moduleOf, placesOf } from "./contract.js";
import type { Answer, Answers } from "./programs.js";

/** The client of the package in `root`, which asks the leader first. Logs in with the token, or else as the admin. */
export async function clientOf(root: string, cluster: Cluster, token?: string): Promise<library.AdminClient> {
  const { AdminClient } = await moduleOf<typeof library>(root, "index.js");
  const address = [cluster.place(await cluster.leader()).admin, ...cluster.adminAddresses];
  const login =
    token === undefined
      ? { identity: cluster.identityFile }
      : { token, caFile: join(cluster.tlsFolder, "ca.crt") };
  return new AdminClient({ address, by: "e2e", timeoutMs: 60_000, patienceMs: 60_000, ...login });
}

/** Switches over as soon as the site has been up for long enough, and waits for the end. */
export async function switchOver(
  client: library.AdminClient,
  group: string,
  to: SiteName,
): Promise<library.SwitchResult> {
  const accepted = await until(
    `a switchover of ${group} is accepted`,
    () => client.switchover({ group, to }),
    { everyMs: 250 },
  );
  return client.waitForSwitch(group, accepted);
}

/** Applies the configuration in force once more, with another priority for GROUP. */
export async function changePriority(client: library.AdminClient): Promise<library.Accepted> {
  const document = parseDocument(
    (await client.getConfig({ withDocument: true, linearizable: true })).document ?? "",
  );
  const path = ["groups", GROUP, "priority"];
  document.setIn(path, Number(document.getIn(path) ?? 0) + 1);
  return client.applyConfig({ document: String(document), despiteTrial: true });
}

/** Reads, writes and refusals, in a cluster with TLS that keeps its configuration. GROUP moves from site b to a. */
export async function libraryCalls(root: string, cluster: Cluster): Promise<Answers> {
  const client = await clientOf(root, cluster);
  const group = GROUP;
  const name = `token-${randomBytes(4).toString("hex")}`;
  const calls: Record<string, () => Promise<unknown>> = {
    plan: () => client.plan({ group, to: "a" }),
    switchover: () => switchOver(client, group, "a"),
    hold: () => client.hold({ group, reason: "a program" }),
    explain: () => explainHeld(client),
    resume: () => client.resume({ group }),
    beginMaintenance: () => client.setMaintenance({ site: "b", active: true }),
    status: () => client.status({ linearizable: true }),
    endMaintenance: () => client.setMaintenance({ site: "b", active: false }),
    grantAccess: () => client.grantAccess({ name, role: "operator" }),
    listAccess: () => client.listAccess(),
    revokeAccess: () => client.revokeAccess({ name }),
    applyConfig: () => changePriority(client),
    getConfig: () => client.getConfig(),
    members: () => client.members(),
    moves: () => client.moves({ group }),
    history: () => client.history({ limit: 1000 }),
    watch: () => watchHistory(client),
    backup: () => client.backup({ out: join(cluster.directory, `${name}.pmbackup`) }),
  };
  const refused: typeof calls = {
    approve: () => client.approve({ group }),
    reject: () => client.reject({ group, reason: "a program" }),
    abort: () => client.abort({ group }),
    beat: () => client.beat({ name: "nothing" }),
    promoteMember: () => client.promoteMember({ witness: "w-a" }),
    removeMember: () => client.removeMember({ witness: "nobody" }),
  };
  const answers = new Map<string, Answer>();
  for (const [what, call] of Object.entries(calls))
    answers.set(`AdminClient ${what}`, { exit: null, code: null, places: placesOf(await call()) });
  for (const [what, call] of Object.entries(refused))
    await assert.rejects(call, (error: library.AdminError) => {
      answers.set(`AdminClient ${what}`, { exit: null, code: error.code, places: placesOf(error) });
      return error.kind === "refused";
    });
  return answers;
}

/** A hold's times are absent until the leader has started its clock, a moment after the hold. */
function explainHeld(client: library.AdminClient): Promise<library.Explanation> {
  return until("the hold's clock has started", async () => {
    const explanation = await client.explain({ group: GROUP });
    return explanation.report.group.hold === undefined ? null : explanation;
  });
}

/** Every audit record so far, as events. */
async function watchHistory(client: library.AdminClient): Promise<library.WatchEvent[]> {
  const [last] = (await client.history({ limit: 1 })).records;
  assert.ok(last !== undefined);
  const events: library.WatchEvent[] = [];
  for await (const event of client.watch({ since: { index: 0 } })) {
    if (event.kind !== "audit") continue;
    events.push(event);
    if (event.record.index >= last.index) break;
  }
  return events;
}
