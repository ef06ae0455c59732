/**
 * The section `notify`: its shape, and the receivers that it defines. docs/reference/configuration.md describes each
 * key.
 */

import { z } from "zod";
import { assert } from "../core/base/assert.js";
import type { GroupConfig } from "../core/model/config.js";
import { ALL_EVENTS, NOTIFY_EVENTS, RECEIVERS_MAX, type ReceiverConfig } from "../core/model/notify.js";
import { matchesGlob } from "../core/model/status/status-filter.js";
import { keysOfKinds, writtenKind } from "../kinds/config.js";
import { NOTIFIER_CONFIGS } from "../kinds/notifiers/configs.js";
import { always, exactlyOne, named, oneOrMore } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { durationDefault, optional } from "../schema/describe.js";
import { parseSection } from "../schema/finding.js";
import { type Finding, findingAt } from "../schema/problem.js";
import { duration, text, word } from "../schema/values.js";
import { checkCommand, commandsOfReceivers } from "./commands.js";

/** By the key that selects it. */
const channels = Object.fromEntries(
  Object.values(NOTIFIER_CONFIGS).flatMap((config) =>
    Object.entries(config.schemas).map(([key, schema]) => [key, { schema, config }]),
  ),
);

const receiverSchema = z
  .strictObject({
    ...keysOfKinds(channels),
    events: optional(
      oneOrMore(word(ALL_EVENTS)),
      "Which [events](reference/events.md#events) the receiver gets. Any critical event, and `witness_lost`, implies `no_leader` and `leader_back`; `switch_done` and `switch_failed` imply `data_set_aside`; `not_ready` implies `gate_gap`, except at a pager.",
      { defaultText: "all; for `pagerduty` and `opsgenie`, only critical events" },
    ),
    groups: optional(
      oneOrMore(text("the name of a group, or a pattern such as shop-*")),
      "The groups to report on, as names or as patterns with `*` and `?`. Events that belong to no group are always sent.",
      { defaultText: "all" },
    ),
    timeout: optional(
      duration({ minMs: 100, maxMs: 60_000 }),
      "The time limit for one delivery attempt.",
      durationDefault(DEFAULTS.notify.timeoutMs),
    ),
    gather: optional(
      duration({ minMs: 100, maxMs: 600_000 }),
      "How long to wait for more events, so that they go in one message. A critical event waits one second at most.",
      durationDefault(DEFAULTS.notify.gatherMs),
    ),
    flapWindow: optional(
      duration({ minMs: 1000, maxMs: 86_400_000 }),
      "How often a summary is sent for something that [keeps changing state](reference/events.md#many-events-few-messages).",
      durationDefault(DEFAULTS.notify.flapWindowMs),
    ),
  })
  .superRefine(exactlyOne(Object.keys(channels)), always);

type ReceiverSection = z.output<typeof receiverSchema>;

export const notifySchema = named("receiver", receiverSchema);

/** The receivers in the order of the configuration; what is wrong goes to `findings`. `groups`: all that it names. */
export function readNotify(
  value: unknown,
  groups: readonly GroupConfig["id"][],
  findings: Finding[],
): ReceiverConfig[] {
  const sections = Object.entries(parseSection(notifySchema, value, ["notify"], findings) ?? {});
  const receivers = sections.map(([id, section]) => buildReceiver(id, section));
  if (receivers.length > RECEIVERS_MAX) {
    const message = `has ${receivers.length} receivers, and at most ${RECEIVERS_MAX} are allowed`;
    const remedy = "Use one receiver that forwards messages, such as a mailing list.";
    findings.push(findingAt("out_of_range", ["notify"], message, remedy));
  }
  for (const { id, groups: patterns } of receivers)
    for (const [at, pattern] of patterns.entries())
      if (!groups.some((group) => matchesGlob(pattern, group)))
        findings.push(
          findingAt(
            "invalid",
            ["notify", id, "groups", at],
            "matches no group",
            "Write the name of a group, or a pattern such as shop-*.",
            JSON.stringify(pattern.slice(0, 60)),
          ),
        );
  for (const one of commandsOfReceivers(receivers))
    findings.push(...checkCommand(one.command, one.path).map(({ wasAccepted: _, ...finding }) => finding));
  return receivers;
}

function buildReceiver(id: string, section: ReceiverSection): ReceiverConfig {
  const written: Readonly<Record<string, unknown>> = section;
  const key = writtenKind(channels, written);
  const config = channels[key]?.config;
  assert(config !== undefined, "each key of a channel has a kind");
  return {
    id,
    channel: config.build(written[key], key),
    events: section.events ?? config.defaultEvents?.(key) ?? NOTIFY_EVENTS,
    groups: section.groups ?? [],
    timeoutMs: section.timeout ?? DEFAULTS.notify.timeoutMs,
    gatherMs: section.gather ?? DEFAULTS.notify.gatherMs,
    flapWindowMs: section.flapWindow ?? DEFAULTS.notify.flapWindowMs,
  };
}
