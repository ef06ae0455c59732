/**
 * Collects the failure of each address, and picks the one to report to the caller.
 *
 * A witness's refusal is more informative than another's silence: "no leader is known" explains why nothing happened,
 * so it comes first, followed by the addresses that were silent. Among those, one whose port is open comes first: in
 * an outage, it is the survivor.
 */

import { listed } from "../text/words.js";
import type { AdminClientError } from "./connection.js";
import { AdminError } from "./error.js";
import { isGuess } from "./settings.js";

export class Failures {
  readonly #addresses: readonly string[];
  /** The latest failure of each address, newest last. */
  readonly #latest = new Map<string, AdminError>();
  readonly #unanswered = new Set<AdminError>();

  /** `addresses`: all addresses being tried. */
  constructor(addresses: readonly string[]) {
    this.#addresses = addresses.filter((one) => !isGuess(one, addresses));
  }

  /** Records the failure of that address, and returns it. */
  add(address: string, failure: AdminError): AdminError {
    this.#latest.delete(address);
    this.#latest.set(address, failure);
    return failure;
  }

  /** Records that an address did not respond. */
  addSilence(address: string, { code, message, isUnanswered }: AdminClientError): AdminError {
    const failure = new AdminError("unreachable", code, message);
    if (isUnanswered) this.#unanswered.add(failure);
    return this.add(address, failure);
  }

  /** The latest failure of that address. */
  of(address: string): AdminError | undefined {
    return this.#latest.get(address);
  }

  /** The error that the caller gets. */
  worst(): AdminError {
    const latest = [...this.#latest.values()];
    const responses = latest.filter(({ code }) => code !== "admin_unreachable");
    const response = responses.findLast(({ code }) => code === "no_leader") ?? responses.at(-1);
    const primary =
      response ??
      latest.find((one) => this.#unanswered.has(one)) ??
      latest[0] ??
      new AdminError("unreachable", "admin_unreachable", "no witness answered");
    const silent = [...new Set(this.#addresses)].filter((address) => {
      const failure = this.#latest.get(address);
      return failure !== primary && (failure === undefined || failure.code === "admin_unreachable");
    });
    if (silent.length === 0) return primary;
    const also = response === undefined ? "Nor does any witness answer" : "No witness answers";
    const message = `${primary.message.replace(/(?<![.?!)])$/, ".")} ${also} at ${listed(silent)}`;
    return new AdminError(primary.kind, primary.code, message, primary.facts);
  }
}
