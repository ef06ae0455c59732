/**
 * Whatever an agent's file says, nftables takes the rules that are made of it: they are laid in one piece, and one bad
 * word would keep every group of the host from being served.
 */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import fc from "fast-check";
import { GateRules } from "../../../../src/agent/host/nftables/gate-rules.js";
import { parseAgentConfig } from "../../../../src/config/agent-file.js";
import type { GroupResources } from "../../../../src/config/host-config.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { scaled } from "../../../support/scale.js";

const skip = skipWithoutNetns();
const HEAD = "cluster: acme\nsite: a\nwitnesses: { w-a: 10.1.0.5:7400 }\ngroups:\n";

const files = [
  ["ranges that overlap", "  shop: { ports: { tcp: [8000-8099, 8050, 8090-8100], udp: [53, 53] } }\n"],
  [
    "an interface in what is allowed",
    '  shop: { ports: { tcp: 443, allow: ["fe80::1%eth0", "fe80::%eth0/10"] } }\n',
  ],
  ["every network", '  shop: { ports: { tcp: 1-65535, allow: [0.0.0.0/0, "::/0", 10.1.0.5/8] } }\n'],
  [
    "a name that nftables cannot write down",
    `  shop: { ports: { tcp: 443 } }\n  files: { addresses: { address: 192.0.2.1/24, interface: 'a"b' } }\n`,
  ],
  ["a name with a sign", "  shop: { addresses: { address: 192.0.2.1/24, interface: 'a;b{#$' } }\n"],
  [
    "one address in two spellings",
    `  shop: { addresses: { address: "2001:db8::1/64", interface: eth0 } }
  files: { addresses: { address: "2001:db8:0::1/64", interface: eth0 } }\n`,
  ],
  ["a port of two groups", "  shop: { ports: { tcp: 443 } }\n  constructor: { ports: { tcp: 1-1000 } }\n"],
] as const;

/** What nftables says to the rules of these groups, in a network of its own, which ends with it. */
function refusal(groups: readonly GroupResources[]): string | null {
  const rules = new GateRules("pointsman-test", groups, { egress: false, time: true }).build(1);
  const { status, stderr } = spawnSync("unshare", ["--net", "nft", "-f", "-"], { input: rules });
  return status === 0 ? null : `${String(stderr)}\n${rules}`;
}

for (const [name, groups] of files) {
  test(`an agent starts with ${name}, and its gate can be laid`, { skip }, () => {
    const started = parseAgentConfig(HEAD + groups, "agent.yaml", "start");
    assert.ok(started.kind === "accepted", JSON.stringify(started));
    const held = started.config.groups;
    assert.ok(held.some(({ group }) => group === "shop"));
    assert.equal(refusal(held), null);
  });
}

test("whatever agent check accepts can be laid", { skip }, () => {
  const byte = fc.oneof(fc.constantFrom(0, 1, 10, 127, 128, 192, 224, 255), fc.nat({ max: 255 }));
  const ipv4 = fc.tuple(byte, byte, byte, byte).map((bytes) => bytes.join("."));
  const word = fc.oneof(fc.constantFrom("0", "0000", "ffff", "fe80"), fc.nat({ max: 65_535 }).map(String));
  const ipv6 = fc.oneof(
    fc.tuple(word, word, word).map(([a, b, c]) => `${a}:${b}::${c}`),
    fc.tuple(word, ipv4).map(([a, b]) => `${a}::${b}`),
    fc.constantFrom("::", "::1"),
  );
  const address = fc.oneof(ipv4, ipv6, fc.constant("fe80::1%eth0"));
  const within = (one: fc.Arbitrary<string>, bits: number): fc.Arbitrary<string> =>
    fc.tuple(one, fc.integer({ min: 1, max: bits })).map(([text, prefix]) => `${text}/${prefix}`);
  const network = fc.oneof(within(ipv4, 32), within(ipv6, 128));
  const device = fc.oneof(
    fc.constantFrom("eth0", "lo", "*", "br-1.100"),
    fc.string({ minLength: 1, maxLength: 6, unit: fc.constantFrom(..."ab01.-_*\"'\\$@%{};,#é") }),
  );
  const port = fc.oneof(fc.integer({ min: 1, max: 65_535 }), fc.constantFrom(1, 80, 443, 65_535));
  const range = fc.tuple(port, port).map(([a, b]) => `${Math.min(a, b)}-${Math.max(a, b)}`);
  const ports = fc.array(fc.oneof(port, range), { minLength: 1, maxLength: 5 });
  const group = fc.record(
    {
      addresses: fc.array(fc.record({ address: network, interface: device }), { minLength: 1, maxLength: 2 }),
      ports: fc.record(
        {
          tcp: ports,
          udp: ports,
          allow: fc.array(fc.oneof(address, network), { minLength: 1, maxLength: 3 }),
          refuse: fc.constantFrom("drop", "reset"),
        },
        { requiredKeys: ["tcp"] },
      ),
    },
    { requiredKeys: ["ports"] },
  );
  const groups = fc.dictionary(fc.constantFrom("shop", "files", "constructor"), group, { minKeys: 1 });
  const numRuns = scaled(300, 100);
  let laid = 0;
  fc.assert(
    fc.property(groups, (written) => {
      const text = JSON.stringify({ cluster: "acme", site: "a", witnesses: { w: "h:1" }, groups: written });
      for (const use of ["check", "start"] as const) {
        const read = parseAgentConfig(text, "agent.yaml", use);
        if (read.kind === "refused") continue;
        assert.equal(refusal(read.config.groups), null, text);
        laid++;
        break;
      }
    }),
    { numRuns, seed: 7 },
  );
  assert.ok(laid > numRuns / 10, `only ${laid} were accepted`);
});
