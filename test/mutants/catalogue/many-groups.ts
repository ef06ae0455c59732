/** Family G: work that grows with the number of groups, and what is missed by doing less of it. */
import { health, type Mutant, policy, witness } from "../mutant.js";

const OWN = "own";

export const MANY_GROUPS: readonly Mutant[] = [
  {
    id: "G1",
    what: "a leader evaluates every group at every tick",
    from: OWN,
    breaks: "S8 Cost",
    edits: [witness("due-groups", "if (isWaiting)", "if (true)")],
  },
  {
    id: "G2",
    what: "each change of an opinion is sent by itself",
    from: OWN,
    breaks: "S8 Cost",
    edits: [witness("view-exchange", " || this.context.monoMs === this.changedAtMonoMs", "")],
  },
  {
    id: "G3",
    what: "a part of a view grows with what has changed",
    from: OWN,
    breaks: "S8 Cost",
    edits: [witness("view-parts", "if (count >= size)", "if (false)")],
  },
  {
    id: "G4",
    what: "a view that lacks a part is taken for complete",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [witness("view-parts", "if (this.checksum !== header.checksum)", "if (false)")],
  },
  {
    id: "G5",
    what: "an observation in the log does not make the leader evaluate its group",
    from: OWN,
    breaks: "S4 FaultIsActedUpon",
    edits: [witness("conductor", "this.touch(groupOfTarget(target));", ";")],
  },
  {
    id: "G6",
    what: "a group that waits for its failback is taken to be at rest",
    from: OWN,
    breaks: "S4 FaultIsActedUpon",
    edits: [
      policy(
        "decide",
        'group.failback.kind === "manual" || !betterSites(input, site).some(mayReturn)',
        "true",
      ),
    ],
  },
  {
    id: "G7",
    what: "all route steps run at once, whatever their server takes",
    from: OWN,
    breaks: "S6 RouteSlots",
    edits: [
      witness("route-slots", "if (this.holders.has(group.id) || serversOf(group).length === 0)", "if (true)"),
    ],
  },
  {
    id: "G8",
    what: "groups get their turn at the server whatever their priority",
    from: OWN,
    breaks: "S6 RouteSlots",
    edits: [witness("route-slots", "return (b.priority ?? 0) - (a.priority ?? 0);", "return 0;")],
  },
  {
    id: "G9",
    what: "a route step that has ended keeps its slot at the server",
    from: OWN,
    breaks: "S6 EveryPlanEnds",
    edits: [witness("route-slots", "this.count(server, -1);", ";")],
  },
  {
    id: "G10",
    what: "after a stall all probes start in one tick",
    from: OWN,
    breaks: "S8 Cost",
    edits: [health("health", " && probes.length < allowed", "")],
  },
  {
    id: "G11",
    what: "the result of a probe is not sent before its group has its turn to be repeated",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [health("health", "this.#touched.add(schedule.group.id);", "")],
  },
  {
    id: "G12",
    what: "a changed check keeps the evidence of the former one while its opinion is the same",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [witness("view-parts", "this.reconfigured.add(group);", ";")],
  },
  {
    id: "G13",
    what: "the pause before a large view never ends",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [witness("view-exchange", "this.ticksToWait--;", ";")],
  },
  {
    id: "G14",
    what: "groups at rest are not re-evaluated under a new configuration",
    from: OWN,
    breaks: "S4 FaultIsActedUpon",
    edits: [witness("conductor", "this.due.touchSoon(ids.filter(mayWait));", "")],
  },
];
