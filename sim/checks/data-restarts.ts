/** The history has no more restarts of a database than its agents have found it stopped (S12). */
import { isNote } from "../../src/core/model/record.js";
import type { AuditRecord } from "../../src/core/model/state.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

export function isRestart({ kind, message }: AuditRecord): boolean {
  return isNote({ kind }) && / has (restarted the database|recovered from a crash) /.test(message);
}

export function watchRestarts(world: World, hosts: Hosts): void {
  if (!hosts.hasData) return;
  let stops = 0;
  const stopped = new Map<Host, Set<string>>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    if (input.kind !== "data_read") return;
    const groups = stopped.get(host) ?? new Set<string>();
    stopped.set(host, groups);
    if (input.facts.role !== "stopped") groups.delete(input.group);
    else if (!groups.has(input.group)) {
      groups.add(input.group);
      stops++;
    }
  };
  world.watch({
    onState: ({ witness }) => {
      const history = witness?.state.history ?? [];
      const last = history.at(-1);
      if (last === undefined || !isRestart(last)) return;
      // A group that is removed and added again forgets which restarts it has recorded.
      const since = history.findLastIndex(({ kind }) => kind === "config");
      const told = history.slice(since + 1).filter(isRestart).length;
      if (told > stops)
        throw new Violation("S12 RestartToldOnce", `${stops} stops have ${told} records of a restart`);
    },
  });
}
