/** The provider contract on a real PowerDNS, which cannot compare before it writes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { stoppedClock } from "../../../support/loop-clock.js";
import { skipPowerdns, startPowerdns } from "../../../support/powerdns.js";
import { until } from "../../../support/until.js";
import { type Lab, plain, providerContract, providerScene } from "./provider-route.contract.js";

async function powerdnsLab(): Promise<Lab> {
  const server = await startPowerdns();
  interface Zone {
    readonly rrsets: { name: string; type: string; records: { content: string }[] }[];
  }
  return {
    url: server.url,
    secret: server.key,
    dns: server.address,
    route: (url) => `powerdns: { zone: example.com, url: "${url}", secretEnv: K, timeout: 20s }`,
    values: async (name, type) => {
      const { rrsets } = (await server.api("GET", "/zones/example.com.")) as Zone;
      const set = rrsets.find((one) => one.name === `${name}.` && one.type === type);
      return (set?.records ?? []).map(({ content }) => plain(content)).sort();
    },
    put: async (name, address) => {
      const records = [{ content: address, disabled: false }];
      const rrsets = [{ name: `${name}.`, type: "A", ttl: 60, changetype: "REPLACE", records }];
      await server.api("PATCH", "/zones/example.com.", { rrsets });
    },
    close: server.close,
  };
}

const skip = skipPowerdns();
providerContract({ name: "PowerDNS", skip, compares: false, start: powerdnsLab });

test("what was read long ago is no ground for a change", { skip }, async (context) => {
  const clock = stoppedClock(context);
  const { lab, proxy, run, stands } = await providerScene(context, powerdnsLab);
  assert.equal((await run("route", { to: "a", epoch: 6 })).kind, "done");
  // All answers are on their way for so long, and a whole switch overtakes them.
  let slow: Promise<void> | null = null;
  const overtake = async (): Promise<void> => {
    await run("route", { to: "a", epoch: 8, url: lab.url });
    clock.jump(2100);
  };
  proxy.onAnswer = () => {
    slow ??= overtake();
    return slow;
  };
  const late = await run("route");
  assert.deepEqual([late.kind, late.code], ["failed", "stale_epoch"], late.message);
  await stands("a", 8);
});

test("silence after the yes does not take it back", { skip }, async (context) => {
  const clock = stoppedClock(context);
  const { proxy, run, stands } = await providerScene(context, powerdnsLab);
  let answersLeft = Number.POSITIVE_INFINITY;
  proxy.onChange = () => {
    answersLeft = 1;
  };
  proxy.onAnswer = () => (answersLeft-- > 0 ? undefined : new Promise(() => {}));
  const running = run("route", { deadlineMs: 5000 });
  await until("an answer is withheld", () => answersLeft < 0);
  const outcome = await clock.run(running);
  assert.deepEqual([outcome.kind, outcome.code], ["done", "ok"], outcome.message);
  assert.match(outcome.message, /could not be read back/);
  await stands("b", 7);
});
