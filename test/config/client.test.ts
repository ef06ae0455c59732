/** A group's `client` key, wherever a configuration is read, compared, guarded or tried. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { commandsOfCluster } from "../../src/config/commands.js";
import { parseConfig } from "../../src/config/config.js";
import { differencesOf } from "../../src/config/difference.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { usesIn } from "../../src/io/allow/uses.js";
import { logVersionFor } from "./fixture.js";

function parse(client?: string) {
  const text = `
cluster: prod
version: 1
witnesses: { w-a: { peer: "127.0.0.1:7400", admin: "127.0.0.1:7401" } }
sites: [a, b]
probes: { interval: 100ms, timeout: 50ms }
groups:
  shop:
    fence: none
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:81" } } }
      b: { targets: { web: { tcp: "127.0.0.1:82" } } }
    ${client === undefined ? "" : `client: ${client}`}
`;
  return parseConfig(text, "pointsman.yaml");
}

function built(client?: string): ClusterConfig {
  const result = parse(client);
  assert.ok(result.kind === "accepted", JSON.stringify(result));
  return result.config;
}

test("it has timings of its own, and waits until every member can read it", () => {
  const config = built("{ tcp: shop.test:80 }");
  const { intervalMs, timeoutMs } = config.groups[0]?.client ?? {};
  assert.deepEqual([intervalMs, timeoutMs], [1000, 3000]);
  assert.equal(logVersionFor(config), 11);
});

test("mistakes are named", () => {
  for (const [client, kind, said] of [
    ["{ heartbeat: { name: x, every: 1s } }", "refused", /cannot show what clients see/],
    ["{ interval: 1s }", "refused", /groups\.shop\.client/],
    ["{ tcp: shop.test:80, required: true }", "refused", /client\.required/],
    ['{ tcp: "127.0.0.1:81" }', "accepted", /would not follow a move/],
    ['{ http: { url: "https://shop.test/", tls: { verify: false } } }', "accepted", /tls_unverified/],
  ] as const) {
    assert.equal(parse(client).kind === "accepted", kind === "accepted", client);
    assert.match(JSON.stringify(parse(client)), said);
  }
});

test("its programs are checked and guarded like any other", () => {
  const config = built("{ any: [{ tcp: shop.test:80 }, { exec: [/bin/buy] }] }");
  assert.deepEqual(usesIn(config), [{ kind: "program", command: ["/bin/buy"] }]);
  assert.equal(commandsOfCluster(config)[0]?.path.join("."), "groups.shop.client.any.1.exec");
});

test("a change is described in the file's terms", () => {
  const said = (before?: string, after?: string): string =>
    differencesOf(built(before), built(after))
      .map(({ text }) => text)
      .join("; ");
  assert.equal(said(undefined, "{ tcp: a.test:80 }"), "client check none → tcp a.test:80");
  assert.equal(said("{ tcp: a.test:80 }"), "client check tcp a.test:80 → none");
  assert.equal(
    said("{ tcp: a.test:80 }", "{ tcp: b.test:80, timeout: 2s }"),
    "client check tcp a.test:80 → tcp b.test:80; client timeout 5 s by default → 2 s",
  );
});
