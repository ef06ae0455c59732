/** A gate opens only after its group's policies are removed, so their number is bounded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { policiesOf } from "../../../../src/agent/host/backstop/policies.js";
import type { GroupResources } from "../../../../src/config/host-config.js";

test("a wide range on a host with many container networks covers only the ports that listen", () => {
  const addresses = (count: number, net: number) =>
    Array.from({ length: count }, (_, at) => `10.${net}.${at}.1`);
  const ranges = [
    { protocol: "tcp", from: 30_000, to: 31_000 },
    { protocol: "tcp", from: 443, to: 443 },
  ];
  const group = {
    addresses: [],
    ports: { ports: ranges, allow: addresses(5, 1) },
  } as unknown as GroupResources;
  const own = addresses(12, 2);
  const listening = [{ protocol: "tcp", port: 30_500 }] as const;
  const policies = policiesOf(group, { hasIpv6: true, own, publishing: own, listening }, 0);
  const ports = new Set(policies.map(({ selector }) => /dport (\d+)/.exec(selector)?.[1]));
  assert.deepEqual([...ports], ["443", "30500"]);
});
