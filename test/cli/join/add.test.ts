/** What `add` concludes from the configuration and its earlier versions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lastAgentOf } from "../../../src/cli/add/former-agents.js";
import { groupMoving } from "../../../src/cli/add/neighbours.js";
import { parseConfig } from "../../../src/config/config.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";

/** One group, whose agent at site a is on that host. */
function configWith(agent: string, host: string): ClusterConfig {
  const read = parseConfig(
    `cluster: shop
version: 1
witnesses:
  w-a: { site: a, peer: "127.0.0.1:7400", admin: "127.0.0.1:7401" }
sites: [a, b]
groups:
  api:
    fence: agent
    client: { http: "http://[fd00::50]/" }
    sites:
      a: { agents: ${agent}, targets: { web: { tcp: "${host}:80" } } }
      b: { targets: { web: { tcp: "10.2.0.10:80" } } }
`,
    "test",
  );
  return read.kind === "accepted" ? read.config : assert.fail(JSON.stringify(read.errors));
}

test("a virtual address belongs to its group in any spelling", () => {
  const config = configWith("a", "10.1.0.10");
  assert.equal(groupMoving(config, "fd00:0:0::0050/64")?.id, "api");
  assert.equal(groupMoving(config, "fd00::51/64"), undefined);
});

test("a host keeps its agent's name, unless another host has taken that", () => {
  const first = configWith("web-a", "10.1.0.10");
  assert.equal(lastAgentOf([configWith("db-a", "10.1.0.20"), first], "a", ["10.1.0.10"]), "web-a");
  assert.equal(lastAgentOf([configWith("web-a", "10.1.0.20"), first], "a", ["10.1.0.10"]), undefined);
  assert.equal(lastAgentOf([first], "a", ["10.1.0.30"]), undefined);
});
