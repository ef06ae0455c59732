/** What a witness finds out for a forecast: the results of the trial, and where the names of new groups point. */
import { findGroup, type GroupConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import type { Look } from "../../core/model/observation.js";
import { withDeadline } from "../../io/deadline.js";
import { affectedGroups, type Transition } from "./effects.js";
import { needsLook, type Outlook } from "./forecast.js";
import { checkSubject, switchSubject } from "./judge.js";
import type { TrialResults } from "./trials.js";

/** For all groups together; with the trial, it has to fit into one call. Unit: ms. */
const LOOK_MS = 10_000;
const CONCURRENCY = 8;

export function outlookOfTrial(results: TrialResults): Pick<Outlook, "tried" | "canSwitch"> {
  const opinions = new Map<string, "up" | "down">();
  for (const [witness, findings] of results)
    for (const { subject, outcome } of findings ?? [])
      opinions.set(`${witness} ${subject}`, outcome === "passed" ? "up" : "down");
  return {
    tried: (witness, check) => opinions.get(`${witness} ${checkSubject(check)}`),
    canSwitch: (witness, group) => opinions.get(`${witness} ${switchSubject(group)}`) === "up",
  };
}

/** Looks up the names of the affected groups that have no primary now. Those that take too long are left out. */
export async function lookUpNames(
  transition: Transition,
  look: (group: GroupConfig) => Promise<Look>,
): Promise<ReadonlyMap<string, Look>> {
  const { before, after } = transition;
  const queue = affectedGroups(transition)
    .flatMap((id) => findGroup(after.config, id) ?? [])
    .filter((group) => lookup(before.groups, group.id)?.ticket.site == null && needsLook(group));
  const looks = new Map<string, Look>();
  const work = async (): Promise<void> => {
    for (let group = queue.shift(); group !== undefined; group = queue.shift())
      looks.set(group.id, await look(group));
  };
  await withDeadline(Promise.all(Array.from({ length: CONCURRENCY }, work)), LOOK_MS, null);
  queue.length = 0;
  return looks;
}
