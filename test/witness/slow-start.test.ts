/** Timers are set before the servers start, and the witness has no state until they have. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { witnessId } from "../../src/core/base/ids.js";
import { Witness } from "../../src/core/witness/witness.js";
import { acceptConfigChanges } from "../../src/witness/config/wiring.js";
import { reconcileRoutes } from "../../src/witness/route-reconciler.js";
import { Runtime } from "../../src/witness/runtime.js";
import { twoSites } from "../sim/two-sites.js";
import { actuatorOf } from "./steps/fixture.js";

test("a start that takes a minute does not crash the witness", (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  const [self, config] = [witnessId("w-a"), twoSites()];
  const witness = new Witness({ self, config, configHash: "h", seed: 1, incarnation: 1 });
  const runtime = new Runtime(witness, {} as never, "test");
  const rules = { refresh: t.mock.fn() };
  acceptConfigChanges({ self, own: null, started: { config }, rules, runtime, drivers: {} } as never, []);
  t.after(reconcileRoutes(runtime, actuatorOf(t, config).actuator));
  assert.throws(() => runtime.state(), /restored/);
  t.mock.timers.tick(60_000);
  assert.ok(rules.refresh.mock.callCount() > 0);
});
