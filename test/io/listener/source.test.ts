/** One machine is one source, however it writes its address. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LOOPBACK, sourceOf } from "../../../src/io/listener/source.js";

test("an IPv4 address is a source, an IPv6 one stands for its /64, and loopback is this machine", () => {
  for (const [address, source] of [
    ["192.0.2.7", "192.0.2.7"],
    ["::ffff:192.0.2.7", "192.0.2.7"],
    ["127.0.0.1", LOOPBACK],
    ["127.9.9.9", LOOPBACK],
    ["::ffff:127.0.0.1", LOOPBACK],
    ["::1", LOOPBACK],
    ["2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"],
    ["2001:db8:1:2::9", "2001:db8:1:2::/64"],
    ["2001:db8::9", "2001:db8:0:0::/64"],
    ["2001:db8:0:0:1::", "2001:db8:0:0::/64"],
    ["fe80::1%eth0", "fe80:0:0:0::/64"],
    ["::", "0:0:0:0::/64"],
  ])
    assert.equal(sourceOf(address ?? ""), source, address);
});
