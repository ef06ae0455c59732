/** Checks as they are written: what each kind becomes, and what is refused. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { differencesOf } from "../../src/config/difference.js";
import { configError } from "../../src/core/model/log/config-shape.js";
import { formatProblem } from "../../src/schema/problem.js";
import { atNewAddress } from "../../src/witness/steps/address-probe.js";
import { accept, changed, GOOD, logVersionFor, refuse, targetOf, withCheck } from "./fixture.js";

const TLS = { verify: true, caFile: null, serverName: null };
const PROMETHEUS = 'url: "http://p:9090", query: up';

const NEW: readonly (readonly [string, object])[] = [
  ["tcp: { address: h:1, send: PING, expect: PONG }", { send: "PING\r\n", expect: "PONG" }],
  [String.raw`tcp: { address: h:1, send: "a\n", expect: AUTH PLAIN }`, { send: "a\n", expect: "AUTH PLAIN" }],
  ["tcp: { address: h:1, tls: true }", { tls: TLS }],
  ["grpc: H.:1", { host: "h", port: 1, service: "", tls: null }],
  ["grpc: { address: h:1, tls: { serverName: n } }", { tls: { ...TLS, serverName: "n" } }],
  ["dns: { server: 10.0.0.1, name: A.b. }", { port: 53, name: "a.b", type: "A", expect: [] }],
  ['icmp: "2001:DB8::1"', { host: "2001:db8::1" }],
  [`prometheus: { ${PROMETHEUS}, below: "-1.5", for: 1m }`, { above: null, below: -1.5, forMs: 60_000 }],
  ['grpc: { address: h:1, service: "" }', { service: "" }],
  ['alertmanager: { url: "http://a", alert: X, labels: { site: a } }', { labels: [["site", "a"]] }],
];

for (const [check, fields] of NEW)
  test(`${check} is read, and waits for witnesses that know it`, () => {
    const { probe } = targetOf(check);
    assert.deepEqual({ ...probe, ...fields }, probe);
    const { config } = accept(withCheck(check));
    assert.equal(configError(JSON.parse(JSON.stringify(config))), null);
    assert.equal(logVersionFor(config), 5);
  });

test("a plain tcp check is the same in its long form, so older releases can read it", () => {
  assert.deepEqual(targetOf("tcp: { address: h:1, tls: false }").probe, { kind: "tcp", host: "h", port: 1 });
});

const REFUSED: readonly (readonly [string, RegExp])[] = [
  ["tcp: { address: h:1, send: PING }", /tcp\.send: .*needs expect/],
  [String.raw`tcp: { address: h:1, send: 'PING\r\n', expect: x }`, /Use double quotes/],
  ["tcp: { address: h:1, send: AUTH hunter2, expect: OK }", /^(?!.*hunter2).*is a login/],
  ["grpc: h", /grpc: .*port/],
  ["dns: { server: h, name: a.b, expect: a.c }", /dns\.expect.*cannot be an answer of type A/],
  ["dns: { server: h, name: a.b, type: SOA, expect: x }", /changes with every update/],
  ["icmp: 10.1.0.1:80", /without a port/],
  ["icmp: 10.1.0.256", /is not a host/],
  ["icmp: -f", /is not a host/],
  ['prometheus: { url: "http://p", query: errors }', /has neither above nor below/],
  [`prometheus: { ${PROMETHEUS}, above: 5% }`, /0\.05 for a ratio/],
  [`prometheus: { ${PROMETHEUS}, above: 1, below: 2 }`, /could never pass/],
  ['prometheus: { url: "http://p", query: "up == 0", above: 0 }', /ends with a comparison/],
  ["tcp: { address: h:1, expect: 8.0 }", /Put it in quotes/],
  ["tcp: { address: h:1, send: GET / HTTP/1.0, expect: OK }", /Use an http check/],
  ['prometheus: { url: "http://p/api/v1/query", query: up, below: 1 }', /is not the root of the server/],
  ['alertmanager: { url: "http://a/#/alerts", alert: X }', /is not the root of the server/],
  ['alertmanager: { url: "http://a", alert: X, labels: { "a b": c } }', /is not the name of a label/],
  ["heartbeat: { name: jobs }", /heartbeat\.every/],
  ["heartbeat: { name: jobs, every: 1m }, confirm: 1s", /confirm: .*cannot be combined with heartbeat/],
  ["tcp: h:1, weight: 0", /weight/],
  ["icmp: h, grpc: h:1", /has grpc and icmp/],
  ["any: []", /any: is an empty list/],
  ["any: [{ tcp: h:1, icmp: h }]", /any\[0\]: .*has tcp and icmp/],
  ["any: [{ tcp: h:1, weight: 2 }]", /any\[0\]\.weight/],
  ["of: [{ tcp: h:1 }]", /needs atLeast/],
  ["tcp: h:1, atLeast: 1", /needs of/],
  ["atLeast: 4, of: [{ tcp: h:1, weight: 2 }, { tcp: h:2 }]", /Write at most 3/],
  [`all: [${"{ tcp: h:1 }, ".repeat(17)}]`, /has 17 checks/],
  ["all: [{ tcp: h:1 }, { exec: [/bin/check -x] }]", /all\[1\]\.exec: .*in one word/],
];

for (const [check, words] of REFUSED)
  test(`${check} is refused`, () => {
    const errors = refuse(withCheck(check)).map(formatProblem);
    assert.equal(errors.length, 1, errors.join("\n"));
    assert.match(errors.join(), words);
  });

test("unverified certificates and frequent pings are warned of", () => {
  const codes = (check: string): string[] => accept(withCheck(check)).warnings.map(({ code }) => code);
  assert.ok(codes("grpc: { address: h:1, tls: { verify: false } }").includes("tls_unverified"));
  assert.ok(codes("icmp: h, interval: 100ms").includes("exec_probe_fast"));
});

test("a changed limit shows as a difference", () => {
  const config = (above: number) =>
    accept(withCheck(`prometheus: { ${PROMETHEUS}, above: ${above} }`)).config;
  assert.deepEqual(differencesOf(config(1), config(2)), [
    { group: "shop", text: "check db at a: above 1 → 2" },
  ]);
});

test("verify expects the group's name in the certificate at the new site's address", () => {
  const verify = "    verify: { probe: { tcp: { address: www.example.com:993, tls: true } } }\n    route:";
  const group = accept(changed(["    route:", verify])).config.groups[0];
  assert.deepEqual(atNewAddress(group?.verify.probe ?? assert.fail(), group?.sites[1] ?? assert.fail()), {
    kind: "tcp",
    host: "10.2.0.10",
    port: 993,
    tls: { ...TLS, serverName: "www.example.com" },
  });
});

test("confirm comes from the target, else from `probes`, else is absent, and needs log version 7", () => {
  const confirmsOf = (text: string) =>
    accept(text).config.groups[0]?.sites[0]?.targets.map((one) => one.confirmMs);
  assert.equal(confirmsOf(GOOD)?.[0], undefined);
  const shared = changed(["sites: [a", "probes: { confirm: 300ms }\nsites: [a"]);
  assert.deepEqual([...new Set(confirmsOf(shared))], [300]);
  const own = shared.replace("exec: [/bin/check, 10.1.0.10]", "exec: [/bin/check, 10.1.0.10], confirm: 0s");
  assert.deepEqual([...new Set(confirmsOf(own))].sort(), [0, 300]);
  assert.equal(logVersionFor(accept(shared).config), 7);
});

test("any, all and atLeast are one kind of check, whose parts are validated as single checks are", () => {
  const parts = "[{ tcp: h:1 }, { grpc: { address: h:2, tls: { verify: false } } }, { tcp: h:3 }]";
  const needed = [`any: ${parts}`, `all: ${parts}`, `atLeast: 2, of: ${parts}`].map((check) => {
    const { config, warnings } = accept(withCheck(check));
    assert.equal(configError(JSON.parse(JSON.stringify(config))), null);
    assert.equal(logVersionFor(config), 7);
    assert.deepEqual(warnings.find(({ code }) => code === "tls_unverified")?.path.slice(-3), [
      1,
      "grpc",
      "tls",
    ]);
    const { probe } = targetOf(check);
    return probe.kind === "combined" ? probe.atLeast : null;
  });
  assert.deepEqual(needed, [1, 3, 2]);
});

test("a heartbeat has its own period and no confirm, and needs log version 8, as a weight does", () => {
  const heartbeat = withCheck("heartbeat: { name: jobs-a, every: 1m }");
  const text = heartbeat.replace("sites: [a", "probes: { confirm: 300ms }\nsites: [a");
  const target = accept(text).config.groups[0]?.sites[0]?.targets.find(({ id }) => id === "db");
  assert.deepEqual(
    [target?.probe, target?.intervalMs, target?.confirmMs],
    [{ kind: "heartbeat", name: "jobs-a" }, 60_000, undefined],
  );
  const { weight, required } = targetOf("tcp: h:1, weight: 20");
  assert.deepEqual([weight, required], [20, false]);
  for (const { config } of [accept(heartbeat), accept(withCheck("tcp: h:1, weight: 20"))]) {
    assert.equal(configError(JSON.parse(JSON.stringify(config))), null);
    assert.equal(logVersionFor(config), 8);
  }
});

test("a weight on a required target, and one heartbeat at two sites, are refused", () => {
  const errorsOf = (text: string): string => refuse(text).map(formatProblem).join("\n");
  assert.match(errorsOf(withCheck("tcp: h:1, weight: 2, required: true")), /cannot be combined with weight/);
  assert.match(
    errorsOf(withCheck("tcp: h:1, weight: 2, required: promotion")),
    /cannot be combined with weight/,
  );
  const twice = GOOD.replaceAll(/http: "http:[^"]*"/g, "heartbeat: { name: jobs, every: 1m }");
  assert.match(errorsOf(twice), /is also a heartbeat of site a.*such as jobs-b/s);
});
