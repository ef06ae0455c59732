/**
 * The route step through a DNS provider's API: read, evaluate as for every zone, change, read again.
 *
 * The evaluation is that of switch.ts: the epoch record beside each name says who moved it last. Some products make
 * the change only when everything is as it was read; for the others the time between reading and changing is all that
 * an order from the past has, and it is kept short: what was read longer ago is read again.
 *
 * A change without an answer is looked up, not assumed. While one may still be on its way the outcome is `unknown`.
 */
import { isDeepStrictEqual } from "node:util";
import type { StepOutcome } from "../../../core/model/state.js";
import { TYPE, typeName } from "../../../io/dns/rdata.js";
import { ProviderError } from "../../../io/http/error.js";
import { oneLine } from "../../../io/log/printable.js";
import { redact } from "../../../io/log/redact.js";
import { Deadline } from "../../../io/net/deadline.js";
import { pause } from "../../../io/net/pause.js";
import { done, failed, unknown } from "../../../io/outcome.js";
import { encodeEpochMark, epochRecordName, formatEpochMark, staleSwitch } from "./epoch.js";
import {
  describeSwitch,
  evaluateState,
  isSameState,
  type NameState,
  type Switch,
  showSets,
} from "./switch.js";
import { isMovedType, type ZoneApi, type ZoneSet } from "./zone-api.js";

/** Maximum age of a read that a change may be based on, without compare-and-swap. Unit: ms. */
const FRESH_MS = 2000;
/** After the first failure; doubled while the provider answers and still does not do it. Unit: ms. */
const PAUSE_MS = 250;
const PAUSE_MAX_MS = 4000;
/** No request is sent with less time left: a sleep until the deadline may end slightly early. Unit: ms. */
const MIN_ATTEMPT_MS = 10;
/** With less time left than this, a missing answer proves nothing. Unit: ms. */
const FULL_ATTEMPT_MS = 1000;
/** Maximum length of foreign zone content quoted in a message. Unit: characters. */
const SHOWN_MAX = 1000;
/** One exchange; a provider whose changes take their time has all that is left, and limits its exchanges itself. */
const EXCHANGE_MS = 5000;

/** The longest `Retry-After` that is obeyed: Cloudflare's. Unit: ms. */
const RETRY_AFTER_MAX_MS = 300_000;

/** A provider's last request to wait, which holds for later attempts and for other groups too. */
export interface Throttle {
  asked?: { readonly until: Deadline; readonly error: ProviderError };
}

/** Points the names of the order at its site. Never rejects for external failures. */
export async function routeByProvider(
  order: Switch,
  api: ZoneApi,
  timeoutMs: number,
  signal: AbortSignal,
  throttle: Throttle = {},
): Promise<StepOutcome> {
  const deadline = Deadline.in(timeoutMs);
  const names = order.names.flatMap(({ name }) => [name, epochRecordName(name)]);
  const budget = () => ({
    timeoutMs: Math.max(1, Math.min(api.settles ? timeoutMs : EXCHANGE_MS, deadline.leftMs)),
    signal,
  });
  let maybeDone: ProviderError | null = null;
  let last: ProviderError | null = null;
  let before: readonly NameState[] | null = null;
  let suspect: readonly NameState[] | null = null;
  // The last change was accepted, and nothing was read since.
  let isAccepted = false;
  // The records at the time the provider refused the change because they differed.
  let refusedAt: readonly NameState[] | null = null;
  let pauseMs = PAUSE_MS;
  const rest = async (error?: ProviderError): Promise<void> => {
    if (error?.retryAfterMs)
      throttle.asked = { until: Deadline.in(Math.min(error.retryAfterMs, RETRY_AFTER_MAX_MS)), error };
    await pause(Math.min(Math.max(pauseMs, throttle.asked?.until.leftMs ?? 0), deadline.leftMs), signal);
    if (error?.isSilent !== true) pauseMs = Math.min(PAUSE_MAX_MS, pauseMs * 2);
  };
  if (throttle.asked !== undefined && throttle.asked.until.leftMs > 0) {
    last = throttle.asked.error;
    await rest();
  }
  while (!signal.aborted && deadline.leftMs > MIN_ATTEMPT_MS) {
    const { leftMs } = deadline;
    let states: readonly NameState[] | null = null;
    try {
      const askedAt = performance.now();
      const reading = await api.read(names, budget());
      states = statesOf(order, reading.sets);
      const verdict = evaluateState(order, states);
      if (verdict.kind === "stale") return staleSwitch(verdict.name, verdict.found, order.mark);
      if (verdict.kind === "foreign") {
        // Where names are read one by one, what another order changes meanwhile can look like a foreign change.
        if (api.compares || (suspect !== null && isSameState(suspect, states)))
          return failed("foreign_change", shorten(verdict.message), false);
        suspect = states;
        continue;
      }
      if (verdict.kind === "already" && !api.settles) return switched(order, before, api);
      before ??= states;
      if (isAccepted) {
        // The accepted change is not visible: not yet, or someone else writes there too.
        isAccepted = false;
        await rest();
        continue;
      }
      if (!api.compares && performance.now() - askedAt > FRESH_MS) continue;
      await reading.replace(setsOf(order), order.ttlSeconds, budget());
      // It compared every record, and all servers have the change: a read would only cost the account a request.
      if (api.settles) return switched(order, before, api);
      isAccepted = true;
      last = null;
    } catch (error) {
      if (!(error instanceof ProviderError)) throw error;
      // A request cut short by the deadline says nothing; the previous reason does.
      if (last === null || !error.retriable || leftMs > FULL_ATTEMPT_MS) last = error;
      if (error.maybeDone) maybeDone = error;
      // What is only on its way to all servers has had its time: another change would begin anew.
      if (!error.retriable || error.code === "api_pending") break;
      if (error.code === "api_changed") {
        if (refusedAt !== null && isDeepStrictEqual(states, refusedAt)) {
          const message = `${api.product} refuses the change, and the records have not changed in the meantime: ${error.words}`;
          last = new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
          break;
        }
        refusedAt = states;
      }
      await rest(error);
    }
  }
  // A later timeout does not undo the acceptance.
  if (isAccepted) return switched(order, before, api, ", but could not be read back");
  if (last !== null && !last.retriable) {
    const outcome = failed(last.code, last.message, false);
    return maybeDone === null ? outcome : { ...outcome, kind: "unknown" };
  }
  if (maybeDone !== null)
    return unknown(maybeDone.code, `${maybeDone.message}; it may have been carried out`);
  if (last !== null) return failed(last.code, last.message, true);
  return unknown(
    "api_contended",
    `${api.product}: the records kept changing: check whether another program writes to them`,
  );
}

/** Shortens a message that quotes foreign content, keeping the start and the end, which has the remedy. */
function shorten(quoted: string): string {
  const message = redact(quoted);
  if (message.length <= SHOWN_MAX) return oneLine(message, SHOWN_MAX);
  const [start, end] = [message.slice(0, SHOWN_MAX / 2), message.slice(-SHOWN_MAX / 2)];
  return `${oneLine(start, SHOWN_MAX)} … ${oneLine(end, SHOWN_MAX)}`;
}

/** The records at each name, in the form that the evaluation needs. */
export function statesOf(order: Switch, sets: readonly ZoneSet[]): NameState[] {
  const find = (name: string, type: number): readonly Buffer[] =>
    sets.find((set) => set.name === name && TYPE[set.type] === type)?.rdata ?? [];
  return order.names.map(({ name, types }) => ({
    name,
    epochData: find(epochRecordName(name), TYPE.TXT),
    sets: new Map(types.map((type) => [type, find(name, type)])),
  }));
}

/** All sets that the order owns, as they shall be; those without data shall not exist. */
export function setsOf(order: Switch): ZoneSet[] {
  return order.names.flatMap(({ name, types }) => [
    { name: epochRecordName(name), type: "TXT", rdata: [encodeEpochMark(order.mark)], isMark: true },
    ...types.flatMap((type): ZoneSet[] => {
      const word = typeName(type);
      return isMovedType(word) ? [{ name, type: word, rdata: order.wanted.get(name)?.get(type) ?? [] }] : [];
    }),
  ]);
}

const ARROW = " -> ";

/** Whether a successful route step wrote records, instead of finding them in place. */
export function hasWritten({ kind, detail }: StepOutcome): boolean {
  return kind === "done" && detail.includes(ARROW);
}

function switched(
  order: Switch,
  before: readonly NameState[] | null,
  api: ZoneApi,
  caveat = "",
): StepOutcome {
  const { names, mark } = order;
  const detail = names.map(({ name }) => {
    const was = oneLine(showSets(before?.find((state) => state.name === name)?.sets), SHOWN_MAX);
    const is = showSets(order.wanted.get(name));
    return `${name}: ${before === null ? "" : was + ARROW}${is} (${formatEpochMark(mark)}, at ${api.product})`;
  });
  return done(`${describeSwitch(order)}${caveat}`, detail.join("\n"));
}
