/**
 * What a rejoin sets aside is reported, and only once (S12). Compares the history with what the simulated databases
 * have found; notifications.ts follows each record from there to the receivers.
 */
import { isNote } from "../../src/core/model/record.js";
import { type AuditRecord, EMPTY_STATE, type State } from "../../src/core/model/state.js";
import { demand } from "../demand.js";
import type { Database } from "../hosts/database.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const TOLD_WITHIN_MS = 10_000;

export function isFinding({ kind, message }: AuditRecord): boolean {
  return isNote({ kind }) && message.includes(". The rejoin of ");
}

/** Call the result when witnesses and agents are healed. */
export function watchSetAside(world: World, hosts: Hosts): () => void {
  /** By site and id: the log's index when an agent first read that finding. */
  const found = new Map<string, number>();
  const told: AuditRecord[] = [];
  let newest: State = EMPTY_STATE;
  if (!hosts.hasData) return () => undefined;

  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    if (!("facts" in input) || input.facts.diverged === undefined) return;
    const key = `${host.site} ${input.facts.diverged.id}`;
    if (!found.has(key)) found.set(key, newest.appliedIndex);
  };
  world.watch({
    onState: ({ witness }) => {
      const { appliedIndex } = newest;
      if (witness === null || witness.state.appliedIndex <= appliedIndex) return;
      newest = witness.state;
      told.push(...newest.history.filter((record) => record.index > appliedIndex && isFinding(record)));
      if (told.length > found.size)
        throw new Violation("S12 SetAsideToldOnce", `${found.size} findings have ${told.length} records`);
    },
  });

  const isTold = ({ site, diverged }: Database): boolean =>
    diverged === undefined ||
    told.some(
      ({ index, message }) =>
        index > (found.get(`${site} ${diverged.id}`) ?? Infinity) &&
        message.includes(` had ${diverged.transactions ?? "uncounted"} transaction`) &&
        message.includes(`The rejoin of ${site} `),
    );
  return () => {
    demand(world, "S12 SetAsideIsTold", TOLD_WITHIN_MS, "the history has what each rejoin set aside", () =>
      Object.keys(newest.groups).every((group) => hosts.databases(group).every(isTold)),
    );
  };
}
