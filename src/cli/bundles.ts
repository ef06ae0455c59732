/**
 * The parts of the program that are also built as single files (src/bundle.ts). Finding and linking several hundred
 * modules takes Node.js longer than all the rest of a start, and a restarted agent's lease runs out meanwhile.
 */

/** The commands in each bundle. The others are loaded from their modules. */
export const COMMAND_BUNDLES: Readonly<Record<string, readonly string[]>> = {
  admin: [
    ...["status", "explain", "history", "watch", "agents", "plan", "beat"],
    ...["switchover", "abort", "approve", "reject", "hold", "resume"],
  ],
  agent: ["agent"],
  witness: ["run"],
};
