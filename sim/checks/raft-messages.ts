/** Passes Raft messages between witnesses to the checks, at the moment they enter the network. */
import type { Message } from "../../src/core/raft/types.js";
import type { PeerMessage } from "../../src/core/witness/contract.js";
import type { Process, World } from "../world.js";

/** Calls `see` with each message: those sent at once, and those that waited for a write. */
export function watchRaftMessages(world: World, see: (process: Process, message: Message) => void): void {
  const look = (process: Process, message: PeerMessage): void => {
    if (message.kind === "raft") see(process, message.message);
  };
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind === "send") look(process, effect.message);
    },
    onDurable: (process, { release }) => {
      for (const { message } of release) look(process, message);
    },
  });
}

/** True for messages that only a leader sends. */
export function isSentByLeader({ type }: Message): boolean {
  return type === "MsgApp" || type === "MsgHeartbeat" || type === "MsgSnap";
}
