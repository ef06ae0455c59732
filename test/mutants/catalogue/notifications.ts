/** Family N: notifications. */
import { health, type Mutant, stateMachine, witness } from "../mutant.js";

const TOLD = "S7 PeopleAreTold";
const ONCE = "S7 ToldOnce";

export const NOTIFICATIONS: readonly Mutant[] = [
  {
    id: "N1",
    what: "a message is dropped after an attempt that failed",
    from: "own",
    breaks: TOLD,
    edits: [stateMachine("apply-notify", "if (reported.error === null)", "if (true)")],
  },
  {
    id: "N2",
    what: "only the leader ever sends, although it cannot reach the receiver",
    from: "own",
    breaks: TOLD,
    edits: [witness("alerts/notifier", "order[message.attempts % order.length]", "order[0]")],
  },
  {
    id: "N3",
    what: "notices stay in the outbox when they become a message",
    from: "own",
    breaks: ONCE,
    edits: [stateMachine("next-message", "...left,", "")],
  },
  {
    id: "N4",
    what: "a claim is taken over at once, while its witness is still sending",
    from: "own",
    breaks: ONCE,
    edits: [
      {
        file: "src/core/model/notify.js",
        find: "START_WITHIN_MS + receiver.timeoutMs + REPORT_WITHIN_MS",
        replace: "0",
      },
    ],
  },
  {
    id: "N5",
    what: "a witness that was restarted sends what its former process had claimed",
    from: "own",
    breaks: ONCE,
    edits: [
      witness("alerts/notifier", " && message.claim.incarnation === incarnation", ""),
      witness("alerts/notifier", "ageMs > START_WITHIN_MS", "false"),
    ],
  },
  {
    id: "N6",
    what: "events that are summed up count as one",
    from: "own",
    breaks: TOLD,
    edits: [stateMachine("notices", "(same?.count ?? 0) + 1", "1")],
  },
  {
    id: "N7",
    what: "a warning about a token is sent each time a witness reports it",
    from: "own",
    breaks: ONCE,
    edits: [
      stateMachine("apply-notify", "!notifications.warned.includes(key)", "true"),
      witness(
        "alerts/notifier",
        "this.#warn(notifications?.warned ?? [])",
        "(this.#warn([]), (this.#warnings = []))",
      ),
    ],
  },
  {
    id: "N8",
    what: "the messages of a burst are not spaced out",
    from: "own",
    breaks: "S7 FewMessages",
    edits: [stateMachine("next-message", "gapMs: nextGapMs(outbox, receiver, nowMs)", "gapMs: 0")],
  },
  {
    id: "N9",
    what: "nobody is notified of a step that is retried without end",
    from: "own",
    breaks: TOLD,
    edits: [witness("switching/reconciler", "this.#noteRetries(input, plan, action.key, turns)", "false")],
  },
  {
    id: "N10",
    what: "an alarm that could not be delivered is not sent again",
    from: "own",
    breaks: "S7 AlarmIsTold",
    edits: [witness("alerts/leader-alarm", 'isAccepted ? "accepted" : "failed"', '"accepted"')],
  },
  {
    id: "N11",
    what: "the alarm is never ended",
    from: "own",
    breaks: "S7 AlarmIsTold",
    edits: [witness("alerts/leader-alarm", "last?.unresolved[0]?.ended", "null")],
  },
  {
    id: "N12",
    what: "the end of an alarm overtakes the alarm",
    from: "own",
    breaks: "S7 AlarmIsTrue",
    edits: [
      witness("alerts/leader-alarm", 'last?.state === "sending"', 'last?.state === "sending" && !hasLeader'),
    ],
  },
  {
    id: "N30",
    what: "a critical event waits for the gap between routine messages",
    from: "own",
    breaks: "S7 CriticalGoesFirst",
    edits: [stateMachine("notices", "isPaging && isCritical(occurrence)", "false")],
  },
  {
    id: "N31",
    what: "a critical event waits for a routine message that cannot be delivered",
    from: "own",
    breaks: "S7 CriticalGoesFirst",
    edits: [
      {
        file: "src/core/model/notify.js",
        find: "message !== null && !mayOvertake(outbox, message, isAsUrgent)",
        replace: "message !== null",
      },
    ],
  },
  {
    id: "N32",
    what: "a message that was overtaken is forgotten",
    from: "own",
    breaks: TOLD,
    edits: [stateMachine("apply-notify", "message: overtaken", "message: null")],
  },
  {
    id: "N33",
    what: "the end of a condition makes no message due",
    from: "own",
    breaks: "S7 IncidentsEnd",
    edits: [stateMachine("notices", "dueAtMs < (outbox.dueAtMs ?? Infinity)", "false")],
  },
  {
    id: "N34",
    what: "an incident is resolved while its condition lasts",
    from: "own",
    breaks: "S7 IncidentsEnd",
    edits: [stateMachine("incidents", "!lasts(state, receiver, open, one)", "true")],
  },
  {
    id: "N35",
    what: "Retry-After is ignored",
    from: "own",
    breaks: "S7 FewMessages",
    edits: [stateMachine("apply-notify", "reported.retryAfterMs", "undefined")],
  },
  {
    id: "N36",
    what: "an outage waits for a critical message that cannot be delivered",
    from: "own",
    breaks: "S7 CriticalGoesFirst",
    edits: [{ file: "src/core/model/notify.js", find: "OUTAGE_RESERVE, isOutage", replace: "0, isCritical" }],
    scenario: { file: "kinds/notifiers/paging", name: "an outage overtakes" },
  },
  {
    id: "N37",
    what: "an outage waits for the result of a takeover",
    from: "own",
    breaks: "S7 CriticalGoesFirst",
    edits: [witness("alerts/notifier", "if (isOutage(one))", "if (false)")],
    scenario: { file: "sim/messages", name: "no alarm has reported" },
  },
  {
    id: "N38",
    what: "a leave is reported as a hold",
    from: "own",
    breaks: TOLD,
    edits: [witness("alerts/present", "asLeave(state, notice, group.leave)", "notice")],
    scenario: { file: "sim/messages", name: "failover has ended" },
  },
  {
    id: "N40",
    what: "one witness is enough to call a group not served",
    from: "own",
    breaks: "S7 NotServedIsTrue",
    needs: "client",
    edits: [
      witness("status/client-status", "witnesses.length < majority(state.config)", "witnesses.length < 1"),
    ],
  },
  {
    id: "N41",
    what: "a witness raises its own alarm about clients although it has a leader",
    from: "own",
    breaks: "S7 NotServedIsTrue",
    needs: "client",
    edits: [witness("status/client-status", "this.#silentMs >= ALONE_MS", "true")],
  },
  {
    id: "N42",
    what: "without a leader, nobody says that clients are not served",
    from: "own",
    breaks: "S7 NotServedIsTold",
    needs: "client",
    edits: [witness("alerts/client-alarm", "this.#statuses.unservedHere()", "[]")],
  },
  {
    id: "N43",
    what: "a witness never ends its own alarm about clients",
    from: "own",
    breaks: "S7 NotServedIsTold",
    needs: "client",
    edits: [witness("alerts/client-alarm", "[...open.keys()].filter(isOver)", "[]")],
  },
  {
    id: "N44",
    what: "the TTL after a move excuses failures for ever",
    from: "own",
    breaks: "S7 NotServedIsTold",
    needs: "client",
    edits: [witness("views/client-probes", "ageMs(movedAtMs) < cachedMs", "true")],
  },
  {
    id: "N45",
    what: "a failing client check counts against the primary",
    from: "own",
    breaks: "S7 ClientCheckDecidesNothing",
    needs: "client",
    edits: [
      health(
        "verdict",
        "?.site === site;",
        `?.site === site;
        if (isServing && current.notServed) return { site, verdict: "down", sinceMs: current.notServed.sinceMs, targets };`,
      ),
    ],
  },
];
