/** The `powerOff` hook as a real program. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { ANY_ROUTE, actuatorOf, configure, directoryOf, order, script } from "./fixture.js";

const withHook = (program: string) =>
  configure(`${ANY_ROUTE}\n    fence: agent\n    powerOff: { exec: [${program}] }`);

test("the hook is given the site, and no run can be mistaken for a repetition", async (context) => {
  const lines = 'echo "$POINTSMAN_STEP $POINTSMAN_FROM $POINTSMAN_EPOCH $POINTSMAN_IDEMPOTENCY_KEY"';
  const config = withHook(await script(await directoryOf(context), "off", lines));
  const { actuator } = actuatorOf(context, config);
  const asked = { group: config.groups[0] ?? assert.fail(), site: siteId("a"), epoch: epoch(4) };
  const [first, second] = [await actuator.powerOff(asked), await actuator.powerOff(asked)];
  assert.equal(first.kind, "done");
  assert.match(first.detail, /^powerOff a 4 shop:4:powerOff:/);
  assert.notEqual(first.detail, second.detail);
});

test("a hook that cannot start fails and is warned of, but stops no switch", async (context) => {
  const config = withHook("/nonexistent/off");
  const { actuator } = actuatorOf(context, config);
  const group = config.groups[0] ?? assert.fail();
  assert.equal((await actuator.powerOff({ group, site: siteId("a"), epoch: epoch(4) })).kind, "failed");
  assert.equal((await actuator.run(order(config, "fence"))).kind, "done");
  const subject = { config, group, primary: siteId("a"), epoch: epoch(4), routed: null, formerRecords: [] };
  const faults = await actuator.freshPreflight(subject, { maxAgeMs: 0, waitMs: 10_000 });
  assert.deepEqual(
    faults.filter(({ step }) => step === "fence").map(({ code, stops }) => [code, stops]),
    [["power_off_failed", "nobody"]],
  );
});
