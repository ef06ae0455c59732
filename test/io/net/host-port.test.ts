/**
 * Addresses as people and programs write them: what is read, in which spelling, and what is refused.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { formatHostPort, hostPortOf, readHostPort, splitHostPort } from "../../../src/io/net/host-port.js";

/** Its one spelling, or what is wrong with it. */
const read = (text: string, defaultPort?: number): string => {
  const found = readHostPort(text, defaultPort);
  return typeof found === "string" ? found : formatHostPort(found);
};

test("names, IPv4 and IPv6 addresses are read into one spelling", () => {
  for (const [text, spelling] of [
    ["10.1.0.5:7400", "10.1.0.5:7400"],
    ["W-A.Example.com:1", "w-a.example.com:1"],
    ["_dns.example:65535", "_dns.example:65535"],
    ["[2001:DB8::5]:7400", "[2001:db8::5]:7400"],
    ["[::ffff:10.1.0.5]:80", "[::ffff:10.1.0.5]:80"],
  ] as const)
    assert.equal(read(text), spelling);
  assert.equal(read("10.1.0.5", 53), "10.1.0.5:53");
  assert.equal(read("[2001:db8::5]", 53), "[2001:db8::5]:53");
});

test("what is no address is refused with the reason", () => {
  for (const [text, reason] of [
    ["", /not host:port/],
    ["a b:1", /not host:port/],
    ["http://h:1", /not host:port/],
    ["h:x", /not host:port/],
    ["2001:db8::5:7400", /IPv6 address without brackets/],
    ["h", /no port/],
    ["h:0", /port out of bounds/],
    ["h:65536", /port out of bounds/],
    ["[h]:1", /no IPv6 address in its brackets/],
    ["10.1.0.256:1", /no host name or address/],
    ["[fe80::1%eth0]:1", /no host name or address/],
    ["user@host:1", /no host name or address/],
    ["-h:1", /no host name or address/],
    [`${"h".repeat(64)}:1`, /no host name or address/],
    [`${"h.".repeat(127)}h:1`, /no host name or address/],
  ] as const)
    assert.match(read(text), reason, text);
});

test("a program that connects takes any host, an interface's own address too; one that listens, any free port", () => {
  assert.deepEqual(splitHostPort("[fe80::1%eth0]:7400"), { host: "fe80::1%eth0", port: 7400 });
  assert.deepEqual(splitHostPort("Host_1:7400"), { host: "Host_1", port: 7400 });
  assert.deepEqual(splitHostPort("127.0.0.1:0", { lowestPort: 0 }), { host: "127.0.0.1", port: 0 });
  assert.equal(typeof splitHostPort("127.0.0.1:0"), "string");
});

test("a URL leads to the port of its scheme unless it names one", () => {
  const where = (url: string): string => formatHostPort(hostPortOf(new URL(url)));
  assert.equal(where("http://h/health"), "h:80");
  assert.equal(where("https://[2001:db8::1]/"), "[2001:db8::1]:443");
  assert.equal(where("https://h:8443/"), "h:8443");
});
