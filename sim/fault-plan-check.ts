/**
 * Validates a fault plan read from a file. Otherwise a mistake in the file would look like a bug in the code under
 * test.
 */

import { FAULT_KINDS } from "./faults/all.js";
import { ACT_KINDS } from "./year/acts.js";

/** A day of virtual time takes minutes to play. Unit: ms. */
const TIME_MS_MAX = 86_400_000;

type Check = (value: unknown) => boolean;
type Shape = Readonly<Record<string, Check>>;

const isNumber: Check = (value) => typeof value === "number" && Number.isFinite(value);
const isFlag: Check = (value) => typeof value === "boolean";
const isList: Check = Array.isArray;
const from =
  (min: number, max: number): Check =>
  (value) =>
    typeof value === "number" && value >= min && value <= max;
const whole =
  (min: number, max: number): Check =>
  (value) =>
    Number.isInteger(value) && from(min, max)(value);
const oneOf =
  (...words: readonly unknown[]): Check =>
  (value) =>
    words.includes(value);
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const isTime = from(0, TIME_MS_MAX);
const isSpan: Check = (value) => Array.isArray(value) && value.length === 2 && value.every(isTime);

const PLAN: Shape = {
  seed: isNumber,
  loss: from(0, 1),
  delayMs: isSpan,
  diskMs: isSpan,
  turnMs: optional(isTime),
  stormMs: isTime,
  faults: isList,
  longOutage: optional(isFlag),
  served: optional((value) => typeof value === "string"),
};

const CLUSTER: Shape = {
  witnesses: whole(1, 9),
  sites: whole(1, 4),
  groups: whole(1, 1000),
  // Older plans lack the newer options.
  fence: optional(isFlag),
  requests: optional(oneOf("only", "with_hooks")),
  failbackMs: optional((value) => value === null || isTime(value)),
  onFailure: optional(oneOf("next", "wait")),
  approve: optional(isFlag),
  smallLogs: optional(isFlag),
  agents: optional(whole(0, 9)),
  budget: optional(whole(1, 1000)),
  cold: optional(oneOf("refused", "silent")),
  promotionChecks: optional(isFlag),
  tickMs: optional(whole(1, 1000)),
  smallParts: optional(isFlag),
  notify: optional(isFlag),
  together: optional(oneOf("chain", "star", "with")),
  window: optional(isFlag),
  anyAgent: optional(isFlag),
  failsafe: optional(oneOf("always", "off")),
  powerOff: optional(isFlag),
  stopMs: optional(isTime),
  dataLoss: optional((value) => value === "none" || isNumber(value)),
  dataWaitMs: optional(isTime),
  lateMs: optional(isTime),
  relayedOnly: optional(isFlag),
  confirmMs: optional(isTime),
  heartbeats: optional(isFlag),
  weights: optional(isFlag),
  client: optional(isFlag),
  allowsWitnesses: optional(isFlag),
  oneCheck: optional(isFlag),
  concurrency: optional(whole(1, 1000)),
};

const ENDINGS: Readonly<Record<string, Shape>> = {
  heal: {
    core: isList,
    fails: oneOf("refused", "silent"),
    frozenAgents: optional(isFlag),
    slowGates: optional(isFlag),
    sharedCause: optional(isFlag),
    lostLeader: optional(isFlag),
    lacks: optional(oneOf("key", "programs", "line")),
  },
  starve: { alive: isList },
  readiness: { rounds: isList },
  takeover: {},
  restore: {},
  enable: { from: oneOf("observe", "unfenced") },
  data: {},
  patience: { rounds: isList },
  year: {
    acts: (value) =>
      Array.isArray(value) && value.every((act) => ACT_KINDS.includes(act?.kind) && isNumber(act.choice)),
    isObserved: optional(isFlag),
  },
  none: {},
};

const FAULT: Shape = { kind: oneOf(...FAULT_KINDS), atMs: isTime, forMs: optional(isTime) };

/** What is wrong with a plan that has all required fields; null if nothing can be detected before playing it. */
export function planError(plan: Readonly<Record<string, unknown>>): string | null {
  const { cluster, ending, faults } = plan;
  const wrong = wrongPart("the plan", plan, PLAN) ?? wrongPart("cluster", cluster, CLUSTER);
  if (wrong !== null) return wrong;
  const kind = (ending as { readonly kind?: unknown } | null)?.kind;
  if (typeof kind !== "string" || !Object.hasOwn(ENDINGS, kind))
    return `"ending" is of kind ${show(kind)}; there are ${Object.keys(ENDINGS).join(", ")}`;
  const { witnesses } = cluster as { readonly witnesses: number };
  const names = Array.from({ length: witnesses }, (_, i) => `w-${String.fromCharCode(97 + i)}`);
  for (const [i, fault] of (faults as readonly unknown[]).entries()) {
    const name = `fault ${i + 1}`;
    const bad = wrongPart(name, fault, FAULT);
    if (bad !== null) return `${bad}; the kinds are ${FAULT_KINDS.join(", ")}`;
    const { witness } = fault as { readonly witness?: unknown };
    if (witness !== undefined && !names.includes(String(witness)))
      return `${name} names witness ${show(witness)}; there are ${names.join(", ")}`;
  }
  return wrongPart("ending", ending, ENDINGS[kind] ?? {});
}

function wrongPart(name: string, part: unknown, shape: Shape): string | null {
  if (typeof part !== "object" || part === null) return `${name} is ${show(part)}, but must be an object`;
  for (const [key, isRight] of Object.entries(shape)) {
    const value = (part as Readonly<Record<string, unknown>>)[key];
    if (!isRight(value)) return `${name} has "${key}": ${show(value)}, which is invalid`;
  }
  return null;
}

function show(value: unknown): string {
  return (JSON.stringify(value) ?? "nothing").slice(0, 60);
}
