/**
 * Family S: the failsafe (docs/internals/protocol.md, F1 to F10). Most need one agent to miss what another hears, which
 * random faults seldom arrange, so each names the scenario that is written to catch it.
 */
import { agent, type Edit, health, type Mutant, model, stateMachine, witness } from "../mutant.js";

const host = (find: string, replace: string): Edit => ({ file: "sim/hosts/host.js", find, replace });
const scenarioIn = (file: string) => (name: string) => ({ file: `sim/failsafe-${file}`, name });
const [serving, fence, recovery] = [scenarioIn("serving"), scenarioIn("fence"), scenarioIn("recovery")];
const election = scenarioIn("election");
const quick = (name: string) => ({ file: "sim/quick-failover", name });

const FENCED = { from: "own", breaks: "S1 FencedIsShut" };
const ONE = { from: "own", breaks: "S1 OnePrimary" };
const OUTAGE = { from: "own", breaks: "a healthy primary serves" };
const STUCK = { from: "own", breaks: "a failover ends" };

export const FAILSAFE: readonly Mutant[] = [
  {
    id: "S1",
    what: "F1: the lack of a failsafe membership counts as an empty one",
    ...FENCED,
    scenario: fence("without a failsafe membership"),
    edits: [
      agent(
        "promises",
        "panel === undefined ? null : { number: floor, members: panel }",
        "{ number: floor, members: panel ?? [] }",
      ),
    ],
  },
  {
    id: "S2",
    what: "F1: a new failsafe membership forgets the old one",
    ...FENCED,
    scenario: fence("a failsafe membership that was replaced"),
    edits: [
      stateMachine(
        "apply-failsafe",
        "{ ...raised(group, stamp), ...(members",
        "{ ...raised(group, stamp), former: [], ...(members",
      ),
    ],
  },
  {
    id: "S3",
    what: "F1: a grant to the same site forgets the former failsafe memberships",
    ...FENCED,
    scenario: fence("regains its ticket"),
    edits: [
      stateMachine(
        "apply-plan",
        "{ ...managed, ticket: granted,",
        "{ ...withFormerEnded(managed, stamp), ticket: granted,",
      ),
    ],
  },
  {
    id: "S4",
    what: "F1: a dead agent stays in the failsafe membership",
    ...OUTAGE,
    scenario: serving("a dead member"),
    edits: [witness("leases/failsafe-members", "others.filter((one) => !this.isSilent(one))", "others")],
  },
  {
    id: "S5",
    what: "F2: a failsafe membership is used without a grant",
    ...ONE,
    scenario: fence("deposed leader"),
    edits: [agent("promises", "panel === null || !this.#isConfirmed", "panel === null")],
  },
  {
    id: "S6",
    what: "F2: a successor uses the default lease",
    ...FENCED,
    scenario: fence("keeps to the lease"),
    edits: [agent("agent", "this.#terms = note?.terms ?? this.#terms;", "")],
  },
  {
    id: "S7",
    what: "F3: one promise suffices",
    ...FENCED,
    scenario: fence("one member that has heard"),
    edits: [agent("promises", "this.#members?.every(", "this.#members?.some(")],
  },
  {
    id: "S8",
    what: "F3: the promise for an earlier lease request counts",
    ...FENCED,
    scenario: fence("late promises"),
    edits: [agent("promises", "promise.ask !== pending", "pending === null")],
  },
  {
    id: "S9",
    what: "F3: a promise to an earlier incarnation counts",
    ...FENCED,
    scenario: fence("late promises"),
    edits: [agent("promise-exchange", "message.incarnation !== this.#self.incarnation", "false")],
  },
  {
    id: "S10",
    what: "F3: tokens are not compared",
    ...FENCED,
    scenario: fence("crashes after hearing"),
    edits: [agent("promises", "token !== this.#token || ", "")],
  },
  {
    id: "S11",
    what: "F3: a group that returns to an agent's file gets its old token, and the handover state lacks the log index, which covers that",
    ...FENCED,
    scenario: fence("drops a group"),
    edits: [
      agent(
        "agent",
        "noted.get(id)?.promises)",
        "noted.get(id)?.promises ?? { token: note?.groups[0]?.promises.token })",
      ),
      agent("agent", "this.#heardIndex = note?.heardIndex ?? this.#heardIndex;", ""),
    ],
  },
  {
    id: "S12",
    what: "F4: a member ignores its membership version",
    ...FENCED,
    scenario: fence("until a member has heard"),
    edits: [agent("promises", " || compareVersions(panel, this.floor) < 0", "")],
  },
  {
    id: "S13",
    what: "F4: a holder ignores its membership version, and the age of a reply, since either check covers the other",
    ...FENCED,
    scenario: fence("a late reply"),
    edits: [
      agent(
        "promises",
        "compareVersions(panel.number, this.floor) < 0 ? null : panel.members",
        "panel.members",
      ),
      agent("agent", " || reply.index < this.#heardIndex", ""),
    ],
  },
  {
    id: "S14",
    what: "F4: a revocation does not withdraw the failsafe membership",
    ...FENCED,
    scenario: fence("until a member has heard"),
    edits: [stateMachine("apply-plan", "...withoutFailsafe(group, stamp), ticket", "...group, ticket")],
  },
  {
    id: "S15",
    what: "F5: the quiet time is ignored",
    ...FENCED,
    scenario: fence("until a member has heard"),
    edits: [witness("leases/former-members", " && monoMs >= sinceMonoMs + forMs", "")],
  },
  {
    id: "S16",
    what: "F5: the quiet time is infinite after a start",
    ...FENCED,
    scenario: fence("has just crashed"),
    edits: [
      agent(
        "promises",
        "this.#belowAtMonoMs = monoMs;\n        this.#lastAtMonoMs = monoMs;",
        "this.#belowAtMonoMs = this.#lastAtMonoMs = -1e9;",
      ),
    ],
  },
  {
    id: "S17",
    what: "F5: using a promise does not end a holder's quiet time",
    ...FENCED,
    scenario: fence("cannot shut its gate"),
    edits: [agent("promises", "if (isComplete)", "if (false)")],
  },
  {
    id: "S18",
    what: "F6: the fence ignores failsafe memberships",
    ...FENCED,
    scenario: fence("until a member has heard"),
    edits: [witness("leases/lease-grantor", "if (mayPromisesRun(hasShutDown))", "if (false)")],
  },
  {
    id: "S19",
    what: "F6: an agent outside a failsafe membership ends it",
    ...FENCED,
    scenario: fence("outside the failsafe membership"),
    edits: [
      witness(
        "leases/former-members",
        "membership.members.some(isQuiet)",
        "config.sites.flatMap(({ agents }) => agents).some(isQuiet)",
      ),
    ],
  },
  {
    id: "S20",
    what: "F6: one holder of two ends a failsafe membership",
    ...FENCED,
    scenario: fence("the other is silent"),
    edits: [witness("leases/former-members", "lease?.agents.every(", "lease?.agents.some(")],
  },
  {
    id: "S21",
    what: "F6: the holders that are still listed end a failsafe membership",
    ...FENCED,
    scenario: fence("the other is removed"),
    edits: [
      witness("leases/former-members", "lease?.agents.every(", "agentsAt(config, state.ticket.site).every("),
    ],
  },
  {
    id: "S24",
    what: "F6: the wait for a failsafe membership has the drift's sign turned round",
    ...FENCED,
    scenario: fence("a slow clock"),
    edits: [
      witness(
        "leases/former-members",
        "(lease?.waitMs ?? waitMs)",
        "(lease === undefined ? waitMs : 2 * lease.leaseMs - lease.waitMs)",
      ),
    ],
  },
  {
    id: "S25",
    what: "F6: the wait for a failsafe membership is the configured lease, not the ticket's",
    ...FENCED,
    scenario: fence("the longest lease"),
    edits: [witness("leases/former-members", "(lease?.waitMs ?? waitMs)", "waitMs")],
  },
  {
    id: "S26",
    what: "F6: an agent reports no membership version for a group that has left its file",
    ...STUCK,
    scenario: fence("no configuration lists"),
    edits: [agent("agent", "this.#exchange.onReplies(reply.groups, this.#monoMs);", "")],
  },
  {
    id: "S27",
    what: "F7: the turn is not taken, so a killed process's orders are carried out late",
    ...ONE,
    scenario: fence("what a killed process"),
    edits: [
      host(
        "this.#orders.splice(0, this.#dice.between(0, this.#orders.length)))\n            this.#do(order);",
        "this.#orders)\n            this.#around.agenda.in(3000, () => this.#do(order));",
      ),
    ],
  },
  {
    id: "S28",
    what: "F7: a new process arms the slot that is open",
    ...OUTAGE,
    scenario: serving("planned restarts"),
    edits: [agent("gate", "ask: 0,", "slot: 1 - slot, ask: 0,")],
  },
  {
    id: "S29",
    what: "F7: a new process releases without shutting the gate that it adopted",
    ...FENCED,
    scenario: fence("releases only after"),
    edits: [agent("gate", "this.#open = {", "this.#mayBeOpen = false;\n        this.#open = {")],
  },
  {
    id: "S30",
    what: "F7: a handover state counts twice",
    ...FENCED,
    scenario: fence("crashes after hearing"),
    edits: [host("{ note: this.#note };\n        this.#note = null;", "{ note: this.#note };")],
  },
  {
    id: "S31",
    what: "F7: the handover state lacks the membership version, and the log index, which covers that",
    ...FENCED,
    scenario: fence("remembers the membership version"),
    edits: [
      agent("promises", "note?.floor ?? NO_VERSION", "NO_VERSION"),
      agent("handover-state", "{ ...reply, renewed: null,", "{ ...reply, floor: undefined, renewed: null,"),
      agent("agent", "this.#heardIndex = note?.heardIndex ?? this.#heardIndex;", ""),
    ],
  },
  {
    id: "S32",
    what: "F8: --primary-off also covers a failsafe membership that the host gets later",
    ...FENCED,
    scenario: fence("an earlier one does not"),
    edits: [
      stateMachine(
        "apply-failsafe",
        "{ ...failsafe, former } };",
        "{ ...failsafe, former }, wasOff: agents };",
      ),
      stateMachine(
        "apply-failsafe",
        "[{ number: floor, members: members.map(",
        "[{ number: floor, off: group.wasOff, members: members.map(",
      ),
    ],
  },
  {
    id: "S33",
    what: "F8: the hook also ends a failsafe membership that was withdrawn after it started",
    ...FENCED,
    scenario: fence("a slow powerOff hook"),
    edits: [
      witness(
        "leases/power-off",
        "const numbers = this.#running.get(id);",
        "const numbers = failsafeOf(state.groups[id]).former.map(({ number }) => number);",
      ),
    ],
  },
  {
    id: "S34",
    what: "F8: a hook that failed counts, although the host kept its memory",
    ...FENCED,
    scenario: serving("hook that fails"),
    edits: [witness("leases/power-off", 'outcome.kind !== "done"', "false")],
  },
  {
    id: "S35",
    what: "F8: a handover state outlives a reboot",
    ...ONE,
    scenario: fence("stays shut when it boots"),
    edits: [host("}\n        this.#note = null;\n    }", "}\n    }")],
  },
  {
    id: "S36",
    what: "F8: one host that is off speaks for its whole site",
    ...FENCED,
    scenario: fence("dead half"),
    edits: [
      witness(
        "leases/former-members",
        "membership.off?.includes(agent) === true",
        "membership.off !== undefined",
      ),
    ],
  },
  {
    id: "S37",
    what: "F8: with `always`, the ticket is revoked as soon as the checks fail",
    ...OUTAGE,
    scenario: serving("a cut link"),
    edits: [
      witness("leases/failsafe-members", 'holders.length === 0 || verdict?.verdict !== "down"', "true"),
    ],
  },
  {
    id: "S38",
    what: "F9: a restored cluster does not wait",
    ...FENCED,
    scenario: recovery("all sites but one"),
    edits: [
      stateMachine("restore", "hasAgents ? withRestoredFailsafe(onHold, { index }) : onHold", "onHold"),
    ],
  },
  {
    id: "S39",
    what: "F9: a re-created cluster does not wait",
    ...ONE,
    scenario: recovery("a re-created cluster"),
    edits: [stateMachine("apply-failsafe", "!Object.values(state.groups).some(isFirst)", "true")],
  },
  {
    id: "S40",
    what: "F9: one agent suffices",
    ...FENCED,
    scenario: recovery("all sites but one"),
    edits: [
      witness(
        "leases/former-members",
        "sitesWithout(isQuiet) <= 1",
        "sitesWithout(isQuiet) < config.sites.length",
      ),
    ],
  },
  {
    id: "S41",
    what: "F9: `always` is forgotten",
    ...FENCED,
    scenario: recovery("take 2 ms"),
    edits: [witness("leases/former-members", 'config.failsafe !== "always" && ', "")],
  },
  {
    id: "S42",
    what: "F9: only the backup's configuration counts until the file is committed",
    ...FENCED,
    scenario: recovery("take 170 ms"),
    edits: [witness("leases/failsafe-members", "isNewer && hasUnknownFailsafe(state)", "false")],
  },
  {
    id: "S43",
    what: "F9: the release of the backup's site finishes a fence",
    ...FENCED,
    scenario: recovery("does not trust the release"),
    edits: [witness("leases/lease-grantor", "hasUnknownFailsafe(state) && mayPromisesRun()", "false")],
  },
  {
    id: "S44",
    what: "F9: a restored ticket gives leases at once",
    ...ONE,
    scenario: recovery("no lease while"),
    edits: [witness("leases/agent-reply", " || hasUnknownFailsafe(state)", "")],
  },
  {
    id: "S45",
    what: "F9: the wait is the configured lease, not the backup's longer one",
    ...FENCED,
    scenario: recovery("the longer lease"),
    edits: [witness("leases/former-members", "Math.max(waitMs, lease?.waitMs ?? 0)", "waitMs")],
  },
  {
    id: "S46",
    what: "F9: a host that was just powered off counts as quiet",
    ...FENCED,
    scenario: recovery("just powered off"),
    edits: [
      witness("leases/former-members", "sitesWithout(isQuiet) <= 1", "sitesWithout(isQuietOrOff) <= 1"),
    ],
  },
  {
    id: "S47",
    what: "F9: the higher membership version of another cluster counts",
    ...FENCED,
    scenario: recovery("restored twice"),
    edits: [
      witness("leases/former-members", "failsafeOf(state).floor) === 0", "failsafeOf(state).floor) >= 0"),
    ],
  },
  {
    id: "S48",
    what: "F9: membership versions are compared by their index alone",
    ...STUCK,
    scenario: recovery("a newer backup"),
    edits: [model("agents/failsafe", "a.epoch - b.epoch || ", "")],
  },
  {
    id: "S49",
    what: "F9: a member promises under any failsafe membership above its version, even a replaced cluster's",
    ...ONE,
    scenario: recovery("never heard of"),
    edits: [agent("promise-exchange", "rises && ask.panel.index <= heardIndex", "false")],
  },
  {
    id: "S50",
    what: "F9: an agent without the group blocks a restored cluster",
    ...STUCK,
    scenario: recovery("no longer has the group"),
    edits: [witness("leases/former-members", "return firstAtMonoMs;", "return null;")],
  },
  {
    id: "S51",
    what: "removing a group does not withdraw its failsafe membership",
    ...ONE,
    scenario: recovery("a renamed group"),
    edits: [stateMachine("apply-config", "...withoutFailsafe(old, stamp),", "...old,")],
  },
  {
    id: "S52",
    what: "replies leave out the membership version of a removed group",
    ...STUCK,
    scenario: recovery("a renamed group"),
    edits: [
      witness("leases/agent-reply", "current ?? lookup(state.retired ?? {}, group) ?? {}", "current ?? {}"),
    ],
  },
  {
    id: "S53",
    what: "a renamed group does not wait for the failsafe membership of its former name",
    ...ONE,
    scenario: recovery("a renamed group"),
    edits: [witness("leases/failsafe-members", "this.#mayBeRenamed(state, group)", "false")],
  },
  {
    id: "S54",
    what: "promises open no gate",
    ...OUTAGE,
    scenario: serving("outlives all witnesses"),
    edits: [agent("promise-exchange", "gate.onPromised(monoMs);", ";")],
  },
  {
    id: "S55",
    what: "every start shuts the gate",
    ...OUTAGE,
    scenario: serving("adopts the open gate"),
    edits: [agent("agent", "opening === undefined || own === NONE", "true")],
  },
  {
    id: "S56",
    what: "the handover state lacks the failsafe membership",
    ...OUTAGE,
    scenario: serving("planned restarts"),
    edits: [
      agent("handover-state", "{ ...reply, renewed: null,", "{ ...reply, panel: undefined, renewed: null,"),
    ],
  },
  {
    id: "S57",
    what: "the handover state lacks the token",
    ...OUTAGE,
    scenario: serving("planned restarts"),
    edits: [agent("promises", "note?.token ?? token", "token")],
  },
  {
    id: "S58",
    what: "the handover state lacks the leader's leave to serve",
    ...OUTAGE,
    scenario: serving("and then resumes"),
    edits: [
      agent("handover-state", "{ ...reply, renewed: null,", "{ ...reply, serve: false, renewed: null,"),
    ],
  },
  {
    id: "S59",
    what: "F10: the voters' time is ignored",
    ...FENCED,
    scenario: election("only its voter heard"),
    edits: [witness("witness", "if (isVote(message))", "if (false)")],
  },
  {
    id: "S60",
    what: "F10: the new leader's own time is ignored",
    ...FENCED,
    scenario: election("only the new leader"),
    edits: [witness("leases/leader-quiet", "Math.max(this.#lastMonoMs, ", "Math.max(")],
  },
  {
    id: "S61",
    what: "F10: leading does not reset the time",
    ...FENCED,
    scenario: election("elected again"),
    edits: [witness("witness", "if (context.isLeader)\n                this.#leaderQuiet.onLeader();", "")],
  },
  {
    id: "S62",
    what: "F10: a restart does not reset the time",
    ...FENCED,
    scenario: election("has restarted"),
    edits: [witness("leases/leader-quiet", "??= this.#afterTickMonoMs", "??= -1e9")],
  },
  {
    id: "S63",
    what: "F10: hearing a leader does not reset the time",
    ...FENCED,
    scenario: election("only its voter heard"),
    edits: [
      witness("witness", "this.#leaderQuiet.onLeader();\n        this.#membership", "this.#membership"),
    ],
  },
  {
    id: "S64",
    what: "F10: a missing time counts as a long one",
    ...FENCED,
    scenario: election("which sends no quiet time"),
    edits: [witness("witness", "quietMs = 0", "quietMs = 1e9")],
  },
  {
    id: "S65",
    what: "F10: the time is corrected for drift with the wrong sign",
    ...FENCED,
    scenario: election("fast clocks"),
    edits: [
      witness(
        "leases/lease-grantor",
        "this.#quietSinceMonoMs = quietSinceMonoMs;",
        "const d = this.terms.maxClockDrift; this.#quietSinceMonoMs = this.#afterTickMonoMs - (this.#afterTickMonoMs - quietSinceMonoMs) * (1 + d) / (1 - d);",
      ),
    ],
  },
  {
    id: "S66",
    what: "F10: votes carry no time",
    ...STUCK,
    scenario: election("does not wait again"),
    edits: [witness("leases/leader-quiet", "quietMs <= 0", "true")],
  },
  {
    id: "S67",
    what: "F10: a new leader has no time to hear of a failed stop",
    from: "own",
    breaks: "S1 OneSiteRuns",
    scenario: { file: "sim/services", name: "long without a leader" },
    edits: [witness("leases/lease-grantor", "lease.stopMs === undefined ?", "true ?")],
  },
  {
    id: "S68",
    what: "a failover's commands are applied to an operator's plan",
    from: "own",
    breaks: "a planned move is checked first",
    scenario: quick("keeps its own precheck"),
    edits: [witness("witness-context", 'command.kind !== "noop"', 'command.kind === "abort"')],
  },
  {
    id: "S69",
    what: "the standby's agent is not asked to report",
    ...STUCK,
    scenario: quick("next regular report"),
    edits: [witness("views/first-refusals", "this.#toPrompt.add(agent)", "void agent")],
  },
  {
    id: "S70",
    what: "a plan is closed as done in spite of a pending abort",
    from: "own",
    breaks: "S6 AbortIsObeyed",
    scenario: quick("an abort"),
    edits: [witness("switching/look-ahead", "context.isProposed(ANY_REQUEST)", "false")],
  },
  {
    id: "S71",
    what: "the leader hands over with a hook's begin in flight",
    ...STUCK,
    scenario: quick("a transfer"),
    edits: [witness("members/leadership-transfer", "this.#context.isProposed(ANY_DECISION)", "false")],
  },
  {
    id: "S72",
    what: "the probes that confirm a failure wait for regular ticks",
    ...STUCK,
    scenario: quick("confirmed on time"),
    edits: [witness("views/extra-ticks", "recent.length >= PER_SECOND", "true")],
  },
  {
    id: "S73",
    what: "a failure that an agent reports counts only from its next regular report",
    ...STUCK,
    scenario: quick("exit of a watched process"),
    edits: [health("agent-watch", "this.#failures.get(target) ?? {}", "{}")],
  },
  {
    id: "S74",
    what: "the standbys are not asked when an agent reports a failure",
    ...STUCK,
    scenario: quick("exit of a watched process"),
    edits: [health("agent-watch", "due.push(target);", ";")],
  },
  {
    id: "S75",
    what: "a standby whose agent has not looked at its process yet gets a failover",
    from: "own",
    breaks: "S5 OneCauseMovesNothing",
    scenario: quick("at both sites"),
    edits: [health("agent-watch", "monoMs + config.timings.tickMs + REPORT_LAG_MS", "monoMs")],
  },
];
