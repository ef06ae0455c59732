/** Family K: changes of the configuration while the cluster runs. */
import { type Mutant, model, stateMachine, witness } from "../mutant.js";

const LOST = "S2 NoLostChange";
const OWN = "S3 OwnRecords";
const FOLLOW = "S2 RecordsFollow";

export const CONFIG: readonly Mutant[] = [
  {
    id: "K1",
    what: "of two changes made for one version, the second replaces the first",
    from: "own",
    breaks: LOST,
    edits: [
      stateMachine("config-versions", "config.version === base", "config.version <= base + 1"),
      stateMachine("apply-config", "config.version <= present.version", "config.version < present.version"),
    ],
  },
  {
    id: "K2",
    what: "a leader's newer file replaces the configuration that the cluster keeps",
    from: "own",
    breaks: LOST,
    edits: [
      witness("switching/reconciler", 'configSourceOf(state) === "cluster"', "false"),
      stateMachine("apply-config", 'configSourceOf(state) === "files"', "true"),
    ],
  },
  {
    id: "K3",
    what: "a change is applied to a cluster that is configured from files",
    from: "own",
    breaks: LOST,
    edits: [stateMachine("config-versions", 'configSourceOf(state) === "cluster"', "true")],
  },
  {
    id: "K4",
    what: "the witnesses go on probing by the version before a person's change",
    from: "own",
    breaks: LOST,
    edits: [
      witness(
        "witness",
        'if (command.kind === "configure")',
        'if (command.kind === "configure" && !command.change)',
      ),
    ],
  },
  {
    id: "K5",
    what: "every former configuration is kept",
    from: "own",
    breaks: "S8 Bounds",
    edits: [stateMachine("config-versions", ".slice(-CONFIG_VERSIONS_MAX)", "")],
  },
  {
    id: "K6",
    what: "a changed TTL waits for the next switch",
    from: "own",
    breaks: FOLLOW,
    edits: [stateMachine("apply-records", "timeoutMs: 0,", "timeoutMs: 0, ttlSeconds: 0,")],
  },
  {
    id: "K7",
    what: "a switch that began before the change counts as having written the new records",
    from: "own",
    breaks: FOLLOW,
    edits: [stateMachine("apply-records", "epoch > (group.outdated?.after ?? 0)", "true")],
  },
  {
    id: "K8",
    what: "a second change forgets the records of the first, which may still be on the name server",
    from: "own",
    breaks: OWN,
    edits: [stateMachine("apply-records", "[...older, ...changed]", "[...changed]")],
  },
  {
    id: "K9",
    what: "a second change is written under the epoch of the first",
    from: "own",
    breaks: FOLLOW,
    edits: [stateMachine("apply-records", "outdated: { after:", "outdated: { ...group.outdated, after:")],
  },
  {
    id: "K10",
    what: "a switch does not know the records of earlier versions as its own",
    from: "own",
    breaks: OWN,
    edits: [witness("switching/reconciler", "...former, deadlineMs", "deadlineMs")],
  },
  {
    id: "K11",
    what: "changed records are written while a switch runs",
    from: "own",
    breaks: OWN,
    edits: [model("records", 'plan?.status === "done" &&', "plan !== null &&")],
  },
  {
    id: "K12",
    what: "an update of the records that failed counts as done",
    from: "own",
    breaks: FOLLOW,
    edits: [stateMachine("apply-records", 'outcome.kind !== "done"', "false")],
  },
  {
    id: "K13",
    what: "a check that a person adds counts before it has passed once",
    from: "own",
    breaks: "S5 NoFalseSwitch",
    edits: [
      stateMachine(
        "apply-config",
        "changedChecks(state, config);",
        "change ? new Set() : changedChecks(state, config);",
      ),
    ],
  },
  {
    id: "K14",
    what: "a witness that is cut off from the leader never gets a new configuration",
    from: "own",
    breaks: "S4 FaultIsActedUpon",
    edits: [witness("members/stranded", "monoMs - wait.sinceMonoMs >= wait.durationMs", "false")],
  },
  {
    id: "K15",
    what: "leaders hand over without end for a witness that receives nothing",
    from: "own",
    breaks: "I18 Stability",
    edits: [witness("members/stranded", "wait.durationMs *= BACKOFF_FACTOR;", "")],
  },
];
