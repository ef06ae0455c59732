/**
 * A vote never overstates its quiet time (F10): by the voter's own clock, it is at most the time since the voter
 * started, sent a leader's message, or confirmed a leader.
 */
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";
import { isSentByLeader } from "./raft-messages.js";

export function watchQuietVotes(world: World): void {
  const lastMs = new Map<Process, number>();
  const monoMs = ({ clock }: Process): number => clock.monoMs(world.agenda.nowMs);
  world.watch({
    onStart: (process) => void lastMs.set(process, monoMs(process)),
    onEffect: (process, effect) => {
      if (effect.kind === "send" && effect.message.kind === "raft") {
        const { message } = effect.message;
        if (isSentByLeader(message) || message.type === "MsgHeartbeatResp")
          lastMs.set(process, monoMs(process));
      }
      if (effect.kind !== "persist") return;
      for (const { message } of effect.release) {
        if (message.kind !== "raft" || message.quietMs === undefined) continue;
        const trueMs = monoMs(process) - (lastMs.get(process) ?? 0);
        if (message.quietMs > trueMs)
          throw new Violation(
            "S1 QuietTimeIsTrue",
            `${process.id} votes with a quiet time of ${message.quietMs} ms, but it is only ${trueMs} ms`,
          );
      }
    },
  });
}
