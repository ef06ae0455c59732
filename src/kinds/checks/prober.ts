/**
 * Runs one probe and reports how it ended. State and decisions belong to the detector.
 *
 * Every probe ends within its one budget, from name lookup to the last byte, and its end is one of four:
 *
 *   ok         the target answered as expected
 *   definite   the target or its host said no: refused, reset, wrong status or body, bad certificate, exit code
 *   ambiguous  silence: no answer in time, no route
 *   failed     this witness could not probe: out of sockets, no such program or name, was itself stopped
 *
 * A silence is believed only if our own clock kept time: a timer that fires late is evidence about this process.
 */

import { setMaxListeners } from "node:events";
import type { LookupFunction } from "node:net";
import {
  type CombinedProbe,
  groupOfTarget,
  type ProbeSpec,
  type TargetKey,
} from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { isClientKey } from "../../core/model/status/clients.js";
import { oneLine } from "../../io/log/printable.js";
import { CachedLookup, TARGET_NAMES } from "../../io/net/cached-lookup.js";
import { type KeepOpen, KeptConnections } from "../../io/net/kept-connections.js";
import { ClientNames } from "./client-names.js";
import { CombinedProber } from "./combined.js";
import type { CheckContext } from "./driver.js";
import { checkDriverOf } from "./drivers.js";
import { expiryOf } from "./expiry.js";
import { checkSpecOf } from "./specs.js";

export interface ProberOptions extends Pick<CheckContext, "primaryOf"> {
  /** Whether the group has a database. Default: none has. */
  readonly hasData?: (group: string) => boolean;
  /** For `client` checks, as `host:port`. Default: the system's. */
  readonly nameServers?: readonly string[];
}

export interface Prober {
  /**
   * Runs one probe; never rejects. `target` goes to exec probes as POINTSMAN_TARGET. `keepOpen` concerns only HTTP,
   * where a server says whether it allows an idle connection. For `wasDown`, see `CheckContext`.
   */
  run(
    spec: ProbeSpec,
    timeoutMs: number,
    target?: TargetKey,
    keepOpen?: KeepOpen,
    wasDown?: boolean,
  ): Promise<ProbeResult>;
  /** Ends all probes under way as `failed`; later ones fail at once. */
  close(): void;
}

/** A timeout that fires this much too late is our own fault. Allows for killing a command (400 ms). */
const LATE_MS = 500;

/** A prober with its own caches of names and certificates. */
export function createProber(options: ProberOptions = {}): Prober {
  const closing = new AbortController();
  // Each probe under way listens; that is no leak.
  setMaxListeners(0, closing.signal);
  const names = new CachedLookup(TARGET_NAMES);
  const clientNames = new ClientNames(options.nameServers);
  const combined = new CombinedProber();
  const kept = new KeptConnections();

  const dispatch = async (
    spec: Exclude<ProbeSpec, CombinedProbe>,
    timeoutMs: number,
    target: TargetKey,
    keepOpen: KeepOpen | undefined,
    wasDown: boolean,
  ): Promise<ProbeResult> => {
    if (spec.kind === "heartbeat") return { kind: "failed", text: "a heartbeat cannot be probed" };
    const { primaryOf } = options;
    const { signal } = closing;
    let expiring: string | undefined;
    const onTls: CheckContext["onTls"] = (socket, where) => {
      expiring ??= expiryOf(socket, where);
    };
    const probe = (lookup: LookupFunction): Promise<ProbeResult> =>
      checkDriverOf(spec).run(spec, {
        timeoutMs,
        signal,
        lookup,
        target,
        primaryOf,
        closesCleanly: options.hasData?.(groupOfTarget(target)) === true,
        kept,
        keepOpen,
        onTls,
        wasDown,
      });
    // Clients do not depend on the name of a monitoring server.
    const isAsClient = isClientKey(target) && checkSpecOf(spec).monitor === undefined;
    const result = await (isAsClient ? clientNames.run(probe) : withNames(names, probe));
    return expiring === undefined ? result : { ...result, expiring };
  };

  const prober: Prober = {
    async run(spec, timeoutMs, target = "", keepOpen, wasDown = false) {
      if (closing.signal.aborted) return { kind: "failed", text: "this witness is stopping" };
      // Each part has its own test for lateness: one that is slow to evaluate must not void another's silence.
      if (spec.kind === "combined")
        return combined.run(spec, (part) => prober.run(part, timeoutMs, target, undefined, wasDown));
      const startedAt = performance.now();
      let result: ProbeResult;
      try {
        result = await dispatch(spec, timeoutMs, target, keepOpen, wasDown);
      } catch (error) {
        const cause = oneLine(error instanceof Error ? error.message : String(error));
        result = { kind: "failed", text: `cannot probe ${target} (${spec.kind}): ${cause}` };
      }
      const lateMs = performance.now() - startedAt - timeoutMs;
      if (result.kind === "ambiguous" && lateMs > LATE_MS) {
        const text = `this witness itself was paused: its timeout of ${timeoutMs} ms came ${Math.round(lateMs)} ms late`;
        return { kind: "failed", text };
      }
      return result;
    },
    close() {
      closing.abort();
      kept.closeAll();
    },
  };
  return prober;
}

/**
 * Keeps trouble with a target's name apart from trouble with the target, for every kind of check.
 * Runs `probe` with a lookup that is watched. Without an address nothing was sent to the target, so even a timeout says
 * nothing of it.
 */
async function withNames(
  names: CachedLookup,
  probe: (lookup: LookupFunction) => Promise<ProbeResult>,
): Promise<ProbeResult> {
  const asked = { name: "", problem: "" };
  const result = await probe((name, options, done) => {
    asked.name = name;
    asked.problem = "the resolver does not answer";
    names.lookup(name, options, (error, address, family) => {
      if (error === null) asked.problem = "";
      else if (error.code === "ENOTFOUND") asked.problem = "this name does not exist";
      else asked.problem = `the resolver fails (${error.code})`;
      done(error, address, family);
    });
  });
  const { name, problem } = asked;
  if (problem !== "" && result.kind !== "ok") {
    const remedy = "check the name and this witness's resolver, or write an IP address";
    return { kind: "failed", text: `cannot resolve ${name}: ${problem}; ${remedy}` };
  }
  return names.isFailing(name)
    ? { ...result, text: `${result.text} (${name} no longer resolves, so its last address was used)` }
    : result;
}
