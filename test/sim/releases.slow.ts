/** Simulated clusters in which the old witnesses run the real code of the first release. */
import { test } from "node:test";
import { useReleased } from "../../sim/releases.js";
import { installReleased, RELEASES, skipWithoutHistory } from "../upgrade/released.js";
import { playDrawn } from "./mixed-releases.js";

const FIRST = RELEASES["0.1.0"];

test("clusters in which the first release runs beside this one keep every promise under all faults", {
  skip: skipWithoutHistory(FIRST),
}, async () => {
  await useReleased(installReleased(FIRST).root);
  playDrawn();
});
