/**
 * `priority` and `concurrency`: from the document to the servers that a group occupies, and into the log.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupConfig } from "../../src/core/model/config.js";
import { serverLimitsOf } from "../../src/core/model/route.js";
import { accept, changed, GOOD, logVersionFor, refuse } from "./fixture.js";

const groupOf = (text: string): GroupConfig => accept(text).config.groups[0] as GroupConfig;
const withRoutes = (...routes: string[]): string => GOOD + routes.map((one) => `      - ${one}\n`).join("");
const limitsOf = (text: string): Record<string, number> =>
  Object.fromEntries(serverLimitsOf(groupOf(text)).map(({ server, limit }) => [server, limit]));
const versionOf = (text: string): number => logVersionFor(accept(`${text}tls: off\n`).config);

test("a document without the keys stays readable for older releases, and one with them waits", () => {
  assert.equal(versionOf(GOOD), 0);
  const last = changed(["    route:", "    priority: -5\n    route:"]);
  assert.equal(groupOf(last).priority, -5);
  assert.equal(versionOf(last), 3);
  assert.equal(versionOf(withRoutes("exec: { command: [/bin/move], concurrency: 1 }")), 3);
});

test("no route loses its limit, and an embedded zone occupies nothing", () => {
  const text = withRoutes(
    "rfc2136: { zone: a.example, server: [10.0.1.53, 10.0.2.53], concurrency: 1 }",
    "haproxy: { socket: /run/h.sock, backend: b, servers: { a: x, b: y }, concurrency: 2 }",
    "powerdns: { zone: b.example, url: 'http://10.0.0.53:8081', secretEnv: K, concurrency: 3 }",
    "cloudflare: { zone: c.example, zoneId: z, secretEnv: K, concurrency: 4 }",
    "route53: { zone: d.example, hostedZoneId: Z, concurrency: 5 }",
    "webhook: { url: 'https://api.example/move', concurrency: 6 }",
    "exec: { command: [/bin/move, shop], concurrency: 70 }",
  );
  const names = ["a", "b", "c", "d"].map((zone) => `\n          www.${zone}.example: { A: 10.0.0.1 }`);
  assert.deepEqual(limitsOf(text.replaceAll("records:\n", `records:${names.join("")}\n`)), {
    "name server 10.0.0.53:53": 32,
    "name server 10.0.1.53:53": 1,
    "name server 10.0.2.53:53": 1,
    "HAProxy /run/h.sock": 2,
    "http://10.0.0.53:8081": 3,
    "https://api.cloudflare.com": 4,
    "Route 53": 5,
    "https://api.example": 6,
    "program /bin/move": 70,
  });
});

test("two spellings of one server are one server, with the lower limit", () => {
  const text = withRoutes(
    "webhook: { url: 'https://API.example:443/a', concurrency: 4 }",
    "webhook: 'https://api.example?b'",
  );
  assert.deepEqual(limitsOf(text), { "name server 10.0.0.53:53": 32, "https://api.example": 4 });
});

test("a limit at which nothing could ever move is refused", () => {
  const [error] = refuse(withRoutes("exec: { command: [/bin/move], concurrency: 0 }"));
  assert.equal(error?.code, "out_of_range");
});
