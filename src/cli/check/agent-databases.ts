/** `pointsman agent check` for `database`: the server's settings, and what it needs of systemd. */

import { openDatabases } from "../../agent/databases.js";
import { unitFaults } from "../../agent/host/database-units.js";
import type { AgentConfig } from "../../config/agent-file.js";
import { messageOf } from "../../runtime/failure.js";
import { type HostFinding, warning } from "./finding.js";

export async function checkDatabases(config: AgentConfig): Promise<HostFinding[]> {
  const databases = await openDatabases(config);
  const findings: HostFinding[] = [];
  for (const resources of config.groups) {
    const database = databases.get(resources.group);
    if (database === undefined) continue;
    const what = `database of ${resources.group}`;
    const units = await unitFaults(resources, database.writablePaths).catch((thrown: unknown) => [
      { message: messageOf(thrown) },
    ]);
    const faults = await database.check(null);
    // Only a running agent is told the group's `loss`.
    const more = (await database.check(true)).filter(
      (one) => !faults.some(({ message }) => message === one.message),
    );
    const found = [
      ...faults.map(({ message, blocks }) => ({ what, problem: message, isNeeded: blocks })),
      ...more.map(({ message }) => warning(`${what}, if it has \`loss: none\``, message)),
      ...units.map(({ message }) => ({ what, problem: message, isNeeded: true })),
    ];
    await database.close();
    const limit = database.whyAsynchronous === null ? "" : ", unless the group has `loss: none`";
    findings.push(...(found.length > 0 ? found : [{ what: what + limit, problem: null, isNeeded: true }]));
  }
  return findings;
}
