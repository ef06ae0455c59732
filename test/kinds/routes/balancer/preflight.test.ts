/** What it means that a balancer cannot connect to the standby. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupConfig } from "../../../../src/core/model/config.js";
import { formatFindings } from "../../../../src/kinds/balancers/findings.js";
import { checkAgentBalancers } from "../../../../src/kinds/routes/balancer/preflight.js";
import type { BalancerRoute } from "../../../../src/kinds/routes/balancer/spec.js";
import type { PreflightContext } from "../../../../src/kinds/routes/preflight-context.js";
import { A, config, group } from "../../../core/model/fixture.js";

test("a standby that accepts no connection is a fault, unless its agent keeps the gate shut", async () => {
  const message = `fine${formatFindings([{ code: "balancer_not_ready", message: "closed" }])}`;
  const scopes = async (fence: GroupConfig["fence"]): Promise<string[]> => {
    const context = {
      config: config(),
      group: group({ fence, drain: null, promote: null }),
      primary: A,
      askBalancer: async () => ({ answer: { code: "ok", message } }),
    } as unknown as PreflightContext;
    const faults = await checkAgentBalancers({ agents: ["lb"] } as unknown as BalancerRoute, context);
    return [...new Set(faults.map(({ stops }) => stops))];
  };
  assert.deepEqual(await scopes({ kind: "none" }), ["any_witness"]);
  assert.deepEqual(await scopes({ kind: "agent", drainMs: null, promoteMs: null }), []);
});
