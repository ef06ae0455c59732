/**
 * What can go wrong when an agent touches its host. Every message says what to do about it.
 */

import { HOST_MESSAGE_MAX } from "../../io/limits/host.js";

/** Code, meaning and remedy of every failure and problem of this folder; docs/reference/errors.md lists them. */
export const HOST_CODES = {
  hands_no_nft: [
    "nftables cannot be used on this host: the program, a permission or a kernel feature is missing, or `nft` crashes or does not answer",
    "install the package nftables; run the agent as root or with CAP_NET_ADMIN; if `nft` is slow, look at the host's load; without it nothing is served",
  ],
  hands_no_tool: [
    "a program that is needed for addresses or announcements is missing, or lacks a privilege",
    "install the package, or grant the capability, that the message names",
  ],
  hands_tool_failed: [
    "a program of the host did not end in time, or its output cannot be read",
    "run the command in the message by hand; while it fails, addresses are not changed, and they expire by themselves",
  ],
  hands_watch_failed: [
    "the agent cannot tell whether a watched process runs, and keeps its last finding",
    "correct `watch` in the agent's file, or repair `systemctl` or `docker`; `pointsman agent check` tries it",
  ],
  hands_unit_unfit: [
    "systemd would not start or stop a unit of `services` with the lease, or is not set up for the `database`",
    "do what the message says, then run `sudo pointsman agent units`",
  ],
  hands_unguarded: [
    "the database has no lease, or nothing would stop it at the lease's end if the agent died; it is not promoted",
    "run the agent as root, with room in /run and in its data directory",
  ],
  hands_gate_refused: [
    "nftables refused a change of the gate",
    "the message includes nft's output; the gate shuts by itself when the lease expires",
  ],
  hands_gate_lost: [
    "somebody else changed or removed the agent's table in nftables, as a restart of the firewall may; it was installed again",
    "after a flush, nothing. Delete the tables `pointsman-*` from the firewall's saved rules, because an old copy refuses a primary's clients for a moment",
  ],
  hands_gate_weak: [
    "the gate works, but this host lacks a feature or a program that it uses",
    "the message says what may happen, and what prevents it",
  ],
  hands_port_shut: [
    "an earlier `pointsman leave` keeps a port shut to clients, and a program listens there",
    "if the program serves a group of this host, open the port with the command in the message; otherwise stop the program",
  ],
  hands_address_failed: [
    "an address could not be added to its interface, or removed from it",
    "check that the interface exists and is up",
  ],
  hands_address_in_use: [
    "another host answers for the address; it was not taken",
    "find the host by the hardware address in the message",
  ],
  hands_address_doubtful: [
    "the network answers for the address, but no host does, or the answer came late; it was taken",
    "proxy ARP or ARP suppression in the network causes this; if clients reach the wrong host, clear its ARP tables. If the hardware address is a host's, remove the address there",
  ],
  hands_not_announced: [
    "the neighbours could not be told where an address is now",
    "the message includes the tool's output; `pointsman agent check` verifies that the right tool is installed",
  ],
  hands_address_foreign: [
    "the address was on the interface already, put there by somebody else; the primary's agent takes it over, unless the host needs it",
    "do what the message says; meanwhile the gate guards it",
  ],
  address_is_source: [
    "a caution: the host's outgoing traffic comes from the virtual address, and will come from its own once the group is enabled",
    "add each site's own address to your partners' allow lists, and have UDP services listen on the virtual address by name",
  ],
  address_configured: [
    "the host's network configuration would add a virtual address at the next boot, although the agent manages it",
    "remove it from the line that the message names; the change need not be applied",
  ],
  hands_route_failed: [
    "the routing daemon rejected a command, did not respond or has no session; or Keepalived's file cannot be written",
    "check the daemon, and the socket or file that the message names",
  ],
  hands_no_watchdog: [
    "the watchdog device cannot be used",
    "load a driver such as softdog, or leave `watchdog` out",
  ],
  hands_no_interface: [
    "the interface of an address does not exist",
    "`ip link` lists the interfaces; correct the name there or in the agent's file",
  ],
  hands_interface_down: [
    "the interface of an address is down, or has no carrier",
    "`ip link set NAME up`; check the cable and the port of the network switch",
  ],
  hands_no_ipv6: [
    "IPv6 is disabled on the interface of an IPv6 address",
    "enable it with the command in the message",
  ],
  hands_prefix_shared: [
    "the address shares a network with another address, and Linux may remove both together",
    "write the address with `/32` in the agent's file",
  ],
  hands_data_unwritable: [
    "the agent cannot write to its data directory, so it cannot take a ticket",
    "free some space, mount the file system read-write, or correct the permissions",
  ],
  hands_check_stuck: [
    "a preflight check of the agent has not ended",
    "look for a file system that does not answer, such as a network mount",
  ],
} as const satisfies Record<string, readonly [meaning: string, remedy: string]>;

export type HostCode = keyof typeof HOST_CODES;

/** An operation on this host failed; the message gives the cause and the remedy. */
export class HostError extends Error {
  override readonly name = "HostError";
  readonly code: HostCode;

  constructor(code: HostCode, message: string, cause?: unknown) {
    // The message includes tool output, which may be of any length.
    super(message.length <= HOST_MESSAGE_MAX ? message : `${message.slice(0, HOST_MESSAGE_MAX - 1)}…`, {
      cause,
    });
    this.code = code;
  }
}

/** The first line of what a tool wrote, for a message; "no output" if it printed nothing. */
export function firstLine(output: string): string {
  return output.trimStart().split("\n", 1)[0]?.trimEnd() || "no output";
}
