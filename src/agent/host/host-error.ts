/**
 * What can go wrong when an agent touches its host. Every message says what to do about it.
 */

import { HOST_MESSAGE_MAX } from "../../io/limits/host.js";

/** Code and meaning of every failure and problem of this folder; docs/errors.md lists them. */
export const HOST_CODES = {
  hands_no_nft:
    "nftables cannot be used on this host: the program, a permission or a kernel feature is missing",
  hands_no_tool: "a program that is needed for addresses or announcements is missing",
  hands_tool_failed: "a program of the host did not end in time, or its output cannot be read",
  hands_watch_failed: "the agent cannot tell whether a watched process runs, and keeps its last finding",
  hands_gate_refused: "nftables refused a change of the gate",
  hands_gate_lost:
    "somebody else changed or removed the agent's table in nftables; it was installed again, and blocks until the next lease",
  hands_gate_weak: "the gate works, but this kernel lacks a feature that it uses",
  hands_address_failed: "an address could not be added to its interface, or removed from it",
  hands_address_in_use: "another host answers for the address; it was not taken",
  hands_address_doubtful: "the network answers for the address, but no host does; it was taken",
  hands_not_announced: "the neighbours could not be told where an address is now",
  hands_address_foreign:
    "the address was on the interface already, put there by somebody else; it is left alone",
  hands_route_failed: "the routing daemon rejected a command or did not respond",
  hands_no_watchdog: "the watchdog device cannot be used",
  hands_no_interface: "the interface of an address does not exist",
  hands_interface_down: "the interface of an address is down, or has no carrier",
  hands_no_ipv6: "IPv6 is disabled on the interface of an IPv6 address",
  hands_prefix_shared:
    "the address shares a network with another address, and Linux may remove both together",
  hands_data_unwritable: "the agent cannot write to its data directory, so it cannot take a ticket",
  hands_check_stuck: "a preflight check of the agent has not ended",
} as const;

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
  return (
    output
      .split("\n")
      .map((line) => line.trim())
      .find((line) => line !== "") ?? "no output"
  );
}
