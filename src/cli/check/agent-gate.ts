/**
 * Checks that this host can install the gate that the agent's file describes. The real rules are tried under another
 * name, in a transaction that removes them again, so a running agent is not disturbed.
 */

import { askNft, gateFeatures, tryRules } from "../../agent/host/gate-features.js";
import { firstLine } from "../../agent/host/host-error.js";
import { NftShell } from "../../agent/host/nft-shell.js";
import type { GroupResources } from "../../config/host-config.js";
import { messageOf } from "../../runtime/failure.js";
import { type HostFinding, warning } from "./finding.js";

const WHAT = "nftables";

export async function checkGate(groups: readonly GroupResources[]): Promise<HostFinding[]> {
  const shell = new NftShell();
  try {
    const features = await gateFeatures(shell);
    // A missing interface has no hook for announcements; another check reports that.
    const plain = { ...features, egress: false };
    const refusal = await tryRules(shell, groups, plain);
    if (refusal !== "") {
      const dropping = groups.map((group) => ({
        ...group,
        ports: group.ports && { ...group.ports, refuse: "drop" as const },
      }));
      const why =
        (await tryRules(shell, dropping, plain)) === ""
          ? "`refuse: reset` needs Linux 5.9; with `refuse: drop` it works"
          : "it refuses the rules of this file";
      return [{ what: WHAT, problem: `${why} (nft said: ${firstLine(refusal)})`, isNeeded: true }];
    }
    const lacks = [
      ...(features.egress
        ? []
        : [
            "announcements of an address may be sent for a moment after its lease has ended (Linux 5.16 prevents that, with an nft newer than 1.0.0)",
          ]),
      ...(features.time
        ? []
        : ["a host that wakes up from sleep may serve for a moment (Linux 5.4 prevents that)"]),
    ];
    return [
      warning(WHAT, lacks.length === 0 ? null : `it works, but ${lacks.join("; ")}`),
      ...flowtables(await askNft(shell, "list flowtables")),
    ];
  } catch (thrown) {
    return [{ what: WHAT, problem: messageOf(thrown), isNeeded: true }];
  } finally {
    shell.close();
  }
}

function flowtables(listed: string): HostFinding[] {
  const names = [...listed.matchAll(/^\s*flowtable (\S+)/gm)].map(([, name]) => name);
  if (names.length === 0) return [];
  const problem =
    "connections that it forwards, such as those to published container ports, bypass the gate and stay open after the lease ends. Leave the ports of this service out of it";
  return [warning(`flowtable ${names.join(", ")}`, problem)];
}
