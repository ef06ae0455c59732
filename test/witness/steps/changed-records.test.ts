/** The steps of a plan whose records a new configuration changes while it runs. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isZoneRoute } from "../../../src/core/model/route.js";
import { encodeValue, TYPE } from "../../../src/io/dns/rdata.js";
import { done } from "../../../src/io/outcome.js";
import { encodeEpochMark } from "../../../src/kinds/routes/zone/epoch.js";
import { knownRecords } from "../../../src/kinds/routes/zone/records.js";
import { evaluateState, planSwitch } from "../../../src/kinds/routes/zone/switch.js";
import type { VerifyDns } from "../../../src/witness/steps/verify-step.js";
import { ANY_ROUTE, actuatorOf, configure, order } from "./fixture.js";

const CHANGES = [
  ["192.0.2.2", "192.0.2.9"],
  ["api.gtm", "new.gtm"],
] as const;
const OLD = configure(ANY_ROUTE).groups[0]?.sites[1]?.records ?? [];
const AFTER = configure(ANY_ROUTE, "", [], CHANGES);
const { plan, group } = order(AFTER, "verify");
const formerRecords = [{ site: plan.to, records: OLD }];
const routed = { site: plan.to, epoch: plan.epoch };

/** The values that the verify step waits for. */
async function expected(context: TestContext, config: typeof AFTER, more: object): Promise<string[]> {
  const values: string[] = [];
  const verifyDns: VerifyDns = async ({ records }) => {
    values.push(...records.flatMap((set) => set.values));
    return { ...done("agreed"), reports: [] };
  };
  const outcome = await actuatorOf(context, config, {
    dns: { route: () => assert.fail("nothing is written"), verify: verifyDns },
  }).actuator.run({ ...order(config, "verify"), ...more });
  assert.equal(outcome.kind, "done", outcome.message);
  return values.sort();
}

test("after a change of the records, verify expects what the route step wrote", async (context) => {
  const more = { routed: { ...routed, records: OLD }, formerRecords };
  assert.deepEqual(await expected(context, AFTER, more), ["192.0.2.2", "192.0.2.4"]);
  const ofEarlierPlan = { routed: { ...more.routed, epoch: 3 } };
  assert.deepEqual(await expected(context, AFTER, ofEarlierPlan), ["192.0.2.4", "192.0.2.9"]);
});

test("after a change during the route step, verify expects the plan's epoch record", async (context) => {
  assert.deepEqual(await expected(context, AFTER, { routed, formerRecords }), ["epoch=7 site=b group=shop"]);
});

test("an embedded zone has the changed records at once", async (context) => {
  const zone = "dns: { zones: { example.com: { nameServers: ns.example.com, contact: a@example.com } } }";
  const config = configure("    route: [{ embedded: example.com }]", zone, ["127.0.0.1:9"], CHANGES);
  assert.deepEqual(await expected(context, config, { routed: { ...routed, records: OLD } }), [
    "192.0.2.4",
    "192.0.2.9",
  ]);
});

test("a repeated route attempt knows the records that the first one wrote", () => {
  const [route] = group.route.filter(isZoneRoute);
  assert.ok(route?.kind === "rfc2136");
  const mark = { epoch: plan.epoch, site: plan.to, group: group.id };
  const judged = (former: typeof formerRecords): string => {
    const known = knownRecords(route, { group, routed: null, formerRecords: former });
    const wanted = planSwitch({ ...route, mark, records: group.sites[1]?.records ?? [], known });
    const states = wanted.names.map(({ name }) => {
      const values =
        OLD.find((set) => set.name.startsWith(name.slice(0, 3)) && set.type === "A")?.values ?? [];
      const sets = new Map([[TYPE.A, values.map((value) => encodeValue("A", value))]]);
      return { name, epochData: values.length === 0 ? [] : [encodeEpochMark(mark)], sets };
    });
    return evaluateState(wanted, states).kind;
  };
  assert.deepEqual([judged(formerRecords), judged([])], ["update", "foreign"]);
});
