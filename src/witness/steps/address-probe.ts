/**
 * One request to the service at its new address, as a client with an up-to-date resolver would send it.
 *
 * The names of the group are not looked up: this host's resolver may hold the old answer for a while yet. The probe
 * connects to what the new site's records say and asks for the name all the same: in the Host header, and in TLS.
 */

import type { GroupSite, VerifyProbe } from "../../core/model/config.js";
import type { StepOutcome } from "../../core/model/state.js";
import { pause } from "../../io/net/pause.js";
import { done, failed } from "../../io/outcome.js";
import { checkDriverOf } from "../../kinds/checks/drivers.js";
import { createProber } from "../../kinds/checks/prober.js";
import { wildcardsOver } from "../../kinds/routes/zone/zone-names.js";

/** The pause between requests, and the timeout of each. Unit: ms. */
const RETRY_PAUSE_MS = 500;
const REQUEST_MS = 2000;

/** Asks until the service answers as expected, or time or attempts run out. Never rejects. */
export async function probeAddress(
  probe: VerifyProbe,
  target: GroupSite,
  limits: { readonly timeoutMs: number; readonly signal: AbortSignal; readonly attempts?: number },
): Promise<StepOutcome> {
  const { signal } = limits;
  const endAt = performance.now() + limits.timeoutMs;
  const prober = createProber();
  const redirected = atNewAddress(probe, target);
  try {
    for (let attempt = 1; ; attempt++) {
      const leftMs = endAt - performance.now();
      const result = await prober.run(redirected, Math.max(50, Math.min(REQUEST_MS, leftMs)));
      if (result.kind === "ok")
        return done(`the service answers at the address of site ${target.site}: ${result.text}`);
      if (signal.aborted || attempt === limits.attempts || endAt - performance.now() <= RETRY_PAUSE_MS) {
        const message = `the service does not answer as expected at the address of site ${target.site}: ${result.text}; check its firewall, certificate and virtual host`;
        return failed("address_not_serving", message, true);
      }
      await pause(RETRY_PAUSE_MS, signal);
    }
  } finally {
    prober.close();
  }
}

/** The same request, sent to where the site's records point; a host that is none of its names stays as it is. */
export function atNewAddress(probe: VerifyProbe, target: GroupSite): VerifyProbe {
  return checkDriverOf(probe).atAddress?.(probe, (host) => addressOf(host, target)) ?? probe;
}

function addressOf(name: string, target: GroupSite): string | null {
  const host = name.toLowerCase();
  const owner = [host, ...wildcardsOver(host)].find((one) => target.records.some((set) => set.name === one));
  const own = target.records.find((set) => set.name === owner && set.type !== "TXT" && !set.isAbsent);
  return own?.values[0] ?? null;
}
