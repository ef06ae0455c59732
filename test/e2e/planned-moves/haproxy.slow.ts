/** Behind the example's HAProxy, a planned move only makes clients wait. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { act } from "../harness/act.js";
import { exampleText } from "../harness/planned-moves/example-files.js";
import { WEB_PORT, waitMs } from "../harness/planned-moves/requests.js";
import { type MovesScene, playMoves, type Setup } from "../harness/planned-moves/scene.js";
import {
  addressesIn,
  FENCED_PORTS,
  PROXY,
  publicAddress,
  startBehindHaproxy,
} from "../harness/planned-moves/web-sites.js";

const SETUP: Setup = {
  port: WEB_PORT,
  others: 1,
  cluster: (network) => parse(exampleText("haproxy/cluster.yaml", addressesIn(network))),
  setUp: async (on) => startBehindHaproxy(on, [PROXY.a]),
  load: () => ({
    protocol: "http",
    entrances: [{ host: publicAddress(PROXY.a), port: 80 }],
    keepsAlive: true,
    probes: FENCED_PORTS,
  }),
};

async function drainForEver(scene: MovesScene): Promise<void> {
  const { lab } = scene.on.network;
  const load = await scene.startLoad();
  const order = `echo set server shop/${scene.primary}1 state drain >&3; cat <&3`;
  lab.run(PROXY.a, "bash", ["-c", `exec 3<>/dev/tcp/${lab.address(PROXY.a)}/9999; ${order}`]);
  const failed = await until("a request fails", () => load.ofClients.find(({ error }) => error));
  assert.equal(failed.error, "Error: status 503");
  assert.ok(waitMs(failed) > 18_000, `it waited only ${waitMs(failed)} ms`);
}

const skip = skipWithoutNetns() || skipWithout("haproxy");

test("planned moves behind HAProxy", { skip }, (t) =>
  playMoves(t, SETUP, (scene) =>
    act(t, "if no site comes, requests end with 503", () => drainForEver(scene)),
  ),
);
