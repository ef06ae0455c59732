/** Draws single faults for a cluster. */

import { allAgents } from "../../src/core/model/agents/lease.js";
import { targetKey } from "../../src/core/model/config.js";
import type { Dice } from "../dice.js";
import { type ClusterShape, documentOf } from "../document.js";
import { FAULTS } from "./all.js";
import type { Fault, FaultKind, FaultTargets } from "./faults.js";

/** After these faults, healing cannot restore the original cluster. */
export const LASTING_KINDS: readonly FaultKind[] = [
  "disk_lost",
  "disk_old",
  "disk_rot",
  "replace",
  "join",
  "document",
];

/** What there is to break in a cluster of that shape. */
export function faultTargetsOf(shape: ClusterShape, dice: Dice): FaultTargets {
  const { witnesses, sites, groups } = documentOf(shape);
  const ids = witnesses.map(({ id }) => id);
  return {
    witnesses: ids,
    sites: sites.map(({ id }) => id),
    groups: groups.map(({ id }) => id),
    targets: groups.flatMap(({ id, sites: at }) =>
      at.flatMap(({ site, targets }) => targets.map((target) => targetKey(id, site, target.id))),
    ),
    agents: allAgents(documentOf(shape)),
    expendable: dice.shuffled(ids).slice(0, Math.floor((ids.length - 1) / 2)),
  };
}

export function drawFault(
  dice: Dice,
  targets: FaultTargets,
  kinds: readonly FaultKind[],
  stormMs: number,
): Fault {
  const kind = dice.pick(kinds.flatMap((each) => Array.from({ length: FAULTS[each].weight }, () => each)));
  const { lastsMs } = FAULTS[kind];
  const params = FAULTS[kind].draw(dice, targets);
  const length = lastsMs === null ? {} : { forMs: dice.spread(...lastsMs) };
  return { atMs: dice.between(0, stormMs), ...length, kind, ...params } as Fault;
}
