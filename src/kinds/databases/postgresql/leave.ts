/** The agent's slots once no agent watches them: each keeps log without limit while its standby is away. */
import type { LeaveNotes } from "../contract.js";
import { poll } from "../poll.js";
import type { Server } from "./server.js";
import { readSlots, type Slot } from "./slots.js";

/** Longer than a standby waits before it connects again. Unit: ms. */
const RECONNECT_MS = 7000;

export async function describeSlots(server: Server, signal: AbortSignal): Promise<LeaveNotes> {
  if ((await server.role(signal)) !== "primary") return {};
  const slots = await ownSlots(server, signal);
  const isLimited = (await server.sql.run("SHOW max_slot_wal_keep_size", signal)) !== "-1";
  const remedy = `${server.howToSet("max_slot_wal_keep_size", "10GB")}, or a size that fits`;
  return {
    steps: slots.flatMap(({ name, isActive }) =>
      isActive ? [] : `drop the unused replication slot ${name}`,
    ),
    warnings: slots.flatMap(({ name, isActive }) =>
      isActive && !isLimited
        ? `slot ${name} will fill the disk if its standby stops for long: ${remedy}`
        : [],
    ),
  };
}

/** The names of the agent's slots that no standby uses. */
export async function abandonedSlots(server: Server, signal: AbortSignal): Promise<string[]> {
  const role = await server.role(signal);
  if (role === null) return [];
  const idle = async (): Promise<string[]> =>
    (await ownSlots(server, signal)).flatMap(({ name, isActive }) => (isActive ? [] : name));
  if (role === "primary") await poll(async () => (await idle()).length === 0, signal, RECONNECT_MS);
  return idle();
}

async function ownSlots(server: Server, signal: AbortSignal): Promise<Slot[]> {
  return (await readSlots(server.sql, signal)).filter(({ isOurs }) => isOurs);
}
