/**
 * Draws a fault plan from a seed. The seed first chooses which kinds of fault occur at all (swarm testing: a run in
 * which everything happens hides bugs that need a few specific faults), then how many faults, then each one.
 */

import { hasOnlyOutsiderFaults } from "./checks/hostile-outsiders.js";
import { LOSSES, STOPS_MS } from "./config-edits.js";
import { Dice } from "./dice.js";
import { BEATING, CHRONY_SLEW, type ClusterShape, documentOf, OPTIONAL } from "./document.js";
import type { Ending, Plan, ReadinessRound } from "./fault-plan.js";
import { DATA_KINDS, FAILSAFE_KINDS, HOSTILE_KINDS, kindsIn, OUTSIDER_KINDS } from "./faults/all.js";
import { drawFault, faultTargetsOf, LASTING_KINDS } from "./faults/draw.js";
import type { Fault, FaultKind, FaultTargets } from "./faults/faults.js";
import { type Ailment, CHORE_AILMENTS, WRITE_AILMENTS } from "./hosts/database.js";
import { drawPatiencePlan } from "./patience-rounds.js";
import { drawYearPlan } from "./year/plan.js";

export function drawPlan(seed: number): Plan {
  return withDefaultDrift(withShutdowns(withRequests(withClients(drawAnyPlan(seed)))));
}

/** Some clusters with agents state no drift. Their clocks are as wrong as the default of their first release allows. */
function withDefaultDrift(plan: Plan): Plan {
  if (!plan.cluster.agents || !new Dice(plan.seed, "clocks").chance(0.25)) return plan;
  const clockError = plan.faults.some(({ kind }) => kind === "release") ? 0.01 : CHRONY_SLEW;
  return { ...plan, cluster: { ...plan.cluster, clockError } };
}

function drawAnyPlan(seed: number): Plan {
  if (new Dice(seed, "year").chance(1 / 10)) return drawYearPlan(seed);
  if (new Dice(seed, "live service").chance(1 / 25)) return drawLivePlan(seed);
  if (new Dice(seed, "patience").chance(1 / 12)) return drawPatiencePlan(seed);
  return withUnitChanges(withData(withColdStandbys(drawWarmPlan(seed))));
}

/** In some small clusters with agents, units restart, stop and crash, or their agents only say so. */
function withUnitChanges(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "unit changes");
  const { agents, groups } = plan.cluster;
  if (!agents || groups > 3 || hasOnlyOutsiderFaults(plan) || !dice.chance(0.4)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const more = Array.from({ length: dice.between(2, 10) }, () =>
    drawFault(dice, targets, ["unit"], plan.stormMs),
  );
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** A plan of the wanted kind. With `data`, a seed that has no database borrows the faults of one that does. */
export function drawPlanOf(
  seed: number,
  only: { readonly hostile: boolean; readonly data?: boolean; readonly year?: boolean },
): Plan {
  if (only.year === true) return withShutdowns(withRequests(withClients(drawYearPlan(seed))));
  if (only.hostile) return withClients(drawHostilePlan(seed));
  const dice = new Dice(seed, "borrowed plan");
  let plan = drawPlan(seed);
  while (only.data === true && plan.cluster.dataLoss === undefined) plan = drawPlan(dice.between(1, 1e9));
  return { ...plan, seed };
}

/**
 * Small clusters of every kind get receivers and a long outage, and most of them a client check, which usually passes
 * through a shut gate.
 */
function withClients(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "clients");
  if (plan.cluster.groups > 3) return plan;
  if (!dice.chance(plan.cluster.agents ? 0.5 : 0.1)) return plan;
  const check = dice.chance(0.7) && { client: true, allowsWitnesses: dice.chance(0.8) };
  return { ...plan, cluster: { ...plan.cluster, notify: true, ...check }, longOutage: true };
}

/** Half of the clusters with agents drain requests. */
function withRequests(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "requests");
  if (!plan.cluster.agents || !dice.chance(0.5)) return plan;
  return { ...plan, cluster: { ...plan.cluster, requests: dice.pick(["only", "with_hooks"] as const) } };
}

/** In half of the small clusters with agents, hosts shut down in order, sometimes two at once. */
function withShutdowns(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "shutdowns");
  const { agents, groups } = plan.cluster;
  if (!agents || groups > 3 || hasOnlyOutsiderFaults(plan) || !dice.chance(0.5)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const draw = (): Fault => drawFault(dice, targets, ["shutdown"], plan.stormMs);
  const more = Array.from({ length: dice.between(2, 6) }, draw).flatMap((first) => {
    const atMs = Math.min(plan.stormMs, first.atMs + dice.between(0, 600));
    return dice.chance(0.2) ? [first, { ...draw(), atMs }] : [first];
  });
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** In many small clusters with agents the first group has a database. Often little else goes wrong. */
function withData(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "data");
  const { agents, groups, anyAgent, cold } = plan.cluster;
  const { kind } = plan.ending;
  if (!agents || groups > 3 || cold || hasOnlyOutsiderFaults(plan)) return plan;
  if (kind === "readiness" || kind === "none" || !dice.chance(0.3)) return plan;
  // Sites that elect their own leader cannot keep `loss: none`.
  const losses = LOSSES.filter((loss) => !anyAgent || loss !== null);
  const dataLoss = dice.pick(losses) ?? ("none" as const);
  const [crashes, isNew] = [
    new Dice(plan.seed, "crashes"),
    !plan.faults.some(({ kind }) => kind === "release"),
  ];
  const cluster = {
    ...plan.cluster,
    dataLoss,
    ...(dataLoss === "none" && new Dice(plan.seed, "strict").chance(0.4) && { dataStrict: true }),
    ...(isNew && dataLoss === "none" && crashes.chance(0.3) && { dataConfirmsCrash: true }),
    // Few faults outlast the default.
    ...(isNew && dataLoss !== "none" && crashes.chance(0.7) && { dataWaitMs: crashes.pick([0, 0, 2000]) }),
    ...(dataLoss !== "none" &&
      !anyAgent &&
      new Dice(plan.seed, "buffers").chance(0.5) && { dataBufferMs: 500 }),
    promotionChecks: false,
  };
  const targets = faultTargetsOf(cluster, dice);
  const stormMs = Math.max(plan.stormMs, 25_000);
  const others = [
    "service",
    "site_apart",
    "site_link",
    "agent_crash",
    "agent_restart",
    "group_hook",
  ] as const;
  const chosen = [...DATA_KINDS, ...others, "deadline_pause" as const].filter(() => dice.chance(0.7));
  const draw = (count: number, ...kinds: FaultKind[]): Fault[] =>
    Array.from({ length: count }, () => drawFault(dice, targets, kinds, stormMs));
  const changes = draw(anyAgent ? 0 : dice.pick([0, 0, 0, 6]), "apply").map(
    (fault) => ({ ...fault, edit: "loss" }) as Fault,
  );
  // Switchovers to whichever site can take one, most with a fault in their midst.
  const moves = Array.from({ length: dice.between(0, 8) }, () => dice.between(0, stormMs)).flatMap((atMs) => [
    ...targets.sites.map(
      (to): Fault => ({ atMs, kind: "data_move", wish: "switchover", to, at: dice.pick(targets.witnesses) }),
    ),
    ...draw(dice.between(0, 2), "crash", ...chosen).map((fault) => ({
      ...fault,
      atMs: atMs + dice.between(0, 1500),
    })),
  ]);
  const isCalm = dice.chance(0.6);
  const kept = plan.faults.filter(
    (fault) => ![...LASTING_KINDS, "agent_older"].includes(fault.kind) && (!isCalm || dice.chance(0.1)),
  );
  // Most runs should get as far as a primary with standbys.
  const quietMs = dice.pick([0, 5000, 5000, 5000]);
  const faults = [
    ...kept,
    ...changes,
    ...moves,
    ...longAilments(new Dice(plan.seed, "write failures"), WRITE_AILMENTS, targets.sites, stormMs),
    ...longAilments(new Dice(plan.seed, "chores"), CHORE_AILMENTS, targets.sites, stormMs),
    ...freezes(new Dice(plan.seed, "freezes"), targets.sites),
    ...draw(dice.spread(3, 30), "data_move", ...chosen),
  ]
    .map((fault) => ({ ...fault, atMs: fault.atMs + quietMs }))
    .sort((a, b) => a.atMs - b.atMs);
  const ending: Ending = { kind: kind === "restore" || kind === "takeover" ? "restore" : "data" };
  return { ...plan, cluster, stormMs: stormMs + quietMs, faults, ending, ...(isCalm && { loss: 0 }) };
}

/** A server freezes early, for about as long as its agent waits. */
function freezes(dice: Dice, sites: readonly string[]): Fault[] {
  if (!dice.chance(0.3)) return [];
  const [atMs, forMs] = [dice.between(0, 1000), dice.between(18_000, 24_000)];
  return [
    {
      kind: "data_ailment",
      site: dice.pick([...sites, ...sites.slice(0, 1)]),
      ailment: "frozen",
      atMs,
      forMs,
    },
  ];
}

/** Many last long enough to be reported, which the other ailments seldom do. */
function longAilments(
  dice: Dice,
  ailments: readonly Ailment[],
  sites: readonly string[],
  stormMs: number,
): Fault[] {
  return Array.from({ length: dice.pick([0, 0, 3, 6]) }, () => ({
    kind: "data_ailment",
    site: dice.pick(sites),
    ailment: dice.pick(ailments),
    atMs: dice.between(0, stormMs / 2),
    forMs: dice.between(1000, 20_000),
  }));
}

/** In some small clusters a service runs only at the primary. A cause that hits it everywhere cannot be seen then. */
function withColdStandbys(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "cold standbys");
  if (plan.cluster.groups > 3 || !dice.chance(0.1)) return plan;
  // These plans demand quick switches, but a hostile service delays its own `verify`.
  if (hasOnlyOutsiderFaults(plan)) return plan;
  const ending = plan.ending.kind === "heal" ? { ...plan.ending, sharedCause: false } : plan.ending;
  return { ...plan, ending, cluster: { ...plan.cluster, cold: dice.pick(["refused", "silent"] as const) } };
}

function drawWarmPlan(seed: number): Plan {
  const dice = new Dice(seed, "hostile");
  if (dice.chance(1 / 8)) return drawHostilePlan(seed);
  if (new Dice(seed, "readiness").chance(1 / 8)) return drawReadinessPlan(seed);
  if (new Dice(seed, "takeover").chance(1 / 8)) return withServices(drawTakeoverPlan(seed));
  if (new Dice(seed, "together").chance(1 / 10))
    return withReceivers(
      withChanges(withServed(withServices(withFailsafe(withOptions(withHolds(drawTogetherPlan(seed))))))),
    );
  const plan = withEndedProcesses(
    withFailsafe(
      withOptions(withManyGroups(withAccess(withLackedMeans(withReleases(withHolds(drawMixedPlan(seed))))))),
    ),
  );
  return withReceivers(
    withChanges(withServices(withServed(dice.chance(0.3) ? { ...plan, ...withHostile(plan, dice) } : plan))),
  );
}

/** A few groups move together. Often little else goes wrong, so that there are many moves. */
function drawTogetherPlan(seed: number): Plan {
  const dice = new Dice(seed, "together plan");
  const plan = drawMixedPlan(seed);
  const together = dice.pick(["chain", "chain", "star", "with"] as const);
  const cluster = { ...plan.cluster, groups: dice.pick([2, 3, 3]), together, tickMs: 50 };
  const targets = faultTargetsOf(cluster, dice);
  const stormMs = Math.max(plan.stormMs, 15_000);
  const kinds = ["service", "ask", "group_hook", "maintenance", "names_edited"] as const;
  const more = Array.from({ length: dice.between(10, 40) }, () => drawFault(dice, targets, kinds, stormMs));
  const isCalm = dice.chance(0.5);
  const kept = isCalm ? plan.faults.filter(({ kind }) => kind === "crash") : plan.faults;
  const faults = [...kept, ...more].sort((a, b) => a.atMs - b.atMs);
  return { ...plan, cluster, stormMs, faults, loss: isCalm ? 0 : plan.loss };
}

/** Some failbacks have a window, some sites need only one of their agents, and some checks have `confirm`. */
function withOptions(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "options");
  const { cluster } = plan;
  const window = dice.chance(0.3) && cluster.failbackMs !== null ? { window: true } : {};
  const anyAgent = dice.chance(0.3) && cluster.agents === 2 ? { anyAgent: true } : {};
  const confirm = dice.chance(0.08) ? { confirmMs: dice.pick([0, 50, 100, 300, 400]) } : {};
  return withBursts(
    withHeartbeatsAndWeights({ ...plan, cluster: { ...cluster, ...window, ...anyAgent, ...confirm } }),
  );
}

/** Most clusters with agents get the faults that the failsafe is about, often with few others, and some its options. */
function withFailsafe(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "failsafe");
  if (!plan.cluster.agents || !dice.chance(0.75)) return plan;
  const failsafe = dice.pick([
    ...Array.from({ length: 15 }, () => null),
    "always",
    "always",
    "always",
    "off",
  ] as const);
  const options = { ...(failsafe !== null && { failsafe }), ...(dice.chance(0.25) && { powerOff: true }) };
  const cluster = {
    ...plan.cluster,
    ...options,
    ...(dice.chance(0.15) && { relayedOnly: true }),
  };
  const targets = faultTargetsOf(cluster, dice);
  const stormMs = Math.max(plan.stormMs, 15_000);
  const others = [
    "power_cut",
    "crash",
    "pause",
    "agent_crash",
    "agent_pause",
    "isolate",
    "ask",
    "service",
  ] as const;
  const kinds = ["agent_restart", ...[...FAILSAFE_KINDS, ...others].filter(() => dice.chance(0.5))] as const;
  const more = Array.from({ length: dice.spread(3, 30) }, () => drawFault(dice, targets, kinds, stormMs));
  if (dice.chance(0.5))
    more.push({ kind: "power_cut", atMs: dice.between(3000, 8000), forMs: dice.between(4000, 12_000) });
  const kept = dice.chance(0.4) ? plan.faults.slice(0, 2) : plan.faults;
  return { ...plan, cluster, stormMs, faults: [...kept, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** Many small clusters with agents have services. */
function withServices(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "services");
  const { agents, groups, anyAgent } = plan.cluster;
  if (!agents || groups > 3 || anyAgent || !dice.chance(0.45)) return plan;
  const cluster = { ...plan.cluster, stopMs: dice.pick(STOPS_MS) };
  const targets = faultTargetsOf(cluster, dice);
  const isTakeover = plan.ending.kind === "takeover";
  const stormMs = Math.max(plan.stormMs, isTakeover ? 0 : 20_000);
  const draw = (count: number, ...kinds: FaultKind[]): Fault[] =>
    Array.from({ length: count }, () => drawFault(dice, targets, kinds, stormMs));
  const more = [
    ...draw(dice.between(0, 6), "services_fail", "deadline_pause"),
    ...draw(dice.between(1, 6), "ask", "service", "site_apart", "agent_crash"),
  ];
  // Without `stop` no new primary starts its services, so such a run ends with its storm.
  const mayRemove = !isTakeover && dice.chance(0.15);
  const changes = draw(mayRemove || (!isTakeover && dice.chance(0.4)) ? dice.between(3, 10) : 0, "apply").map(
    (fault) => ({ ...fault, edit: mayRemove && dice.chance(0.4) ? "no stop" : "stop" }) as Fault,
  );
  const faults = [...plan.faults, ...more, ...changes].sort((a, b) => a.atMs - b.atMs);
  const isRestore = isTakeover && dice.chance(0.5);
  const ending: Ending = mayRemove ? { kind: "none" } : isRestore ? { kind: "restore" } : plan.ending;
  return { ...plan, cluster, stormMs, faults, ending };
}

/** In some small clusters a target sends heartbeats, or has a weight; that target then fails often. */
function withHeartbeatsAndWeights(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "heartbeats and weights");
  const [heartbeats, weights] = [dice.chance(0.06), dice.chance(0.06)];
  if (plan.cluster.groups > 30 || !(heartbeats || weights)) return plan;
  const cluster = { ...plan.cluster, ...(heartbeats && { heartbeats }), ...(weights && { weights }) };
  const all = faultTargetsOf(cluster, dice);
  const isChosen = (key: string): boolean =>
    (heartbeats && key.endsWith(BEATING.target)) || (weights && key.endsWith(OPTIONAL));
  const targets = { ...all, targets: all.targets.filter(isChosen) };
  const more = Array.from({ length: dice.between(2, 10) }, () =>
    drawFault(dice, targets, ["service"], plan.stormMs),
  );
  return { ...plan, cluster, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** In some clusters deployments hold groups, mostly for a set time, and often while another hold lasts. */
function withHolds(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "holds");
  if (!dice.chance(0.2)) return plan;
  const { groups, witnesses } = faultTargetsOf(plan.cluster, dice);
  const more = Array.from(
    { length: dice.between(2, 8) },
    (): Fault => ({
      atMs: dice.between(0, plan.stormMs),
      kind: "ask",
      wish: "hold",
      group: dice.pick(groups.slice(0, 2)),
      at: dice.pick(witnesses),
      patient: dice.chance(0.5),
      ...(dice.chance(0.85) ? { holdMs: dice.spread(100, 8000) } : {}),
    }),
  );
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** Links lose packets in bursts, mostly where checks have `confirm`. */
function withBursts(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "bursts");
  if (!dice.chance(plan.cluster.confirmMs === undefined ? 0.02 : 0.5)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const more = Array.from({ length: dice.between(1, 6) }, () =>
    drawFault(dice, targets, ["bursts"], plan.stormMs),
  );
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** On some hosts, a process that the agent watches exits. */
function withEndedProcesses(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "processes");
  if (!plan.cluster.agents || !dice.chance(0.08)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const more = Array.from({ length: dice.between(2, 8) }, () =>
    drawFault(dice, targets, ["process_ends"], plan.stormMs),
  );
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** In some clusters operators keep changing the configuration, while primaries fail and are switched over. */
function withChanges(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "config changes");
  if (plan.cluster.groups >= 100 || !dice.chance(0.15)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const more = [
    ...Array.from({ length: dice.spread(8, 60) }, () => drawFault(dice, targets, ["apply"], plan.stormMs)),
    ...Array.from({ length: dice.between(2, 8) }, () =>
      drawFault(dice, targets, ["service", "ask", "document"], plan.stormMs),
    ),
  ];
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** A live service gets agents during a storm that leaves the members as they are. */
function drawLivePlan(seed: number): Plan {
  const dice = new Dice(seed, "live plan");
  const mixed = drawMixedPlan(seed);
  const plan = withFailsafe({ ...mixed, cluster: { ...mixed.cluster, agents: mixed.cluster.agents || 1 } });
  return {
    ...plan,
    faults: plan.faults.filter(({ kind }) => !LASTING_KINDS.includes(kind)),
    served: dice.pick(faultTargetsOf(plan.cluster, dice).sites),
    ending: { kind: "enable", from: dice.pick(["observe", "unfenced"] as const) },
  };
}

/** A short storm that leaves the members as they are; then a takeover. */
export function drawTakeoverPlan(seed: number): Plan {
  const dice = new Dice(seed, "takeover plan");
  const plan = withFailsafe(withHolds(drawMixedPlan(seed)));
  const together =
    plan.cluster.groups > 1 && dice.chance(0.5) ? { together: dice.pick(["chain", "with"] as const) } : {};
  // A failback would move the groups while the machines return.
  const cluster = { ...plan.cluster, ...together, failbackMs: null };
  const stormMs = Math.min(plan.stormMs, 6000);
  const faults = plan.faults.filter(({ atMs, kind }) => atMs <= stormMs && !LASTING_KINDS.includes(kind));
  return withReceivers({ ...plan, cluster, stormMs, faults, ending: { kind: "takeover" } });
}

/** A short storm, with the faults that preflight checks look for; then rounds that put readiness to the test. */
function drawReadinessPlan(seed: number): Plan {
  const dice = new Dice(seed, "readiness plan");
  const plan = drawMixedPlan(seed);
  // A failback would move the group in the middle of a round.
  const cluster = { ...plan.cluster, groups: 1, failbackMs: null };
  const targets = faultTargetsOf(cluster, dice);
  const stormMs = Math.min(plan.stormMs, 8000);
  const standing: FaultKind[] = [
    "means",
    "hook",
    "names_refuse",
    "names_edited",
    "route_misread",
    ...(targets.agents.length > 0 ? ["host_unable" as const] : []),
  ];
  const isKept = (fault: Fault): boolean =>
    fault.atMs <= stormMs && !LASTING_KINDS.includes(fault.kind) && !JSON.stringify(fault).includes('"mail');
  const more = Array.from({ length: dice.between(0, 3) }, () => drawFault(dice, targets, standing, stormMs));
  const faults = [...plan.faults.filter(isKept), ...more].sort((a, b) => a.atMs - b.atMs);
  const refusals = new Dice(seed, "refusals");
  const rounds = Array.from({ length: 4 }, (): ReadinessRound => {
    const count = dice.pick([0, 1, 1, 2, 2, 3]);
    const breaks = Array.from({ length: count }, () =>
      dice.chance(0.2) ? drawNoVerdict(dice, targets) : [drawBreak(dice, targets, standing)],
    ).flat();
    const isRefusing = targets.agents.length > 0 && refusals.chance(0.25);
    return {
      faults: isRefusing ? [...breaks, drawFault(refusals, targets, ["host_refuses"], 0)] : breaks,
      fails: dice.pick(["service", "site"]),
    };
  });
  return { ...plan, cluster, stormMs, faults, ending: { kind: "readiness", rounds } };
}

/** One check, or all checks of a site, give no verdict at one witness or at all. */
function drawNoVerdict(dice: Dice, { targets, sites, witnesses }: FaultTargets): Fault[] {
  const site = dice.pick(sites);
  const chosen = dice.chance(0.5) ? [dice.pick(targets)] : targets.filter((one) => one.includes(`/${site}/`));
  const answers = [dice.pick(["unjudged", "unjudged", "blind"] as const)];
  const seenBy = dice.chance(0.6) ? { seenBy: dice.pick(witnesses) } : {};
  return chosen.map((target) => ({ atMs: 0, kind: "hostile_service", target, answers, ...seenBy }));
}

/** A fault that lasts a whole round and leaves a majority of the witnesses running. */
function drawBreak(dice: Dice, targets: FaultTargets, standing: readonly FaultKind[]): Fault {
  const kind = dice.pick([
    ...standing,
    "means",
    "means",
    "service",
    "service",
    "crash",
    "disk_full",
    "disk_stall",
    "ask",
  ] as const);
  const [witness = "", group = ""] = [dice.pick(targets.witnesses), targets.groups[0]];
  if (kind === "crash" || kind === "disk_stall")
    return { atMs: 0, kind, witness: dice.pick(targets.expendable) };
  if (kind === "disk_full")
    return { atMs: 0, kind, witness: dice.pick(targets.expendable), hasReserve: dice.chance(0.7) };
  if (kind === "ask") return { atMs: 0, kind, wish: "hold", group, at: witness, patient: true };
  if (kind !== "service") return drawFault(dice, targets, [kind], 0);
  const seenBy = dice.chance(0.6) ? { seenBy: witness } : {};
  return { atMs: 0, kind, target: dice.pick(targets.targets), state: "refused", ...seenBy };
}

/** Some clusters notify receivers. */
function withReceivers(plan: Plan): Plan {
  if (!new Dice(plan.seed, "notify").chance(0.25)) return plan;
  const client = plan.cluster.groups <= 3 && new Dice(plan.seed, "client check").chance(0.4);
  return { ...plan, cluster: { ...plan.cluster, notify: true, ...(client && { client }) } };
}

/** One seed in `oneOf` gets that many groups; the cost of a run is proportional to its number of groups. */
const LARGE = [
  { oneOf: 400, groups: [100, 300] },
  { oneOf: 40, groups: [3, 30] },
] as const;

/**
 * Some configurations have many groups, and many small ones get the behaviour of large ones: views are sent in parts,
 * and switches queue at the name server.
 */
function withManyGroups(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "many groups");
  const [least, most] = LARGE.find(({ oneOf }) => dice.chance(1 / oneOf))?.groups ?? [0, 0];
  const groups = dice.chance(0.5) ? most : dice.between(least, most);
  if (groups === 0) {
    const limit = plan.cluster.groups > 1 && dice.chance(0.5) ? { concurrency: 1 } : {};
    return { ...plan, cluster: { ...plan.cluster, smallParts: dice.chance(0.3), ...limit } };
  }
  // Many groups keep a disk busy, and two writes of the slowest kind in a row outlast an election timeout.
  const diskMs = [plan.diskMs[0], Math.min(plan.diskMs[1], 80)] as const;
  if (groups < 100)
    return { ...plan, diskMs, cluster: { ...plan.cluster, groups, concurrency: dice.between(2, 8) } };
  // Each report of an agent names every group: with hundreds a run would take many minutes.
  const cluster = { ...plan.cluster, groups, concurrency: 32, agents: 0 };
  const kinds = new Set([...kindsIn(faultTargetsOf(cluster, dice)), "means"]);
  return { ...plan, diskMs, cluster, faults: plan.faults.filter(({ kind }) => kinds.has(kind)) };
}

/** In some clusters tokens are granted, and tokens and certificates revoked, by people whose clocks differ. */
function withAccess(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "access");
  if (!dice.chance(0.2)) return plan;
  const { witnesses } = faultTargetsOf(plan.cluster, dice);
  const more = Array.from({ length: dice.between(5, 25) }, (): Fault => {
    const to = dice.pick(["ci", "grafana", "operator/anna", "admin/ben"]);
    const wish = to.includes("/") || dice.chance(0.4) ? "revoke" : "grant";
    const asked = {
      wish,
      to,
      wallMs: dice.between(1, 1000),
      group: "",
      at: dice.pick(witnesses),
      patient: false,
    } as const;
    return { kind: "ask", atMs: dice.between(0, plan.stormMs), forMs: 0, ...asked };
  });
  // Two machines race for each invitation, and come back after it has ended.
  for (const id of dice.chance(0.25) ? ["1", "2", "3"] : []) {
    let atMs = dice.between(0, plan.stormMs);
    for (const stage of ["open", "used", "used", "joined", "used"] as const) {
      const invitation = { id, name: `agent/${id}`, stage, key: dice.pick(["k1", "k2"]) };
      more.push({
        kind: "ask",
        atMs,
        forMs: 0,
        wish: "invite",
        invitation,
        group: "",
        at: dice.pick(witnesses),
        patient: false,
      });
      atMs = Math.min(plan.stormMs, atMs + dice.between(0, 1000));
    }
  }
  return { ...plan, faults: [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs) };
}

/** Some clusters take over names that were already set by hand. */
function withServed(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "served");
  if (!dice.chance(0.4)) return plan;
  return { ...plan, served: dice.pick(documentOf(plan.cluster).sites).id };
}

/** Some clusters are upgraded during all the other faults. */
function withReleases(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "releases");
  if (!dice.chance(0.15)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  // A witness that is unreachable while the others are upgraded comes back with the old release.
  const kinds = ["crash", "isolate"] as const;
  const more = [
    drawFault(dice, targets, ["release"], plan.stormMs / 3),
    ...Array.from({ length: dice.between(2, 6) }, () => drawFault(dice, targets, kinds, plan.stormMs)),
  ];
  const faults = [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs);
  return { ...plan, faults };
}

/** In some clusters single witnesses lack a prerequisite for switching, as does the leader at the end. */
function withLackedMeans(plan: Plan): Plan {
  const dice = new Dice(plan.seed, "means");
  if (!dice.chance(0.3)) return plan;
  const targets = faultTargetsOf(plan.cluster, dice);
  const count = dice.between(1, 4);
  const more = Array.from({ length: count }, () => drawFault(dice, targets, ["means"], plan.stormMs));
  const faults = [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs);
  const { ending } = plan;
  const lacks = dice.pick(["key", "programs", "line"] as const);
  return { ...plan, faults, ending: ending.kind === "heal" ? { ...ending, lacks } : ending };
}

/**
 * Services fail and operators request switches, as usual; the only other faults come from hostile services, name
 * servers, unauthenticated connections and clients.
 */
export function drawHostilePlan(seed: number): Plan {
  const dice = new Dice(seed, "hostile plan");
  const plan = drawMixedPlan(seed);
  const delayMs = dice.pick([
    [1, 2],
    [5, 15],
  ] as const);
  // Short ticks leave the least slack between two heartbeats for unauthenticated connections.
  const cluster = { ...plan.cluster, groups: dice.pick([1, 2, 2]), tickMs: dice.pick([25, 25, 50]) };
  const quiet = { ...plan, cluster, loss: 0, delayMs, diskMs: [0, 5], turnMs: 0, faults: [] } as const;
  return { ...quiet, ...withHostile(quiet, dice, OUTSIDER_KINDS) };
}

/** More faults for a plan, and an ending in which some answers cannot be evaluated. */
function withHostile(
  plan: Plan,
  dice: Dice,
  kinds: readonly FaultKind[] = HOSTILE_KINDS,
): Pick<Plan, "faults" | "ending"> {
  const targets = faultTargetsOf(plan.cluster, dice);
  const count = dice.spread(3, 30);
  const more = Array.from({ length: count }, () => drawFault(dice, targets, kinds, plan.stormMs));
  const faults = [...plan.faults, ...more].sort((a, b) => a.atMs - b.atMs);
  const { ending } = plan;
  return { faults, ending: ending.kind === "heal" ? { ...ending, unjudged: dice.chance(0.5) } : ending };
}

function drawMixedPlan(seed: number): Plan {
  const dice = new Dice(seed, "plan");
  const cluster = {
    ...drawCluster(dice),
    ...drawBudget(new Dice(seed, "budget")),
    ...drawChecks(new Dice(seed, "promotion checks")),
  };
  const targets = faultTargetsOf(cluster, dice);
  const stormMs = dice.spread(3000, 30_000);
  const kinds = kindsIn(targets).filter((kind) => kind === "ask" || dice.chance(0.35));
  const count = dice.spread(4, 60);
  const faults = Array.from({ length: count }, () => drawFault(dice, targets, kinds, stormMs));
  return {
    format: 1,
    seed,
    cluster,
    loss: dice.pick([0, 0, 0, 0.02, 0.1, 0.3]),
    delayMs: dice.pick([
      [1, 2],
      [5, 15],
      [5, 60],
      [30, 60],
    ]),
    diskMs: dice.pick([
      [0, 5],
      [0, 5],
      [2, 80],
      [0, 200],
    ]),
    turnMs: new Dice(seed, "turns").pick([0, 0, 3, 20]),
    stormMs,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    ending: withSharedCause(
      withSlowGates(drawEnding(dice, targets), targets, new Dice(seed, "slow gates")),
      new Dice(seed, "shared cause"),
    ),
  };
}

function withSlowGates(ending: Ending, { agents }: FaultTargets, dice: Dice): Ending {
  const isSlow = ending.kind === "heal" && agents.length > 0 && dice.chance(0.3);
  // A witness that was restarted has not seen the site serve, and does not blame it.
  return isSlow ? { ...ending, frozenAgents: false, lostLeader: false, slowGates: true } : ending;
}

function withSharedCause(ending: Ending, dice: Dice): Ending {
  return ending.kind === "heal" && dice.chance(0.3) ? { ...ending, sharedCause: true } : ending;
}

function drawCluster(dice: Dice): ClusterShape {
  return {
    witnesses: dice.pick([3, 3, 3, 5]),
    sites: dice.pick([2, 2, 3]),
    groups: dice.pick([1, 1, 2]),
    fence: dice.chance(0.5),
    failbackMs: dice.chance(0.3) ? 5000 : null,
    onFailure: dice.chance(0.7) ? "next" : "wait",
    approve: dice.chance(0.2),
    smallLogs: dice.chance(0.4),
    agents: dice.pick([0, 0, 1, 1, 2]),
    // Short ticks resolve small time differences, but cost twice as much.
    tickMs: dice.pick([25, 50, 50, 50]),
  };
}

function drawChecks(dice: Dice): Pick<ClusterShape, "promotionChecks"> {
  return dice.chance(0.4) ? { promotionChecks: true } : {};
}

function drawBudget(dice: Dice): Pick<ClusterShape, "budget"> {
  return dice.chance(0.3) ? { budget: dice.between(1, 2) } : {};
}

function drawEnding(dice: Dice, { witnesses, agents }: FaultTargets): Ending {
  const order = dice.shuffled(witnesses);
  if (dice.chance(0.15)) return { kind: "starve", alive: order.slice(0, Math.floor(order.length / 2)) };
  const fails = dice.pick(["refused", "silent"] as const);
  if (agents.length === 0) return { kind: "heal", core: order, fails };
  return {
    kind: "heal",
    core: order,
    fails,
    frozenAgents: dice.chance(0.7),
    lostLeader: dice.chance(0.3),
  };
}
