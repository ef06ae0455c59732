/** With the example's HAProxy at each site, clients that have cached the old address are served by the new primary. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { act } from "../harness/act.js";
import { other } from "../harness/data/scene.js";
import { exampleText } from "../harness/planned-moves/example-files.js";
import { type Request, turnsOf, WEB_PORT } from "../harness/planned-moves/requests.js";
import { type MovesScene, playMoves, type Setup } from "../harness/planned-moves/scene.js";
import {
  addressesIn,
  FENCED_PORTS,
  PROXY,
  publicAddress,
  startBehindHaproxy,
} from "../harness/planned-moves/web-sites.js";
import { PLACE, PLACES } from "../harness/tickets/deployment.js";
import type { HostName } from "../harness/tickets/network.js";

const ZONE = "gtm.example.com";
const nameServers = PLACES.map((place) => publicAddress(PLACE[place]));

/** What the guide to DNS asks for. */
const OWN_ZONE = {
  witnesses: Object.fromEntries(PLACES.map((place, at) => [`w-${place}`, { dns: nameServers[at] }])),
  dns: {
    zones: {
      [ZONE]: {
        nameServers: PLACES.map((place) => `w-${place}.example.com`),
        contact: "hostmaster@example.com",
      },
    },
  },
};

/** After the last move, clients came to the old site's address although the new site served already. */
function checkCaches(requests: readonly Request[], turns: readonly HostName[]): void {
  const old = turns.at(-2);
  if (old === undefined) return;
  const leftMs = Math.max(...requests.map(({ work }) => (work?.site === old ? work.toMs : 0)));
  const arrivedMs = Math.min(
    ...requests.map(({ work }) => (work && work.fromMs > leftMs ? work.fromMs : Infinity)),
  );
  const later = requests.filter(({ sort, sentMs }) => sort === "quick" && sentMs > arrivedMs);
  assert.ok(
    later.some(({ host }) => host === publicAddress(PROXY[old])),
    "no client had the old address",
  );
}

const SETUP: Setup = {
  port: WEB_PORT,
  others: 2,
  cluster: (network) => ({ ...OWN_ZONE, ...parse(exampleText("dns/cluster.yaml", addressesIn(network))) }),
  setUp: async (on) => startBehindHaproxy(on, [PROXY.a, PROXY.b]),
  load: () => ({
    protocol: "http",
    entrances: [{ host: `www.${ZONE}`, port: 80 }],
    nameServers,
    keepsAlive: true,
    probes: FENCED_PORTS,
  }),
  check: checkCaches,
};

/** The old site's HAProxy misses this failover, and clients still reach it. Requests may fail. */
async function cutOff(scene: MovesScene): Promise<void> {
  const load = await scene.startLoad();
  const [old, next] = [scene.primary, other(scene.primary)];
  const rest = [PLACE[next], PROXY[next], PLACE.c];
  scene.on.network.lab.cutOnly(
    [PLACE[old], PROXY[old]].flatMap((one) => rest.map((far) => [one, far] as const)),
  );
  // The name server at the old site still gives its address, so only the probes are sure to reach the new one.
  for (let count = 0; count < 5; count++) await load.served(next, "probe");
  assert.deepEqual(turnsOf(load.requests), [old, next]);
}

const skip = skipWithoutNetns() || skipWithout("haproxy");

test("planned moves of a name that clients cache", { skip }, (t) =>
  playMoves(t, SETUP, (scene) =>
    act(t, "a site that is cut off with its HAProxy stops serving first", () => cutOff(scene)),
  ),
);
