/** The commands that arm, open and shut a gate. gate.system.ts checks what the kernel does with them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { GateRules } from "../../../../src/agent/host/nftables/gate-rules.js";
import { groupResources } from "../fixture.js";

const GROUP = groupResources({
  addresses: [{ address: "192.0.2.1", prefix: 24, interface: "eth0" }],
  ports: { ports: [{ protocol: "tcp", from: 443, to: 443 }], allow: [], refuse: "drop" },
});
const rules = new GateRules("t", [GROUP], { egress: true, time: true });

test("a new gate is shut in all three families, and guards the group's address and port", () => {
  const text = rules.build(1);
  assert.equal(text.match(/chain gate-web \{ drop; \}/g)?.length, 3);
  assert.match(text, /ip daddr \{ 192\.0\.2\.1 \} jump gate-web/);
  assert.match(text, /tcp dport .*443/);
  assert.doesNotMatch(text, /@lease/);
});

test("arming restarts the timer of one slot, and opens nothing", () => {
  const commands = rules.arm(GROUP, 1, 3000);
  assert.ok(commands.every((command) => /^(add|delete) element \w+ t lease-web-1 /.test(command)));
  assert.deepEqual(commands.slice(1, 3), [
    "delete element inet t lease-web-1 { ip, ip6 }",
    "add element inet t lease-web-1 { ip timeout 3000ms, ip6 timeout 3000ms }",
  ]);
});

test("an open gate differs from a shut one by one rule, which depends on the timer and the wall clock", () => {
  const open = rules.open(GROUP, 1, Date.parse("2026-01-01T00:00:00.001Z"));
  const pass = 'meta protocol @lease-web-1 meta time < "2026-01-01 00:00:01" return';
  assert.deepEqual(open.slice(0, 3), [
    "flush chain inet t gate-web",
    `add rule inet t gate-web ${pass}`,
    "add rule inet t gate-web drop",
  ]);
  assert.deepEqual(
    rules.shut(GROUP),
    open.filter((command) => !command.endsWith(pass)),
  );
});

test("a gate leaves out what an old kernel lacks", () => {
  const old = new GateRules("t", [GROUP], { egress: false, time: false });
  assert.doesNotMatch([old.build(1), ...old.open(GROUP, 0, 0)].join("\n"), /hook egress|meta time/);
});
