/**
 * Resolves the name of a `client` check afresh for every probe, and counts a name without an address as a failure.
 *
 * It asks the system's name servers directly. `getaddrinfo` would hold one of a few threads while they are silent, and
 * so one dead zone would make the lookups of other groups, and of the sites' checks, time out too.
 */
import type { LookupAddress } from "node:dns";
import { lookup, Resolver } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { isIP, type LookupFunction } from "node:net";
import type { ProbeResult } from "../../core/model/observation.js";

/** How often /etc/hosts and /etc/resolv.conf are read again. Unit: ms. */
const REREAD_MS = 5000;
const NO_ADDRESS: ReadonlySet<string | undefined> = new Set(["ENOTFOUND", "ENODATA"]);

interface System {
  readonly atMs: number;
  readonly resolver: Resolver;
  /** The words of each line. */
  readonly hosts: Promise<readonly string[][]>;
}

export class ClientNames {
  readonly #servers: readonly string[] | undefined;
  #system: System | null = null;
  /** The names that `getaddrinfo` is working on. */
  readonly #searches = new Map<string, Promise<LookupAddress[]>>();

  /** `servers`: `host:port`; undefined: the system's. */
  constructor(servers?: readonly string[]) {
    this.#servers = servers;
  }

  async run(probe: (lookup: LookupFunction) => Promise<ProbeResult>): Promise<ProbeResult> {
    let problem = "";
    const result = await probe((name, { all }, done) => {
      problem = `cannot resolve ${name}: the resolver does not answer`;
      this.#find(name.toLowerCase()).then(
        (found) => {
          problem = "";
          done(null, all ? found : (found[0]?.address ?? ""), found[0]?.family);
        },
        (error: NodeJS.ErrnoException) => {
          const why = NO_ADDRESS.has(error.code)
            ? "this name has no address"
            : `the resolver fails (${error.code})`;
          problem = `cannot resolve ${name}: ${why}`;
          done(error, "", 0);
        },
      );
    });
    return problem === "" ? result : { kind: "ambiguous", text: problem };
  }

  /** Rejects unless there is an address. */
  async #find(name: string): Promise<LookupAddress[]> {
    const { resolver, hosts } = this.#current();
    const withFamily = (address: string): LookupAddress => ({ address, family: isIP(address) });
    const listed = (await hosts).flatMap(([address = "", ...names]) => (names.includes(name) ? address : []));
    if (listed.length > 0) return listed.map(withFamily);
    const [four, six] = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const found = [four, six].flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
    if (found.length > 0) return found.map(withFamily);
    const error: NodeJS.ErrnoException =
      four.status === "rejected" ? four.reason : Object.assign(new Error(name), { code: "ENODATA" });
    if (this.#servers !== undefined || (name.includes(".") && !NO_ADDRESS.has(error.code))) throw error;
    // It may be short for a name in a search domain, which only the system knows.
    const search =
      this.#searches.get(name) ?? lookup(name, { all: true }).finally(() => this.#searches.delete(name));
    this.#searches.set(name, search);
    return search;
  }

  #current(): System {
    const atMs = performance.now();
    if (this.#system !== null && atMs - this.#system.atMs < REREAD_MS) return this.#system;
    const resolver = new Resolver({ timeout: 1000, tries: 2 });
    if (this.#servers !== undefined) resolver.setServers(this.#servers);
    const hosts = readFile("/etc/hosts", "utf8").then(
      (text) =>
        text
          .toLowerCase()
          .split("\n")
          .map((line) => line.replace(/#.*/, "").trim().split(/\s+/)),
      () => [],
    );
    this.#system = { atMs, resolver, hosts };
    return this.#system;
  }
}
