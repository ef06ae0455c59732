/**
 * A small document that is right, and ways to break it: each test of the configuration changes one thing.
 */

import assert from "node:assert/strict";
import { type ConfigWarning, parseConfig } from "../../src/config/config.js";
import { asRead050 } from "../../src/config/inherit.js";
import type { ClusterConfig, TargetConfig } from "../../src/core/model/config.js";
import { THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import type { Advice } from "../../src/schema/advice-codes.js";
import type { ConfigProblem } from "../../src/schema/problem.js";

const NO_FENCE = "    fence: none\n";

/** Right, and without warnings. The lines are counted by tests. */
export const GOOD = `cluster: acme
version: 1
witnesses:
  w-a: { site: a, peer: [10.1.0.5:7400, 10.9.0.5:7400], admin: 10.1.0.5:7401, dns: 10.1.0.5:53 }
  w-b: { site: b, peer: [10.2.0.5:7400, 10.9.1.5:7400], admin: 10.2.0.5:7401 }
  w-c: { peer: [10.3.0.5:7400, 10.9.2.5:7400], admin: 10.3.0.5:7401 }
sites: [a, b]
timings: { profile: wan }
dns:
  zones:
    gtm.example.com:
      nameServers: ns1.gtm.example.com
      contact: host.master@example.com
      records: { ns1.gtm.example.com: { A: 10.1.0.5 } }
groups:
  shop:
    sites:
      a:
        targets:
          web: { http: "http://10.1.0.10/health" }
          db: { exec: [/bin/check, 10.1.0.10], interval: 5s }
        records:
          www.example.com: { A: 10.1.0.10 }
          api.gtm.example.com: { A: 10.1.0.10, AAAA: "2001:db8::10" }
      b:
        targets:
          web: { http: "http://10.2.0.10/health" }
          api: { tcp: "[2001:db8::11]:9000" }
        records:
          www.example.com: { A: 10.2.0.10 }
          api.gtm.example.com: { A: 10.2.0.10, AAAA: "2001:db8::11" }
    route:
      - rfc2136:
          zone: example.com
          server: 10.0.0.53
          key: { name: pointsman., secretFile: /etc/pointsman/tsig.key }
      - embedded: gtm.example.com
${NO_FENCE}`;

/** Moves `fence` behind the lines that a test has appended to the group, or drops it for the test's own. */
export function withOneFence(text: string): string {
  if (!text.includes(`gtm.example.com\n${NO_FENCE}`)) return text;
  const bare = text.replace(NO_FENCE, "");
  return /^ {4}fence:/m.test(bare) ? bare : text.replace(/( {4}fence: none\n)((?: {4}.*\n)*)/, "$2$1");
}

/** The document with pieces of text replaced; each piece must be there. */
export function changed(...changes: readonly (readonly [string, string])[]): string {
  const result = changes.reduce((text, [from, to]) => {
    assert.ok(text.includes(from), `the fixture does not hold ${from}`);
    return text.replace(from, to);
  }, GOOD);
  return withOneFence(result);
}

/** The configuration of a document that must be right. */
export function accept(text: string): {
  config: ClusterConfig;
  hash: string;
  warnings: readonly (ConfigWarning & Advice)[];
} {
  const result = parseConfig(withOneFence(text), "test.yaml");
  assert.ok(result.kind === "accepted", JSON.stringify(result, null, 2));
  // What a check refuses is a warning at a start alone.
  return { ...result, warnings: result.warnings as readonly (ConfigWarning & Advice)[] };
}

/** The document with this as the check `db` of site a, such as `tcp: 10.1.0.10:5432`. */
export function withCheck(check: string): string {
  return changed(["exec: [/bin/check, 10.1.0.10], interval: 5s", check]);
}

/** What `withCheck` makes of the check. */
export function targetOf(check: string): TargetConfig {
  return accept(withCheck(check)).config.groups[0]?.sites[0]?.targets[1] ?? assert.fail();
}

/** The errors of a document that must be wrong. */
export function refuse(text: string): readonly ConfigProblem[] {
  const result = parseConfig(withOneFence(text), "test.yaml");
  assert.ok(result.kind === "refused", "the document was accepted");
  return result.errors;
}

/** The good document, followed by `count` unknown keys. */
export const withStrayKeys = (count: number): string =>
  GOOD + Array.from({ length: count }, (_, i) => `k${i}: 1\n`).join("");

/** The log version that a configuration waits for. Defaults that an older log cannot hold are left out for it. */
export function logVersionFor(config: ClusterConfig): number {
  return THIS_RELEASE.versionOf({ kind: "configure", config: asRead050(config), hash: "" });
}
