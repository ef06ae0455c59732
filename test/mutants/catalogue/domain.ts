/** Family P: our own domain: what witnesses see, what the leader decides, and how a switch is carried out. */
import { health, type Mutant, model, plan, policy, stateMachine, witness } from "../mutant.js";

const OWN = "own";

export const DETECTION: readonly Mutant[] = [
  {
    id: "P1",
    what: "a witness reports only changes: one lost message, and a fault is never known",
    from: "ZooKeeper watches over a WAN (the original problem)",
    breaks: "S4 NoMissedEvent",
    edits: [
      witness(
        "views/view-exchange",
        "const isDue = isForNewLeader || monoMs - this.#sentAtMonoMs >= timings.viewIntervalMs;",
        "const isDue = false;",
      ),
    ],
  },
  {
    id: "P2",
    what: "a silent witness counts as one that sees the target up",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [
      health(
        "verdict",
        'const opinion = heard ? observation.opinion : "unknown";',
        'const opinion = heard ? observation.opinion : "up";',
      ),
    ],
  },
  {
    id: "P2b",
    what: "a silent witness counts as one that sees the target down",
    from: "keepalived (silence is death)",
    breaks: "S5 NoFalseSwitch",
    edits: [
      health(
        "verdict",
        'const opinion = heard ? observation.opinion : "unknown";',
        'const opinion = heard ? observation.opinion : "down";',
      ),
    ],
  },
  {
    id: "P3",
    what: "the majority of those who answered decides, not of all witnesses",
    from: "Redis Sentinel's quorum, set too low",
    breaks: "S5 NoFalseSwitch",
    edits: [
      health(
        "verdict",
        "const quorum = majority(config);",
        "const quorum = Math.max(1, Math.floor((voters.up.length + voters.down.length) / 2) + 1);",
      ),
    ],
  },
  {
    id: "P4",
    what: "a witness that was paused mistakes its own pause for the silence of the others",
    from: "Keepalived, Heartbeat (false takeovers after a pause)",
    breaks: "S5 NoFalseSwitch",
    edits: [health("health", "if (gapMs <= this.#options.stallMs)", "if (gapMs >= 0)")],
  },
  {
    id: "P5",
    what: "silence counts like a refusal",
    from: "keepalived's checkers: 52 false takeovers in minutes of 30 % loss",
    breaks: "S5 NoFalseSwitch",
    edits: [
      health("target-watch", 'else if (result.kind === "ambiguous")', 'else if (result.kind === "none")'),
    ],
  },
  {
    id: "P5b",
    what: "the first failure takes a target down",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [
      health(
        "target-watch",
        "(this.#definites >= fall && hasLasted) || known",
        "this.#definites >= 1 || known",
      ),
      health("target-watch", "if (this.#silences < fall)", "if (this.#silences < 1)"),
      health(
        "target-watch",
        "if (chance >= falseAlarm && this.#silences < RUN_MAX && this.#declaredDeadAt === null)",
        "if (false)",
      ),
    ],
  },
  {
    id: "P14",
    what: "the view of a witness that is gone is kept for ever",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [witness("views/views", "if (at.monoMs - lastMs > at.viewTimeoutMs)", "if (false)")],
  },
  {
    id: "P16",
    what: "a witness that was restarted is ignored until its sequence number catches up",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [
      witness(
        "views/views",
        "known?.incarnation === incarnation && seq <= known.seq",
        "known !== undefined && seq <= known.seq",
      ),
      witness("views/views", "known === undefined || known.incarnation === incarnation", "true"),
    ],
  },
  {
    id: "P18",
    what: "a target that was down stays down: answers do not bring it up",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [
      health(
        "target-watch",
        "if (this.#successes >= rise || known)",
        'if ((this.#successes >= rise && this.opinion !== "down") || known)',
      ),
    ],
  },
  {
    id: "P19",
    what: "a new leader takes what its predecessor had written down for what the witnesses see now",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [
      witness(
        "views/views",
        "isComplete = false;\n                witnesses[id] = { ...record, stale: true };",
        "witnesses[id] = record;",
      ),
    ],
  },
  {
    id: "P20",
    what: "the site is down when any target is, also one that is not required",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [
      health(
        "verdict",
        "const required = targets.filter((target) => target.required && !(isServing && target.isNew === true));",
        "const required = targets;",
      ),
    ],
  },
  {
    id: "P21",
    what: "a site is up when one of its targets is",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [
      health("verdict", "if (down.length > 0)", "if (down.length === required.length)"),
      health(
        "verdict",
        'required.every((target) => target.verdict === "up")',
        'required.some((target) => target.verdict === "up")',
      ),
    ],
  },
];

export const DECISIONS: readonly Mutant[] = [
  {
    id: "P12",
    what: "a leader that did not see the hold being set ignores it",
    from: "Patroni's pause, kept in memory",
    breaks: "S5, S7: a hold holds",
    edits: [
      policy("decide", "return held(input, wanted);", "return wanted;"),
      stateMachine("apply-plan", 'if (group.mode === "hold" && isAutomatic)', "if (false)"),
    ],
  },
  {
    id: "P13",
    what: "an election begins the hold-down anew, or rather ends it",
    from: "hold-downs kept in a leader's memory",
    breaks: "S5 HoldDown",
    edits: [
      witness(
        "switching/reconciler",
        "policyInputOf(state, group.id,",
        "policyInputOf(this.#leadingSince.nowMs > (current.lastSwitchAtMs ?? 0) ? { ...state, groups: { ...state.groups, [group.id]: { ...current, lastSwitchAtMs: null } } } : state, group.id,",
      ),
    ],
  },
  {
    id: "P13b",
    what: "there is no hold-down",
    from: OWN,
    breaks: "S5 HoldDown",
    edits: [
      policy("limits", "return lastSwitchAtMs === null ? 0 :", "return lastSwitchAtMs !== undefined ? 0 :"),
    ],
  },
  {
    id: "P15",
    what: "cluster time is the wall clock of the leader",
    from: "booth's CIB expiry; every lease that was kept in wall time",
    breaks: "S5 HoldDown, ClusterTimeGrowsSteadily",
    edits: [
      witness("witness-context", "atMs: this.clock.issue(this.monoMs),", "atMs: this.wallMs,"),
      witness(
        "witness-context",
        "return { monoMs: this.monoMs, nowMs: this.clock.now(this.monoMs) };",
        "return { monoMs: this.monoMs, nowMs: this.wallMs };",
      ),
    ],
  },
  {
    id: "P22",
    what: "a site without a majority verdict may become primary",
    from: OWN,
    breaks: "S5 NoSwitchToTheDead",
    edits: [policy("candidates", 'if (verdict.verdict === "unknown")', "if (false)")],
  },
  {
    id: "P23",
    what: "a site may become primary the moment it is seen up",
    from: OWN,
    breaks: "S5 Stability",
    edits: [policy("candidates", "return forMs < upForMs", "return forMs < 0")],
  },
  {
    id: "P24",
    what: "a primary without a verdict is treated as dead",
    from: "Heartbeat, keepalived",
    breaks: "S5 NoFalseSwitch",
    edits: [
      policy(
        "failover",
        'if (verdict.verdict === "down")\n        return primaryDown(input, ticket.site);',
        "return primaryDown(input, ticket.site);",
      ),
    ],
  },
  {
    id: "P25",
    what: "a site that a failed switch left behind is tried again at once, and again",
    from: OWN,
    breaks: "S5 NoFlapping",
    edits: [policy("candidates", "if (input.state.failedSites.includes(site))", "if (false)")],
  },
  {
    id: "P26",
    what: "a failover waits for the consent of every witness",
    from: OWN,
    breaks: "S4 NoMissedEvent",
    edits: [
      health("verdict", "voters.down.length >= quorum", "voters.down.length >= config.witnesses.length"),
    ],
  },
];

export const PLANS: readonly Mutant[] = [
  {
    id: "P6",
    what: "a ticket is granted without comparing epochs",
    from: OWN,
    breaks: "S1 OnePrimary",
    edits: [
      stateMachine(
        "apply-plan",
        "if (command.epoch !== plan.epoch || command.site !== plan.to) {",
        "if (false) {",
      ),
      stateMachine(
        "apply-plan",
        "epoch: plan.epoch,\n        grantedAtMs: stamp.nowMs",
        "epoch: command.epoch,\n        grantedAtMs: stamp.nowMs",
      ),
    ],
  },
  {
    id: "P7",
    what: "a step that a lost leader had begun is never taken up again",
    from: OWN,
    breaks: "S6 EveryPlanEnds",
    edits: [plan("plan", "if (nowMs < untilMs) {", "if (nowMs >= 0) {")],
  },
  {
    id: "P8",
    what: "a step is run when its begin is proposed, not when it is committed",
    from: OWN,
    breaks: "S3 NoStaleOrder",
    edits: [
      witness(
        "switching/reconciler",
        'return propose({ kind: "begin", key: action.key, leader: this.#context.self });',
        'propose({ kind: "begin", key: action.key, leader: this.#context.self });\n                return this.#run(action.key, 1000, plan, input);',
      ),
    ],
  },
  {
    id: "P9",
    what: "an unknown outcome is taken for a failure",
    from: "every retry loop that has sent a request twice",
    breaks: "S6 UnknownIsNotFailed",
    edits: [
      plan(
        "steps",
        "const canHelp = outcome.retriable ||",
        'const canHelp = (outcome.kind !== "unknown" && outcome.retriable) ||',
      ),
    ],
  },
  {
    id: "P10",
    what: "an unknown outcome is taken for success",
    from: OWN,
    breaks: "S6 UnknownIsNotDone",
    edits: [
      witness(
        "switching/reconciler",
        "this.#outcomes.set(key.group, outcome);",
        'this.#outcomes.set(key.group, outcome.kind === "unknown" ? { ...outcome, kind: "done" } : outcome);',
      ),
    ],
  },
  {
    id: "P11",
    what: "a rollback carries the epoch of the switch that it undoes",
    from: OWN,
    breaks: "S3 NoStaleOrder",
    edits: [
      witness(
        "switching/reconciler",
        'this.#context.emit({ kind: "actuate", key, plan, group, routed: state.routed, ...former, deadlineMs });',
        'const stale = plan.kind === "rollback" ? { ...key, epoch: key.epoch - 1 } : key;\n        this.#context.emit({ kind: "actuate", key: stale, plan, group, routed: state.routed, ...former, deadlineMs });',
      ),
    ],
  },
  {
    id: "P28",
    what: "a new leader takes up a step while the lost one may still be at it",
    from: OWN,
    breaks: "S3 NoStaleOrder",
    edits: [witness("switching/reconciler", "takeoverMs: config.timings.electionMaxMs,", "takeoverMs: 0,")],
  },
  {
    id: "P29",
    what: "a failed switchover is left as it is",
    from: OWN,
    breaks: "S6 EveryPlanEnds",
    edits: [model("group", 'return plan?.status === "rolled_back" ? plan.from : null;', "return null;")],
  },
  {
    id: "P30",
    what: "a step that failed is never tried again and its plan never ends",
    from: OWN,
    breaks: "S6 EveryPlanEnds",
    edits: [plan("plan", "if (nowMs < atMs) {", "if (nowMs >= 0) {")],
  },
  {
    id: "P31",
    what: "the name of a group is moved before its ticket is granted",
    from: OWN,
    breaks: "S1 OnePrimary",
    edits: [
      model(
        "step",
        'return STEP_ORDER.indexOf(step) >= STEP_ORDER.indexOf("promote");',
        'return STEP_ORDER.indexOf(step) > STEP_ORDER.indexOf("route");',
      ),
    ],
  },
  {
    id: "P49",
    what: "the new site gets the ticket before the old one is fenced",
    from: "Pacemaker with a start that is not ordered after the fencing",
    breaks: "S1 OnePrimary",
    edits: [
      model(
        "step",
        'return STEP_ORDER.indexOf(step) >= STEP_ORDER.indexOf("promote");',
        'return STEP_ORDER.indexOf(step) >= STEP_ORDER.indexOf("fence");',
      ),
    ],
  },
  {
    id: "P32",
    what: "two plans of one group run at once",
    from: OWN,
    breaks: "S6 EveryPlanEnds",
    edits: [
      stateMachine(
        "apply-plan",
        "if (running !== null)\n        return `a plan of",
        "if (false)\n        return `a plan of",
      ),
      policy(
        "decide",
        'if (plan !== null)\n        return { kind: "stay", standing: runningPlanStatus(input, plan) };',
        "",
      ),
      witness(
        "switching/reconciler",
        'if (current.plan?.status === "running")',
        'if (current.plan?.status === "running" && input.verdicts.find(({ site }) => site === current.plan.to)?.verdict !== "down")',
      ),
    ],
  },
  {
    id: "P34",
    what: "a witness that applied a decision does not publish it",
    from: OWN,
    breaks: "S7 NothingSilent",
    edits: [
      witness(
        "witness",
        "if (entry.index <= this.#publishedIndex)\n            return;",
        "if (entry.index <= this.#publishedIndex || !this.#context.isLeader)\n            return;",
      ),
    ],
  },
  {
    id: "P35",
    what: "the budget of automatic switches is ignored",
    from: OWN,
    breaks: "S5 Budget",
    edits: [
      policy(
        "limits",
        "return budget === undefined || oldestMs === undefined",
        "return budget !== null || oldestMs === undefined",
      ),
    ],
  },
  {
    id: "P36",
    what: "a leader decides from what it saw up to 2.5 s ago",
    from: "a second reader's",
    breaks: "S5 DecidedOnRecord",
    edits: [
      witness(
        "switching/reconciler",
        "this.#verdicts.delete(group);",
        "if (this.#context.monoMs % 2500 < 100) this.#verdicts.delete(group);",
      ),
    ],
  },
  {
    id: "P37",
    what: "the command that fences the old site is left out",
    from: "a second reader's",
    breaks: "S1 FencedByCommand",
    edits: [
      plan("steps", 'group.fence.kind !== "none" || isLeased', 'group.fence.kind === "agent" || isLeased'),
    ],
  },
  {
    id: "P38",
    what: "the command that promotes the new site is left out",
    from: "a second reader's",
    breaks: "S6 DoneIsDone",
    edits: [plan("steps", "promote: group.promote !== null || agentHookMs", "promote: agentHookMs")],
  },
  {
    id: "P39",
    what: "the command that drains the old site is left out",
    from: "a second reader's",
    breaks: "S6 DoneIsDone",
    edits: [plan("steps", '(drainMs(group) > 0 || hasOrder(group, "drain"))', 'hasOrder(group, "drain")')],
  },
  {
    id: "P40",
    what: "a decision carries no evidence",
    from: "a second reader's",
    breaks: "S7 NothingSilent",
    edits: [policy("decisions", "        evidence: allEvidence(input),\n", "        evidence: [],\n")],
  },
  {
    id: "P41",
    what: "a fault is seen ten times as late as configured",
    from: "a second reader's",
    breaks: "S4 FaultIsSeen",
    edits: [
      health(
        "target-watch",
        "this.#definites >= fall && hasLasted",
        "this.#definites >= 10 * fall && hasLasted",
      ),
      health(
        "target-watch",
        "if (chance >= falseAlarm && this.#silences < RUN_MAX && this.#declaredDeadAt === null)",
        "if (this.#silences < 40 && this.#declaredDeadAt === null)",
      ),
    ],
  },
  {
    id: "P42",
    what: "a site takes over although its check for promotion fails",
    from: "Patroni, maximum_lag_on_failover",
    breaks: "S5 NoUnfitPrimary",
    edits: [policy("candidates", "?? whyUnfit(input, site)", "")],
  },
  {
    id: "P50",
    what: "a mistyped check that never passed takes down the site that serves",
    from: "Kubernetes, a new readiness probe",
    breaks: "S5 NoFalseSwitch",
    edits: [health("verdict", "const isServing = ", "const isServing = false && ")],
  },
  {
    id: "P51",
    what: "what was seen at the former address of a check counts for the new one",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [
      witness(
        "views/views",
        "if ((heard.header.configVersion ?? at.configVersion) < at.configVersion)",
        "if (false)",
      ),
    ],
  },
  {
    id: "P43",
    what: "the new site gets the ticket while the old one still holds it",
    from: OWN,
    breaks: "S1 OnePrimary",
    edits: [
      stateMachine(
        "apply-plan",
        "ticket: isLeased(group.ticket) ? group.ticket : revoked(group.ticket)",
        "ticket: group.ticket",
      ),
      stateMachine("apply-plan", 'if (ticket.status === "held" && !stays)', "if (false)"),
    ],
  },
  {
    id: "P44",
    what: "the end of one step passes the next one too",
    from: OWN,
    breaks: "S6 DoneIsDone",
    edits: [stateMachine("apply-plan", "plan.cursor + (next ? 1 : 0)", "plan.cursor + (next ? 2 : 0)")],
  },
  {
    id: "P45",
    what: "a write is answered when it is proposed, not when it is applied",
    from: OWN,
    breaks: "I14 Linearizable",
    edits: [
      witness(
        "requests/request-handler",
        "if (proposed)\n            this.#requests.onProposed(id, origin, write.session);",
        'if (proposed)\n            answer({ kind: "accepted", index: raft.status().lastIndex + 1, epoch: null, message: "" });',
      ),
    ],
  },
  {
    id: "P46",
    what: "a prerequisite that the leader lacks ends a step before another witness has tried",
    from: "one wrong TSIG secret, which cost a failover",
    breaks: "S6 GivenUpTooSoon",
    edits: [plan("steps", "(lacksMeans(outcome) && attempt < turns)", "false")],
  },
  {
    id: "P47",
    what: "a leader that lacks a step's prerequisites does not hand over",
    from: OWN,
    breaks: "S4 FaultIsActedUpon",
    edits: [
      witness(
        "members/leadership-transfer",
        "return lacksMeans(outcome) || attempt % TRIES_OF_ONE === 0;",
        "return false;",
      ),
    ],
  },
  {
    id: "P52",
    what: "a failover moves to a site that the same cause has taken down a moment ago",
    from: "any health check that looks at each site alone",
    breaks: "S5 OneCauseMovesNothing",
    edits: [policy("candidates", "if (heard === undefined)", "if (true)")],
  },
  {
    id: "P53",
    what: "a witness that has not noticed the failure yet vouches for the new site",
    from: OWN,
    breaks: "S5 OneCauseMovesNothing",
    edits: [policy("candidates", "view.ageMs < downForMs", "true")],
  },
  {
    id: "P54",
    what: "an answer from before the failure counts as one from after it",
    from: OWN,
    breaks: "S5 OneCauseMovesNothing",
    edits: [health("unheard", "answeredMs <= failingSinceMs", "answeredMs < 0")],
  },
  {
    id: "P55",
    what: "a check that has failed for days vouches for a site that dies today",
    from: OWN,
    breaks: "S5 OneCauseMovesNothing",
    edits: [health("unheard", "null : Math.max(...failing", "null : Math.min(...failing")],
  },
  {
    id: "P56",
    what: "the first configured site becomes primary although users are at another one",
    from: OWN,
    breaks: "S5 FirstPrimaryServes",
    edits: [policy("placement", "if (heard === undefined)", "if (true)")],
  },
  {
    id: "P57",
    what: "a cluster that cannot find out which site serves picks any",
    from: OWN,
    breaks: "S5 FirstPrimaryServes",
    edits: [policy("placement", 'looks.filter(({ problem }) => problem === "")', "looks")],
  },
  {
    id: "P58",
    what: "a site that serves is passed over because one of its checks fails",
    from: OWN,
    breaks: "S5 FirstPrimaryServes",
    edits: [policy("placement", "targets.every(({ required", "targets.some(({ required")],
  },
  {
    id: "P59",
    what: "a new check counts as passed although no witness has seen it pass",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [stateMachine("new-checks", "up.length >= majority(config)", "true")],
  },
  {
    id: "P60",
    what: "a check that gets another address is not treated as new",
    from: OWN,
    breaks: "S5 NoFalseSwitch",
    edits: [stateMachine("new-checks", "JSON.stringify(old) !== JSON.stringify(probe)", "false")],
  },
  {
    id: "P61",
    what: "a switchover is rolled back to a site that was down before it began",
    from: OWN,
    breaks: "S6 WayBack",
    edits: [plan("failure", "plan.leavesDownSite === true", "false")],
  },
  {
    id: "P82",
    what: "a forced failover whose fence fails is rolled back to the dead site",
    from: OWN,
    breaks: "S6 WayBack",
    edits: [plan("give-up", "&& isForcedFailover(plan, partners)", "&& false")],
  },
  {
    id: "P83",
    what: "a follower reports that the failover waits for views that it never gets",
    from: OWN,
    breaks: "S7 ObstaclesHold",
    edits: [policy("candidates", "view.isMissing === true ||", "view.isMissing ? false :")],
  },
  {
    id: "P84",
    what: "a follower reports without its own view",
    from: OWN,
    breaks: "S7 ObstaclesHold",
    edits: [
      witness(
        "views/view-exchange",
        "const recent = newest.filter(",
        "const recent = newest.filter((view) => view.witness !== this.#context.self).filter(",
      ),
    ],
  },
  {
    id: "P85",
    what: "what a dead witness once read in DNS chooses the first primary",
    from: OWN,
    breaks: "S5 DecidedOnRecord",
    scenario: { file: "sim/going-live", name: "dead witness once read" },
    edits: [policy("placement", "recentViews(input).flatMap", "(input.heard ?? []).flatMap")],
  },
  {
    id: "P86",
    what: "a change from mode approve to hold makes the group automatic",
    from: OWN,
    breaks: "S5 DecidedOnRecord",
    scenario: { file: "core/witness/requests/validate-write", name: "come back with mode hold" },
    edits: [stateMachine("apply-config", 'mode === "hold" && (modeOf(', "false && (modeOf(")],
  },
  {
    id: "P87",
    what: "an abort takes a forced failover back to the dead site",
    from: OWN,
    breaks: "S6 WayBack",
    edits: [witness("requests/validate-write", "noWayBack !== null", "false")],
  },
  {
    id: "P88",
    what: "a forced failover that retries without end cannot be aborted",
    from: OWN,
    breaks: "S6 WayBack",
    edits: [witness("requests/validate-write", 'onFailure === "retry"', 'onFailure === "never"')],
  },
  {
    id: "P62",
    what: "a switchover takes a site that is up for down, and is not rolled back",
    from: OWN,
    breaks: "S6 WayBack",
    edits: [witness("policy-input", 'verdict === "down"', "true")],
  },
  {
    id: "P63",
    what: "a switchover skips the drain of a site that is up",
    from: OWN,
    breaks: "S5 DecidedOnRecord",
    edits: [witness("policy-input", "(maySkipDrain || drainsOnlyRequests(group)) && isDown(from)", "true")],
  },
];
