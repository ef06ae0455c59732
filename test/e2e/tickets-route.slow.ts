/**
 * What else goes with a ticket than an address on a shared segment, moved by real switchovers and failovers and seen
 * from the clients' network: a host route, announced by BIRD on one host and by ExaBGP on the other; and ports of the
 * hosts' own addresses.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { act } from "./harness/act.js";
import { type ActReport, serviceKilled, switchedOver } from "./harness/tickets/acts.js";
import { HOST, TicketsNetwork } from "./harness/tickets/network.js";
import { type SceneOptions, skipTickets, type TicketsScene, withTickets } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { HTTP_PORT } from "./harness/tickets/watched.js";

const HELPER = fileURLToPath(new URL("../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const ROUTED = "10.50.0.1";
const ROUTER = "10.60.0.254";

/** BIRD on the router and on host a, ExaBGP on host b, each with its sockets in `directory`. */
function startRouting(network: TicketsNetwork, directory: string): void {
  const [a, b] = [TicketsNetwork.address("a"), TicketsNetwork.address("b")];
  const write = (name: string, text: string): string => {
    const file = join(directory, name);
    writeFileSync(file, text);
    return file;
  };
  const bird = (name: string, id: string, protocols: string): string[] => {
    const text = `router id ${id};\nprotocol device { scan time 1; }\n${protocols}\n`;
    const [ctl, pid] = [join(directory, `${name}.ctl`), join(directory, `${name}.pid`)];
    return ["-f", "-c", write(`${name}.conf`, text), "-s", ctl, "-P", pid];
  };
  const peer = (host: string, as: number): string =>
    `protocol bgp h${as} { passive yes; local ${ROUTER} as 65003; neighbor ${host} as ${as};
      hold time 240; ipv4 { import all; export none; }; }`;
  const kernel = "protocol kernel { ipv4 { export all; }; }";
  const router = bird("bird-router", ROUTER, `${kernel}\n${peer(a, 65001)}\n${peer(b, 65002)}`);
  network.spawnRouter("bird", router, { stdio: "ignore" });
  const own = `protocol direct vip { disabled yes; ipv4; interface "lo"; }
    protocol bgp upstream { local ${a} as 65001; neighbor ${ROUTER} as 65003; connect delay time 0;
      ipv4 { import none; export where net = ${ROUTED}/32; next hop self; }; }`;
  network.lab.spawn(HOST.a, "bird", bird("bird-a", a, own), { stdio: "ignore" });
  const exabgp = write(
    "exabgp.conf",
    `process pointsman { run ${process.execPath} ${HELPER} ${join(directory, "exabgp.sock")}; encoder text; }
    neighbor ${ROUTER} {
      router-id ${b}; local-address ${b}; local-as 65002; peer-as 65003;
      family { ipv4 unicast; }
      api { processes [ pointsman ]; }
    }`,
  );
  const env = { ...process.env, "exabgp.daemon.user": "root", "exabgp.log.destination": "stderr" };
  network.lab.spawn(HOST.b, "exabgp", [exabgp], { stdio: "ignore", env });
}

/** Plays moves, each of which must reach the client, with never two hosts at once. */
async function moves(
  t: TestContext,
  options: SceneOptions,
  acts: readonly (readonly [string, (scene: TicketsScene) => Promise<ActReport>])[],
): Promise<void> {
  await withTickets(options, async (scene) => {
    for (const [name, play] of acts) {
      await act(t, name, async () => {
        const report = await play(scene);
        assert.equal(report.overlapMs, 0, "two hosts served at once");
        assert.ok(report.switches >= 1, "nothing moved");
      });
    }
  });
}

test("a host route follows the ticket between BIRD and ExaBGP", { skip: skipTickets() }, async (t) => {
  let directory = "";
  const options: SceneOptions = {
    ...TEST_OPTIONS,
    address: ROUTED,
    prepare: (network, at) => {
      directory = at;
      startRouting(network, at);
    },
    holds: (host) => ({
      addresses: { address: `${ROUTED}/32`, interface: "lo" },
      routes:
        host === "a"
          ? { bird: { socket: join(directory, "bird-a.ctl"), protocol: "vip" } }
          : { exabgp: { socket: join(directory, "exabgp.sock"), prefix: `${ROUTED}/32` } },
    }),
  };
  await moves(t, options, [
    ["a switchover from BIRD to ExaBGP", switchedOver],
    ["a failover from ExaBGP to BIRD", serviceKilled],
  ]);
});

test("ports of the hosts' own addresses answer where the ticket is, held by agents in their witnesses", {
  skip: skipTickets(),
}, async (t) => {
  const options: SceneOptions = {
    ...TEST_OPTIONS,
    agentsInside: true,
    address: "own",
    // The witnesses probe the service over their own network, whoever is primary.
    holds: () => ({ ports: { tcp: 80, open: HTTP_PORT, allow: "10.0.0.0/16", refuse: "reset" } }),
  };
  await moves(t, options, [
    ["a switchover", switchedOver],
    ["a failover", serviceKilled],
  ]);
});
