/** Finds a health check that a site passes, with the witnesses' own prober. */

import { isIP, isIPv6 } from "node:net";
import { buildProbe } from "../../config/probe-build.js";
import { targetSchema } from "../../config/target-schema.js";
import { oneLine } from "../../io/log/printable.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { createProber } from "../../kinds/checks/prober.js";
import { DEFAULTS } from "../../schema/defaults.js";
import { refuse } from "./prompt.js";

/** The URL as clients would write it, or a port that only has to accept connections. */
export type Check = URL | number;

/** The check as the configuration has it, for a site with these hosts. One host that passes is enough. */
export function targetOf(check: Check, hosts: readonly string[]): object {
  // Not every witness has IPv6.
  const probed = hosts.every(isIPv6) ? hosts : hosts.filter((host) => !isIPv6(host));
  const probes = probed.map((host) => {
    if (typeof check === "number") return { tcp: formatHostPort({ host, port: check }) };
    const url = new URL(check);
    url.hostname = inUrl(host);
    if (url.host === check.host || isIP(check.hostname.replace(/[[\]]/g, "")) !== 0)
      return { http: url.href };
    const tls = url.protocol === "https:" ? { tls: { serverName: check.hostname } } : {};
    return { http: { url: url.href, headers: { host: check.host }, ...tls } };
  });
  return probes.length === 1 ? { ...probes[0] } : { any: probes };
}

/** Why the target fails; null if it passes. */
export async function failureOf(target: object): Promise<string | null> {
  const read = targetSchema.safeParse(target);
  if (!read.success) refuse(`The check ${read.error.issues[0]?.message}.`);
  const prober = createProber();
  // The first attempt also loads the trusted certificates.
  for (let tries = 1; ; tries++) {
    const { kind, text } = await prober.run(buildProbe(read.data), DEFAULTS.client.lateMs);
    if (kind !== "ok" && kind !== "definite" && tries < 3) continue;
    prober.close();
    return kind === "ok" ? null : oneLine(text);
  }
}

/** What an answer may mean for the service at `name`, the best first. */
export function checksFor(text: string, name: string): readonly [Check, ...Check[]] {
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= 65_535) return [Number(text)];
  if (/^https?:\/\//i.test(text) && URL.canParse(text)) return [new URL(text)];
  const rest = `://${inUrl(name)}${text}`;
  if (/^(:\d+)?\//.test(text) && URL.canParse(`http${rest}`))
    return [new URL(`https${rest}`), new URL(`http${rest}`)];
  return refuse("Give a URL, a path such as /health or :8080/health, or a port such as 5432.");
}

/** The first of the checks that passes at these hosts, or else lines that say why each fails. */
export async function firstPassing(
  checks: readonly Check[],
  hosts: readonly string[],
): Promise<Check | string> {
  const failures = await Promise.all(checks.map((check) => failureOf(targetOf(check, hosts))));
  return checks[failures.indexOf(null)] ?? [...new Set(failures)].map((why) => `\n  ${why}`).join("");
}

function inUrl(host: string): string {
  return isIPv6(host) ? `[${host}]` : host;
}
