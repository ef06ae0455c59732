/** Keeps trouble with a target's name apart from trouble with the target, for every kind of check. */
import type { LookupFunction } from "node:net";
import type { ProbeResult } from "../../core/model/observation.js";
import type { CachedLookup } from "../../io/net/cached-lookup.js";

/**
 * Runs `probe` with a lookup that is watched. Without an address nothing was sent to the target, so even a timeout says
 * nothing of it.
 */
export async function withNames(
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
