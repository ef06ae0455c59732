/**
 * A partly isolated witness does not depose leader after leader (I18). Start this check once a majority is healed and
 * has a leader, while the others stay broken.
 */
import { Violation } from "../violation.js";
import type { World } from "../world.js";
import { isSentByLeader, watchRaftMessages } from "./raft-messages.js";

/** Far more than the transfers caused by operators and by the preference for a leader away from the primary. */
const LEADERS_MAX = 15;

export function watchStability(world: World): void {
  const fromMs = world.agenda.nowMs;
  const terms = new Set<number>();
  watchRaftMessages(world, (_, message) => {
    if (!isSentByLeader(message) || terms.has(message.term)) return;
    terms.add(message.term);
    if (terms.size <= LEADERS_MAX) return;
    const sinceMs = world.agenda.nowMs - fromMs;
    throw new Violation("I18 Stability", `${terms.size} leaders in ${sinceMs} ms, with a healthy majority`);
  });
}
