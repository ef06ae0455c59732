/** The faults of a host where something other than the agent adds a virtual address, now or at the next boot. */
import type { GroupResources, VirtualAddress } from "../../../config/host-config.js";
import type { AgentGroupReply } from "../../../core/model/agents/agent.js";
import type { HostFault } from "../../../core/model/status/readiness.js";
import { oneLine } from "../../../io/log/printable.js";
import type { HostCode } from "../host-error.js";
import { examineForeign, type ForeignAddress } from "./foreign-addresses.js";
import { plain } from "./neighbours.js";
import { type Assignment, assignmentsIn } from "./network-files.js";
import { isSource, SOURCE_CHANGES } from "./source-address.js";

type AddressFault = readonly [VirtualAddress, HostFault];

/** A primary's agent has taken an address over long before, unless a hook or a failure holds it up. Unit: ms. */
const PATIENCE_MS = 15_000;
/** How much of a line is quoted. Unit: characters. */
const QUOTE_MAX = 80;

/** For `agent check`, which does not know who is primary. */
export async function foreignFaults(addresses: readonly VirtualAddress[]): Promise<AddressFault[]> {
  return (await examineForeign(addresses, addresses)).map((foreign) => [
    foreign.one,
    warning("hands_address_foreign", describeForeign(foreign)),
  ]);
}

/** What becomes of the address, in words that follow "address ADDRESS: ". */
export function describeForeign({ one, obstacle }: ForeignAddress): string {
  return obstacle === null
    ? `somebody else put it on ${one.interface}. The agent takes it over once the group is enabled and this site is primary`
    : `somebody else put it on ${one.interface}, and it stays there when the lease ends, because ${obstacle}`;
}

/** The same for a running agent, which does not warn of an address that it is about to take over. */
export class AddressFaults {
  readonly #batch: ReadonlyMap<VirtualAddress, GroupResources>;
  readonly #virtual: readonly VirtualAddress[];
  readonly #root: string;
  /** Since when each address could have been taken over (`performance.now()`). */
  #awaited = new Map<VirtualAddress, number>();

  /** `batch`: the addresses to check, and their groups. `root`: where the host's files are. */
  constructor(
    batch: ReadonlyMap<VirtualAddress, GroupResources>,
    virtual: readonly VirtualAddress[],
    root = "/",
  ) {
    this.#batch = batch;
    this.#virtual = virtual;
    this.#root = root;
  }

  /** `entryOf`: the leader's last word on a group. */
  async find(
    entryOf: (group: string) => Pick<AgentGroupReply, "held" | "primary" | "gated" | "leave"> | undefined,
  ): Promise<{ readonly foreign: AddressFault[]; readonly configured: AddressFault[] }> {
    const found = await examineForeign([...this.#batch.keys()], this.#virtual);
    const assignments = await assignmentsIn(undefined, this.#root);
    const foreign: AddressFault[] = [];
    const configured: AddressFault[] = [];
    const awaited = new Map<VirtualAddress, number>();
    for (const [one, { group, routes }] of this.#batch) {
      const { held = null, primary = null, gated, leave } = entryOf(group) ?? {};
      // The primary of a group that leaves is meant to keep its address.
      if (leave !== undefined) continue;
      const here = found.find((other) => other.one === one);
      const warn = (message: string): void => {
        const bird = routes.some(({ kind }) => kind === "bird")
          ? ". Meanwhile BIRD may announce it without a lease"
          : "";
        foreign.push([one, warning("hands_address_foreign", message + bird)]);
      };
      // The host needs such an address at its next boot too.
      if (here !== undefined && here.obstacle !== null) {
        warn(describeForeign(here));
        continue;
      }
      if (here !== undefined && held !== null) {
        const since = this.#awaited.get(one) ?? performance.now();
        awaited.set(one, since);
        if (performance.now() > since + PATIENCE_MS)
          warn(
            `somebody else put it on ${one.interface}, and it has not been taken over yet. See the agent's log`,
          );
      } else if (here !== undefined && primary !== null) warn(describeAtStandby(here));
      else if (here !== undefined && (await isSource(here)))
        configured.push([one, warning("address_is_source", SOURCE_CHANGES)]);
      const assignment = assignments.get(plain(one.address));
      if (assignment !== undefined && (primary !== null || gated === true))
        configured.push([one, warning("address_configured", describeAssignment(assignment))]);
    }
    this.#awaited = awaited;
    return { foreign, configured };
  }
}

function describeAtStandby({ one, copies, hasSecondaries }: ForeignAddress): string {
  const { address, interface: device } = one;
  const removals = copies.map(({ prefixlen }) => `ip address del ${address}/${prefixlen} dev ${device}`);
  const first = hasSecondaries ? [`sysctl net/ipv4/conf/${device}/promote_secondaries=1`] : [];
  return `somebody else put it on ${device} of this standby, so only the gate keeps it from answering, and this host cannot reach the primary there. Run \`${[...first, ...removals].join(" && ")}\``;
}

function describeAssignment({ path, line, text }: Assignment): string {
  // ifupdown refuses a static stanza without an address.
  const stanza = /^address\s/.test(text)
    ? ". Its `iface` stanza must then go too, or get another address"
    : "";
  return `the next boot would add it even at a standby. Remove it from ${path}, line ${line}: \`${oneLine(text, QUOTE_MAX)}\`${stanza}`;
}

function warning(code: HostCode, message: string): HostFault {
  return { code, message, blocks: false };
}
