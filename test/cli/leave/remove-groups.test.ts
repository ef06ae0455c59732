/** What `leave` makes of the stored configuration. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDocument } from "yaml";
import { withoutGroups } from "../../../src/cli/leave/remove-groups.js";
import { parseConfig } from "../../../src/config/config.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";

const DOCUMENT = `cluster: shop
version: 1
sites: [a, b]
witnesses:
  w-a: { site: a, peer: 127.0.0.1:7400, admin: 127.0.0.1:7401 }
notify:
  only-shop: { webhook: "https://example.com/a", groups: [shop] }
  both: { webhook: "https://example.com/b", groups: [shop, "a*"] }
groups:
  shop:
    sites: &sites
      a: { targets: { web: { tcp: 10.1.0.10:80 } } }
      b: { targets: { web: { tcp: 10.2.0.10:80 } } }
    fence: none
    route: &route { exec: { command: [/bin/true] } }
  # This one stays.
  api:
    sites: *sites
    fence: none
    route: *route
`;

function read(text: string): ClusterConfig {
  const parsed = parseConfig(text, "the configuration", "start");
  return parsed.kind === "accepted" ? parsed.config : assert.fail(JSON.stringify(parsed.errors));
}

function without(...ids: string[]): { text: string; removed: readonly string[] } {
  const yaml = parseDocument(DOCUMENT);
  const removed = withoutGroups(yaml, read(DOCUMENT), ids);
  return { text: yaml.toString(), removed };
}

test("a group that stays keeps its comment, and what it took from the other's anchors", () => {
  const { text } = without("shop");
  assert.match(text, /# This one stays/);
  assert.deepEqual(read(text).groups, read(DOCUMENT).groups.slice(1));
});

test("a receiver of only that group is removed, instead of getting every group", () => {
  const { text, removed } = without("shop");
  assert.deepEqual(removed, ["only-shop"]);
  assert.deepEqual(
    read(text).notify?.map(({ id, groups }) => [id, groups]),
    [["both", ["a*"]]],
  );
});

test("a cluster's last groups can leave", () => {
  const { groups, notify } = read(without("shop", "api").text);
  assert.deepEqual([groups, notify], [[], undefined]);
});
