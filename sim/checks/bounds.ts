/**
 * Outsiders cannot control how much a witness stores (S8): no logged text grows beyond what one probe answer can
 * contain, nothing is logged that the log already has, and no more requests are pending than the core allows.
 */
import type { Envelope } from "../../src/core/model/log/command.js";
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { isSamePreflight } from "../../src/core/model/status/readiness.js";
import type { Effect } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

const NAME = "S8 Bounds";
/** Evidence quotes an answer up to four times, each with some added text; audit records name who and what. */
const TEXT_MAX = 2000;
/** As `WAITING_MAX` in core/witness/requests/pending-requests.ts. */
const WAITING_MAX = 1024;

export function watchBounds(world: World): void {
  /** The witnesses that received a request since their pending requests were last counted. */
  const asked = new Set<Process>();
  world.watch({
    onInput: (process, input) => {
      if (input.kind === "request") asked.add(process);
    },
    onStep: (process) => {
      if (!asked.delete(process)) return;
      const waiting = process.witness?.waitingRequests ?? 0;
      if (waiting > WAITING_MAX)
        throw new Violation(
          NAME,
          `${waiting} requests are pending at ${process.id}; the limit is ${WAITING_MAX}`,
        );
    },
    onEffect: (process, effect) => {
      if (effect.kind === "persist") checkWritten(process, effect);
      if (effect.kind !== "publish" || effect.event.kind !== "audit") return;
      const { message, detail } = effect.event.record;
      for (const text of [message, ...detail])
        if (text.length > TEXT_MAX)
          throw new Violation(NAME, `${process.id} keeps ${text.length} characters: ${text.slice(0, 200)}`);
    },
  });
}

function checkWritten(process: Process, { entries }: Extract<Effect, { kind: "persist" }>): void {
  if (!leads(process)) return;
  for (const { type, data } of entries) {
    if (type !== "EntryNormal" || data.length === 0) continue;
    const envelopes = decodeEnvelopes(data);
    if ("error" in envelopes) continue;
    for (const envelope of envelopes) if (envelope.leader === process.id) checkObserved(process, envelope);
  }
}

/** An observation is logged when an opinion changes, not on every answer. */
function checkObserved({ id, witness, seen }: Process, { command }: Envelope): void {
  if (command.kind !== "observe") return;
  // In one step it may have proposed, and then applied more.
  const isNews = [seen, witness?.state].some((state) => {
    const record = state?.witnesses[command.witness];
    return (
      record === undefined ||
      record.stale ||
      record.abstaining !== command.abstaining ||
      command.preflights?.some((one) => !isSamePreflight(one, record.preflights?.[one.group])) === true ||
      command.observations.some(({ target, opinion, evidence }) => {
        const old = record.observations[target];
        // A failing check may have a new reason (core/witness/views/new-reasons.ts); its other evidence stays.
        if (
          opinion === "down" &&
          old?.evidence.count === evidence.count &&
          old.evidence.text !== evidence.text
        )
          return true;
        return old?.opinion !== opinion || old.evidence.epoch !== evidence.epoch;
      })
    );
  });
  if (!isNews)
    throw new Violation(NAME, `${id} logs observations of ${command.witness} that contain nothing new`);
}
