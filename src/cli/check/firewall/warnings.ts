/**
 * Warns of ports that the host's own firewall blocks, with the command that opens each. They are only warnings, because
 * rules that we do not read may admit the port after all.
 */
import { addressesOf } from "../../../io/net/addresses-of.js";
import { parseAddress } from "../../../protocol/transport/address.js";
import { type HostFinding, warning } from "../finding.js";
import { readFirewalld } from "./firewalld.js";
import { type Inbound, portWord, UnreadFirewall } from "./rules.js";
import { readUfw } from "./ufw.js";

/** `findPorts` is called only if a firewall is active. `witnesses`: their peer addresses. */
export async function firewallWarnings(
  findPorts: () => Promise<readonly Inbound[]>,
  witnesses: readonly string[],
): Promise<HostFinding[]> {
  try {
    return await blockedPorts(findPorts, witnesses);
  } catch (error) {
    if (!(error instanceof UnreadFirewall)) throw error;
    const remedy = "Check by hand that it admits the ports in docs/start/install.md";
    return [warning("firewall", `its rules are unknown, because ${error.message}. ${remedy}`)];
  }
}

async function blockedPorts(
  findPorts: () => Promise<readonly Inbound[]>,
  witnesses: readonly string[],
): Promise<HostFinding[]> {
  const firewalls = (await Promise.all([readUfw(), readFirewalld()])).filter((one) => one !== null);
  if (firewalls.length === 0) return [];
  const peers = (
    await Promise.all(witnesses.map((one) => addressesOf(parseAddress(one, "peer").host)))
  ).flat();
  const byCommand = new Map<string, HostFinding>();
  for (const inbound of await findPorts())
    for (const firewall of firewalls) {
      const block = await firewall.blockOf(inbound, peers);
      if (block === null || byCommand.has(block.command)) continue;
      const blocks = block.isLater ? "after its next reload it will block" : "it blocks";
      const remedy =
        inbound.sources === undefined
          ? `Open it to them, or to everybody with \`${block.command}\``
          : `Open it to the cluster's hosts with \`${block.command}\`, and to no clients but those that it had before`;
      const problem = `${blocks} port ${portWord(inbound, "-")}, which ${inbound.users} need. ${remedy}`;
      byCommand.set(block.command, warning(firewall.name, problem));
    }
  return [...byCommand.values()];
}
