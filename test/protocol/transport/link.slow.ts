/** The transport through a long cut and heavy packet loss, in network namespaces. */

import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { skipWithoutNetns } from "../../support/netns.js";
import { clockMs, cutAndHeal, pair } from "./link-lab.js";

describe("links", { concurrency: true, skip: skipWithoutNetns() }, () => {
  test("a link that was cut for 40 s carries only fresh messages after the heal", (t) =>
    cutAndHeal(t, 40_000));

  test("a line that loses 30 % each way keeps carrying messages", async (t) => {
    const { lab, one, two } = await pair(t);
    lab.lossEverywhere(30);
    const fromMs = clockMs();
    await sleep(30_000);
    const toMs = clockMs();
    const silences = [one, two].map((node) => node.longestSilenceMs(fromMs, toMs));
    const stats = (await one.askStats()).peers[0];
    for (const { maxMs, p99Ms, count } of silences) {
      t.diagnostic(
        `30 % loss for 30 s: longest silence ${maxMs} ms, p99 ${p99Ms} ms, ${count} fresh messages`,
      );
    }
    t.diagnostic(
      `dials ${stats?.dials}, replaced ${stats?.replaced}, loss estimate ${stats?.lossEstimate.toFixed(2)}`,
    );
    await Promise.all([one.hearsPeer(), two.hearsPeer()]);
  });
});
