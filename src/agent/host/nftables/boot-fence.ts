/**
 * `pointsman agent fence --lay`: covers the time between boot and the agent's start.
 *
 * That a table exists proves nothing, because a saved firewall brings back whatever was open when it was saved. So a
 * table is replaced unless an agent is using it. The replacement names the turn that it found (gate.ts), and so fails
 * if an agent has taken the table over meanwhile.
 */

import { Backstop } from "../backstop/backstop.js";
import { hostMs } from "../route.js";
import { adoptionOf } from "./adoption.js";
import { FOR_SHUT, type GateOptions, randomTurn, turnIn } from "./gate.js";
import { askNft, gateFeatures, refusedHost } from "./gate-features.js";
import { readListing } from "./gate-listing.js";
import { type GateFeatures, GateRules, listTables, tableName } from "./gate-rules.js";
import { kernelWallMs } from "./kernel-clock.js";
import { NftShell, oneLine } from "./nft-shell.js";

/**
 * Installs the tables and the backstop with all gates shut, and returns the groups whose traffic passes all the same:
 * those of `bypassed` whose gates were not found in effect. Null: an agent is using the tables, and nothing changed.
 * `isAgents`: whether an agent runs, or has left the tables to its successor with this turn.
 * Rejects with `hands_no_nft`.
 */
export async function installShutGate(
  { cluster, agent, groups }: Pick<GateOptions, "cluster" | "agent" | "groups">,
  bypassed: readonly string[] = [],
  isAgents: (turn: number | null) => boolean = () => false,
  onWeak: NonNullable<GateOptions["onWeak"]> = () => undefined,
): Promise<readonly string[] | null> {
  const shell = new NftShell();
  const table = tableName(cluster, agent);
  const turnQuery = `list set inet ${table} turn`;
  const turn = randomTurn();
  const install = async (features: GateFeatures): Promise<readonly string[] | null | Error> => {
    const found = turnIn(await askNft(shell, turnQuery));
    const at = { hostMs: hostMs(), wallMs: kernelWallMs() };
    const listing = readListing(await askNft(shell, listTables(table)));
    const exists = listing.tables.some(({ family }) => family === "inet");
    // A lease that still runs belongs to an agent that has just crashed, and is about to be restarted.
    if (exists && (isAgents(found) || adoptionOf(listing, groups, at).openGates.size > 0)) return null;
    const passing = bypassed.filter(
      (name) => !listing.groups.has(name) || listing.groups.get(name)?.isBypassed,
    );
    const rules = new GateRules(table, groups, features);
    const text = [
      ...(exists ? [] : [`create table inet ${table}`]),
      // A firewall that was loaded twice may leave several turns, and no agent can take such a table over.
      ...(found === null ? [] : [`delete element inet ${table} turn { ${found} }`]),
      rules.build(turn),
      ...rules.bypass(new Set(passing)),
    ];
    const answer = await askNft(shell, `${oneLine(text.join("\n"))}\n${turnQuery}`);
    return turnIn(answer) === turn ? passing : refusedHost(answer);
  };
  try {
    let result = await install(FOR_SHUT);
    // The network waits for this, so the kernel is only probed after a refusal.
    if (result instanceof Error) result = await install({ ...(await gateFeatures(shell)), ...FOR_SHUT });
    if (result instanceof Error) throw result;
    // An agent whose table was flushed a moment ago may have a lease.
    if (result !== null && !isAgents(null))
      await new Backstop({ cluster, agent, groups, onWeak }).lay(result);
    return result;
  } finally {
    shell.close();
  }
}
