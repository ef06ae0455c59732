/** The policies behind a shut gate, as text. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { policiesOf, readPolicies } from "../../../../src/agent/host/backstop/policies.js";
import { groupResources } from "../fixture.js";

const HOST = { hasIpv6: false, own: [], publishing: [], listening: [] };
const HTTP = { protocol: "tcp", from: 80, to: 80 } as const;

test("a listed policy is recognized, however the file spells its address", () => {
  const group = groupResources({
    addresses: [{ address: "FD00:0::10.0.0.1", prefix: 64, interface: "eth0" }],
    ports: { ports: [HTTP], allow: ["10.9.0.5/24"], refuse: "drop" },
  });
  const listing = [
    "src 10.9.0.5/24 dst 0.0.0.0/0 proto tcp dport 80 \\\tdir in priority 9 ptype main flag localok\\",
    "src 0.0.0.0/0 dst 0.0.0.0/0 proto 6 dport 80 \\\tdir in action block priority 10 ptype main flag localok\\",
    "src ::/0 dst fd00::a00:1/128 \\\tdir in action block priority 8 flag localok\\",
  ];
  assert.deepEqual(readPolicies(listing.join("\n")), policiesOf(group, HOST, 8));
});

test("a port that everybody may reach is not blocked", () => {
  const group = groupResources({ ports: { ports: [HTTP], allow: ["0.0.0.0/0"], refuse: "drop" } });
  assert.ok(!policiesOf(group, HOST, 8).some(({ blocks }) => blocks));
});

test("a wide range has policies only where a server listens, and does not cost a single port its own", () => {
  const ports = [{ protocol: "udp", from: 10_000, to: 20_000 }, HTTP] as const;
  const listening = [12_000, 9999].map((port) => ({ protocol: "udp", port }) as const);
  const group = groupResources({ ports: { ports, allow: [], refuse: "drop" } });
  assert.deepEqual(
    policiesOf(group, { ...HOST, listening }, 8).map(
      ({ selector }) => /proto.*dport \d+/.exec(selector)?.[0],
    ),
    ["proto 6 dport 80", "proto 17 dport 12000"],
  );
});
