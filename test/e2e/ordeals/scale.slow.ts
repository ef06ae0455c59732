/**
 * Many groups without agents: each moves exactly once when its site is lost, and every name server says so. At rest the
 * logs do not grow, and neither readers nor viewers cause an election.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { lose, restart, start } from "../../bench/scale/events.js";
import { problemsOf } from "../../bench/scale/judgement.js";
import type { Figures } from "../../bench/scale/report.js";
import { measureRest } from "../../bench/scale/rest.js";
import { type Scene, withScene } from "../../bench/scale/scene.js";
import { Viewers } from "../../bench/scale/viewers.js";
import { skipHaproxy } from "../../support/haproxy.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { PLAYS_ALL } from "../../support/rotation.js";
import { STEADY_LEADER } from "./patience.js";

const GROUPS = PLAYS_ALL ? 300 : 100;
const REST_SECONDS = PLAYS_ALL ? 60 : 10;
const skip = skipWithoutNetns() || skipHaproxy();

/** Starts the groups, lets `body` add to the figures, and judges them. */
function ordeal(
  t: TestContext,
  viewers: number,
  body: (scene: Scene, figures: Figures) => Promise<void>,
): Promise<void> {
  const options = { groups: GROUPS, interval: "5s", timings: STEADY_LEADER, limit: 180, viewers };
  return withScene({ ...options, route: "embedded", checkout: null, profile: null }, async (scene) => {
    const figures: Figures = { groups: GROUPS, losses: [], start: await start(scene) };
    assert.deepEqual(problemsOf(figures), []);
    await body(scene, figures);
    t.diagnostic(JSON.stringify(figures));
    assert.deepEqual(problemsOf(figures), []);
  });
}

test(
  "readers and 20 viewers cause no election among many groups, at rest or while a site is lost",
  { skip },
  (t) =>
    ordeal(t, 20, async (scene, figures) => {
      const viewers = new Viewers(scene);
      try {
        figures.rest = await viewers.atRest(() => measureRest(scene, REST_SECONDS));
        figures.losses.push({
          how: "refused",
          leader: "alive",
          ...(await lose(scene, "a", "refused", false)),
        });
      } finally {
        figures.viewers = await viewers.end();
      }
    }),
);

for (const [how, words] of [
  ["refused", "refuses connections"],
  ["silent", "falls silent"],
] as const)
  test(`many groups each move once when their site ${words} and the leader dies with it`, { skip }, (t) =>
    ordeal(t, 0, async (scene, figures) => {
      figures.losses.push({ how, leader: "killed", ...(await lose(scene, "a", how, true)) });
      figures.restartSeconds = await restart(scene);
    }),
  );
