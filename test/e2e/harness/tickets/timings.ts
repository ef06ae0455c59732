/**
 * The numbers of the agents' tests: quick enough to be played, calm enough for a machine that runs other tests, too.
 */
import { CALM_FAST } from "../document.js";
import type { SceneOptions } from "./scene.js";

/** The longest time that a hook of the agents takes. */
const HOOK = { exec: ["/bin/sleep", "0.5"], timeout: "5s" };

export const TEST_OPTIONS: SceneOptions = {
  timings: {
    ...CALM_FAST,
    electionMin: "1s",
    electionMax: "2s",
    viewTimeout: "5s",
    lease: "3s",
    renewEvery: "300ms",
  },
  probes: { interval: "250ms", timeout: "500ms" },
  group: { fence: { agent: { drain: "5s", promote: "5s" } } },
  fakeClocks: true,
  hooks: { drain: HOOK, promote: HOOK },
};
