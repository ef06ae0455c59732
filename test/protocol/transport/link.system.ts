/** The transport on links that are cut, in network namespaces. */

import { describe, test } from "node:test";
import { skipWithoutNetns } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { cutAndHeal, pair } from "./link-lab.js";

describe("links", { concurrency: true, skip: skipWithoutNetns() }, () => {
  test("a link that was cut for 8 s carries only fresh messages after the heal", (t) => cutAndHeal(t, 8_000));

  test("with two carriers, messages keep arriving after the loss of one", async (t) => {
    const { lab, one, two } = await pair(t, 2);
    const up = async () => (await one.askStats()).peers[0]?.connectionsUp;
    await until("all connections", async () => (await up()) === 3);
    lab.cutBoth(1, 2, 0);
    await Promise.all([one.hearsPeer(), two.hearsPeer()]);
    await until("two connections on the other carrier", async () => (await up()) === 2);
  });
});
