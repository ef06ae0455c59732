/** At a virtual address, the agent finishes the running requests, and new clients reach the new site by themselves. */
import { test } from "node:test";
import { skipWithoutNetns } from "../../support/netns.js";
import { WEB_PORT } from "../harness/planned-moves/requests.js";
import { failingHook, playMoves, type Setup } from "../harness/planned-moves/scene.js";
import { startWeb } from "../harness/planned-moves/web-sites.js";
import { HOSTS, TicketsNetwork, VIP } from "../harness/tickets/network.js";
import { GROUP } from "../harness/tickets/scene.js";

const SETUP: Setup = {
  port: WEB_PORT,
  others: 0,
  cluster: () => ({
    groups: {
      [GROUP]: {
        fence: { agent: { requests: "2s" } },
        // The gate opens while this runs, so the new site serves before the move fails.
        route: [failingHook(4)],
        steps: { route: { limit: 1 } },
      },
    },
  }),
  setUp: async (on) => startWeb(on),
  load: () => ({
    protocol: "http",
    entrances: [{ host: VIP, port: WEB_PORT }],
    keepsAlive: false,
    probes: HOSTS.map((site) => ({
      host: VIP,
      port: WEB_PORT,
      localAddress: TicketsNetwork.lineTo(site).near,
    })),
  }),
};

test("planned moves of a virtual address", { skip: skipWithoutNetns() }, (t) =>
  playMoves(t, SETUP, (scene) =>
    scene.act("a rollback from a site that serves", 2, () => scene.rollBack("route")),
  ),
);
