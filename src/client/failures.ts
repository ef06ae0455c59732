/**
 * What each address answered while none did what was asked, and which of these failures the caller gets.
 *
 * The word of a witness says more than the silence of another: "no leader is known" is why nothing happened, and who
 * was silent stands behind it.
 */

import { listed } from "../text/words.js";
import type { AdminClientError } from "./connection.js";
import { AdminError } from "./error.js";

export class Failures {
  readonly #addresses: readonly string[];
  /** The latest of each address, the newest last. */
  readonly #latest = new Map<string, AdminError>();

  /** `addresses`: all that are asked. */
  constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
  }

  /** Keeps what came of asking that address, and gives it back. */
  add(address: string, failure: AdminError): AdminError {
    this.#latest.delete(address);
    this.#latest.set(address, failure);
    return failure;
  }

  /** Keeps that an address gave no word. */
  addSilence(address: string, { code, message }: AdminClientError): AdminError {
    return this.add(address, new AdminError("unreachable", code, message));
  }

  /** The latest one of that address. */
  of(address: string): AdminError | undefined {
    return this.#latest.get(address);
  }

  /** The error that the caller gets. */
  worst(): AdminError {
    const latest = [...this.#latest.values()];
    const words = latest.filter(({ code }) => code !== "admin_unreachable");
    const word = words.findLast(({ code }) => code === "no_leader") ?? words.at(-1);
    const told =
      word ?? latest[0] ?? new AdminError("unreachable", "admin_unreachable", "no witness answered");
    const silent = [...new Set(this.#addresses)].filter((address) => {
      const failure = this.#latest.get(address);
      return failure !== told && (failure === undefined || failure.code === "admin_unreachable");
    });
    if (silent.length === 0) return told;
    const also = word === undefined ? "Nor does one answer" : "No witness answers";
    const message = `${told.message.replace(/(?<![.?!)])$/, ".")} ${also} at ${listed(silent)}`;
    return new AdminError(told.kind, told.code, message, told.facts);
  }
}
