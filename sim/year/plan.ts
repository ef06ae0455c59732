/** Draws the plan of a year: a small cluster with agents, the operator's acts, and the faults that come meanwhile. */
import { LOSSES, STOPS_MS } from "../config-edits.js";
import { Dice } from "../dice.js";
import { type ClusterShape, SMALL_CLUSTER } from "../document.js";
import type { Plan } from "../fault-plan.js";
import { DATA_KINDS, FAILSAFE_KINDS, kindsIn } from "../faults/all.js";
import { drawFault, faultTargetsOf, LASTING_KINDS } from "../faults/draw.js";
import type { FaultKind } from "../faults/faults.js";
import { drawActs } from "./acts.js";

/** The usual length of an act. Unit: ms. */
const ACT_MS = 5000;

export function drawYearPlan(seed: number): Plan {
  const dice = new Dice(seed, "year plan");
  const acts = drawActs(dice);
  const cluster = drawCluster(dice, acts.some(({ kind }) => kind === "remove group") ? 0.5 : 0.25);
  const { dataLoss, stopMs } = cluster;
  const targets = faultTargetsOf(cluster, dice);
  const possible: FaultKind[] = [
    ...kindsIn(targets),
    ...FAILSAFE_KINDS,
    ...(dataLoss === undefined ? ["reboot" as const] : DATA_KINDS),
    ...(stopMs === undefined ? [] : (["services_fail", "deadline_pause"] as const)),
  ];
  const kinds = possible.filter((kind) => !LASTING_KINDS.includes(kind) && dice.chance(0.35));
  const stormMs = ACT_MS * acts.length;
  const count = dice.chance(0.25) ? 0 : dice.spread(2, 25);
  const faults = Array.from({ length: count }, () =>
    drawFault(dice, targets, ["service", ...kinds], stormMs),
  );
  const isObserved = dataLoss === undefined && stopMs === undefined && dice.chance(0.4);
  return {
    format: 1,
    seed,
    cluster,
    loss: dice.pick([0, 0, 0, 0, 0.02, 0.1]),
    delayMs: dice.pick([
      [1, 2],
      [5, 15],
      [5, 60],
    ]),
    diskMs: dice.pick([
      [0, 5],
      [0, 5],
      [2, 80],
    ]),
    stormMs,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    ending: { kind: "year", acts, ...(isObserved && { isObserved }) },
    ...(isObserved && { served: dice.pick(targets.sites) }),
  };
}

function drawCluster(dice: Dice, dataShare: number): ClusterShape {
  const groups = dice.pick([1, 1, 1, 2]);
  const agents = dice.pick([1, 1, 2]);
  const [hasServices, hasData] = [dice.chance(0.3), dice.chance(dataShare)];
  return {
    ...SMALL_CLUSTER,
    sites: dice.pick([2, 2, 3]),
    groups,
    agents,
    tickMs: 50,
    oneCheck: true,
    fence: dice.chance(0.5),
    approve: dice.chance(0.1),
    smallLogs: dice.chance(0.3),
    ...(groups > 1 && dice.chance(0.5) && { together: dice.pick(["chain", "with"] as const) }),
    ...(dice.chance(0.45) && { failsafe: "always" as const }),
    ...(dice.chance(0.1) && { powerOff: true }),
    ...(dice.chance(0.1) && { relayedOnly: true }),
    ...(hasServices && { stopMs: dice.pick(STOPS_MS) }),
    ...(hasData && { dataLoss: dice.pick(LOSSES) ?? "none" }),
    ...(!hasServices && !hasData && dice.chance(0.3) && { anyAgent: true }),
  };
}
