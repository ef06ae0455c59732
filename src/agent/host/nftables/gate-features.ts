/** What nftables can do on this host, detected with a transaction that undoes its own changes. */
import type { GroupResources } from "../../../config/host-config.js";
import { isCrash, isTimeout, retryLost } from "../../../io/exec/kept-process.js";
import { isNotInPath } from "../../../io/exec/search-path.js";
import { firstLine, HostError } from "../host-error.js";
import { type GateFeatures, GateRules, removeTables } from "./gate-rules.js";
import { NftShell, oneLine } from "./nft-shell.js";

const TRIAL = "pointsman-trial";
/** All that `nft` prints for a transaction that it accepts. Bounded, so that a huge answer is not read to its end. */
const ACCEPTED = /^\s{0,256}$/;

/** Each needs a hook and an expression; `lo` is on every host. */
const EGRESS = trial("netdev", 'type filter hook egress device "lo" priority 0', "accept");
const TIME = trial(
  "inet",
  "type filter hook prerouting priority -300",
  'meta time < "2000-01-01 00:00:00" return',
);
const FIB = trial("inet", "type filter hook prerouting priority -300", "fib daddr type local return");
const RESET = trial("inet", "type filter hook prerouting priority -300", "tcp dport 0 reject with tcp reset");

function trial(family: string, hook: string, rule: string): string {
  return [
    `add table ${family} ${TRIAL}`,
    `add chain ${family} ${TRIAL} c { ${hook}; }`,
    `add rule ${family} ${TRIAL} c ${rule}`,
    `delete table ${family} ${TRIAL}`,
  ].join("; ");
}

/**
 * For commands that may run twice. Asks again if `nft` is slow, or is killed by whoever stops the agent. Rejects with
 * `hands_no_nft`.
 */
export function askNft(shell: NftShell, line: string, tries?: number): Promise<string> {
  return retryLost(() => shell.ask(line), tries).catch((error: Error) => {
    if (isCrash(error)) throw crashedNft(error);
    if (!isTimeout(error)) throw refusedHost(error.message);
    const message = `${error.message}: is this host overloaded? To see whether nft hangs, run \`nft list tables\``;
    throw new HostError("hands_no_nft", message, error);
  });
}

/** `nft` reads the sets of all tables, and older versions crash on those that 1.1.2 or later has made. */
export function crashedNft(cause: Error): HostError {
  const message = `${cause.message}, as it does on sets that a newer nft has made: give the agent the same version of nft as the other programs on this network. In a container with the host's network, build the image with a NODE_IMAGE like the host's system, or install the agent on the host`;
  return new HostError("hands_no_nft", message, cause);
}

/** Rejects with `hands_no_nft` when nftables cannot be used at all. */
export async function gateFeatures(shell: NftShell): Promise<GateFeatures> {
  const works = async (line: string): Promise<boolean> => ACCEPTED.test(await askNft(shell, line));
  const plain = await askNft(shell, `add table inet ${TRIAL}; delete table inet ${TRIAL}`);
  if (!ACCEPTED.test(plain)) throw refusedHost(plain);
  const features = { egress: await works(EGRESS), time: await works(TIME) };
  return (await works(FIB)) ? features : { ...features, lacksFib: true };
}

/** For `agent check` and the agent's log. */
export const WITHOUT_FIB =
  "a shut gate also blocks traffic for these addresses and ports that this host only forwards (the kernel module nft_fib_inet prevents that)";

/** Whether `refuse: reset` works here; false also if nftables cannot be used at all. */
export async function canReset(): Promise<boolean> {
  const shell = new NftShell();
  const answer = await askNft(shell, RESET).catch(() => null);
  shell.close();
  return answer !== null && ACCEPTED.test(answer);
}

/**
 * Installs the gate of these groups under another name and removes it. Returns the output of `nft`; empty on success.
 */
export async function tryRules(
  shell: NftShell,
  groups: readonly GroupResources[],
  features: GateFeatures,
): Promise<string> {
  const rules = new GateRules(TRIAL, groups, features);
  return (await askNft(shell, oneLine([rules.build(1), ...removeTables(TRIAL)].join("\n")))).trim();
}

/** Why this host cannot hold a gate, and what to do about it. `answer`: what nft wrote. */
export function refusedHost(answer: string): HostError {
  const said = firstLine(answer);
  const because = (reason: string): HostError =>
    new HostError("hands_no_nft", `${reason} (nft said: ${said})`);
  const isDenied = /not permitted|denied/i.test(answer);
  // The shell that starts nft may have been denied a folder of PATH.
  if (/not found|ENOENT/.test(answer) || (isDenied && isNotInPath("nft"))) {
    return because("the program nft is missing: install the package nftables");
  }
  if (isDenied) {
    return because("nftables needs root or the capability CAP_NET_ADMIN: run the agent with one of them");
  }
  if (/not supported|interactive/i.test(answer)) {
    return because(
      "this kernel or this nft lacks what the gate needs: load the module nf_tables, or use a newer Linux (5.4; 5.6 for ranges of ports; 5.9 for `refuse: reset`)",
    );
  }
  return because("nftables rejected the gate");
}
