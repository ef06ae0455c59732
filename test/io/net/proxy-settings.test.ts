/** The proxy variables, as people write them. Nothing here connects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type HttpProxy, proxyFor, viaText } from "../../../src/io/net/proxy-settings.js";
import { scaled } from "../../support/scale.js";

const SERVER = new URL("https://a.test");

test("NO_PROXY matches domains, ports, addresses and networks, and nothing that only looks like them", () => {
  for (const [NO_PROXY, direct, proxied] of [
    ["", "localhost a.localhost 127.0.0.2 [::1] [::ffff:127.0.0.1] 169.254.0.9", "a.test 10.0.0.1"],
    ["A.test", "a.test b.a.test a.test. a.test:8443", "ba.test a.test.b"],
    [" .a.test, *.b.test c.test.,", "a.test x.a.test x.b.test c.test", "xb.test"],
    [
      "a.test:443,10.0.0.1:81,[fd00::1]:81",
      "a.test 10.0.0.1:81 [fd00::1]:81",
      "a.test:81 10.0.0.1 [fd00::1]",
    ],
    ["10.1.0.0/16,fd00::/64,fd01:0::1", "10.1.2.3 [fd00::5] [fd01::1]", "10.2.0.1 [fd01::2] a.test"],
    ["10.0.0.0/33,0.1,.,/8,:", "localhost", "10.0.0.1 a.test"],
    ["b.test,*", "a.test 10.0.0.1", ""],
  ] as const) {
    const hosts = `${direct} ${proxied}`.trim().split(" ");
    const isDirect = (host: string): boolean =>
      proxyFor(new URL(`https://${host}`), { HTTPS_PROXY: "p", NO_PROXY }) === null;
    assert.equal(hosts.filter(isDirect).join(" "), direct);
  }
});

test("each scheme has its own variable, and lower case wins unless it is empty", () => {
  assert.equal(proxyFor(SERVER, { HTTP_PROXY: "p" }), null);
  assert.equal(proxyFor(new URL("http://a.test"), { HTTPS_PROXY: "p" }), null);
  assert.equal(viaText(proxyFor(SERVER, { https_proxy: "p", HTTPS_PROXY: "q" })), " through proxy p:80");
  assert.equal(
    viaText(proxyFor(SERVER, { https_proxy: "", HTTPS_PROXY: "HTTPS://[fd00::1]/" })),
    " through proxy [fd00::1]:443",
  );
});

test("a password that should have been escaped is not taken for the address", () => {
  const { address, headers } = proxyFor(SERVER, { HTTPS_PROXY: "http://ann:12/#@%z@p:3128" }) as HttpProxy;
  assert.deepEqual(address, { host: "p", port: 3128 });
  assert.deepEqual(Object.values(headers), [`Basic ${btoa("ann:12/#@%z")}`]);
});

test("no value throws, or gets its password into a message", () => {
  const property = fc.property(fc.string(), fc.string(), (rest, NO_PROXY) => {
    const proxy = proxyFor(new URL("https://192.0.2.1"), { HTTPS_PROXY: `ann:sesame${rest}`, NO_PROXY });
    assert.doesNotMatch(proxy instanceof Error ? proxy.message : viaText(proxy), /sesame/);
  });
  fc.assert(property, { numRuns: scaled(3000) });
});
