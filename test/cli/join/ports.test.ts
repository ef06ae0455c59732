/** Which ports a joining host fences, and which it takes from its other groups. See also test/e2e/ports.slow.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Listener } from "../../../src/agent/listening/owners.js";
import { unfencedFaults } from "../../../src/agent/listening/unfenced.js";
import { guardedOf } from "../../../src/cli/join/guarded.js";
import { knownPorts, unequalFences } from "../../../src/cli/join/known-ports.js";
import { movesOf, planPorts, type Scene, type Wanted } from "../../../src/cli/join/port-plan.js";
import { parseAgentConfig } from "../../../src/config/agent-file.js";
import { parseConfig } from "../../../src/config/config.js";
import type { PortRange } from "../../../src/config/host-config.js";
import { formatRange, formatRanges, rangeOf, rangesIn, reportedPorts } from "../../../src/config/ports.js";
import { siteId } from "../../../src/core/base/ids.js";
import type { StatusReport } from "../../../src/core/model/admin.js";
import { run } from "../command.js";

const ports = (text: string): PortRange[] => rangesIn(text.split(/[ ,]+/));
const fileWith = (groups: object) =>
  parseAgentConfig(
    JSON.stringify({
      cluster: "c",
      site: "a",
      listen: "10.1.0.10:7404",
      witnesses: { w: "10.1.0.10:7400" },
      groups,
    }),
    "agent.yaml",
  );

/** `running`: the ports of each owner. */
function sceneOf(
  running: Record<string, string>,
  groups: object = {},
  checked: Record<string, string> = {},
): Scene {
  const listeners = Object.entries(running).flatMap(([owner, text]) =>
    ports(text).map(({ protocol, from }): Listener => ({ protocol, port: from, owner })),
  );
  const isEmpty = Object.keys(groups).length === 0;
  const read = fileWith(isEmpty ? { none: { ports: { tcp: 1 } } } : groups);
  const config = read.kind === "accepted" ? read.config : assert.fail(JSON.stringify(read.errors));
  const claims = Object.entries(checked).map(([group, text]) => [group, ports(text)] as const);
  return { ...config, ...(isEmpty && { groups: [] }), listeners, checked: new Map(claims) };
}

function wanted(named: string, more: Partial<Wanted> = {}): Wanted {
  return {
    group: "new",
    named: ports(named),
    assumed: null,
    open: [],
    databasePorts: [],
    units: [],
    shared: [],
    ...more,
  };
}

/** The plan's lists that are not empty. The agent must have nothing to report once they are in its file. */
function planned(scene: Scene, what: Wanted): Record<string, string> {
  const { hasDatabase, others, ...lists } = planPorts(scene, what);
  const fence = {
    ports: [...lists.named, ...lists.assumed],
    open: lists.open,
    allow: [],
    refuse: "drop",
  } as const;
  const hooks = { drain: null, promote: null, demote: null };
  const groups = [...scene.groups, { group: what.group, addresses: [], routes: [], hooks, ports: fence }];
  const faults = unfencedFaults({ ...scene, groups }, scene.listeners);
  assert.deepEqual(
    faults.filter(({ group }) => group === what.group),
    [],
  );
  const all = Object.entries({ ...lists, others: others.map(rangeOf) }).filter(([, list]) => list.length > 0);
  return {
    ...Object.fromEntries(all.map(([key, list]) => [key, formatRanges(list)])),
    ...(hasDatabase && { hosts: "pass" }),
  };
}

const WEB = "80, 443, 443/udp";

test("a join fences the checked unit's other ports, the web's ports with their units, and asks about the rest", () => {
  const scene = sceneOf({
    "app.service": "8080 8081 7000/udp",
    "nginx.service": "80 8443",
    "exporter.service": "9100",
  });
  assert.deepEqual(planned(scene, wanted("8080")), {
    named: "8080",
    assumed: `${WEB}, 7000/udp, 8081, 8443`,
    others: "9100",
  });
  assert.deepEqual(planned(scene, wanted("8080", { open: ports("80 8081 9100") })), {
    named: "8080",
    assumed: "443, 443/udp, 7000/udp",
    open: "80, 8081, 9100",
    others: "8443",
  });
  assert.equal(planned(scene, wanted("8080", { units: ["exporter"] }))["others"], undefined);
});

test("SSH and Pointsman's own ports are neither fenced nor asked about, wherever they listen", () => {
  const scene = sceneOf({
    "app.service": "8080",
    "ssh.service": "2222 443",
    "other.service": "22",
    "node (process 7)": "7400 7401 80",
    "pointsman@w-b.service": "53/udp",
    "node (process 8)": "7404",
  });
  assert.deepEqual(planned(scene, wanted("8080 22 2222 7401")), {
    named: "8080",
    assumed: "443/udp",
    refused: "22, 2222, 7401",
  });
});

test("replication is never blocked, whether the database is managed, checked, a neighbour or unknown", () => {
  const managed = sceneOf({ "db.service": "5555 8008", "postgres-exporter.service": "9187" });
  const { others, assumed, replicating } = planPorts(managed, wanted("", { databasePorts: [5555] }));
  assert.deepEqual([assumed, replicating, others.map(rangeOf)].map(formatRanges), [
    WEB,
    "5555, 8008",
    "9187",
  ]);
  assert.deepEqual(planned(sceneOf({ "mariadb.service": "3307 4567" }), wanted("3307")), {
    named: "3307",
    assumed: WEB,
    open: "4567",
    replicating: "4567",
    hosts: "pass",
  });
  const scene = sceneOf({ "all-in-one.service": "8080 5432 25672", "redis-server@x.service": "6380" });
  assert.deepEqual(planned(scene, wanted("8080", { shared: ports("80 8080 25672") })), {
    named: "8080",
    assumed: WEB,
    open: "5432, 6380, 25672",
    replicating: "5432, 6380, 25672",
  });
});

test("a new group fences no port of a neighbour, but does fence its own that the neighbour left open", () => {
  const running = { "nginx.service": "80 443", "api.service": "8080 8081" };
  const api = { named: "8080", assumed: "8081" };
  const shop = { ports: { tcp: 80, assumed: [443, "443/udp"], open: [8080, 8081] } };
  assert.deepEqual(planned(sceneOf(running, { shop }), wanted("8080")), api);
  assert.deepEqual(planned(sceneOf(running, {}, { stateless: "80" }), wanted("8080")), {
    ...api,
    open: "80, 443",
  });
  const virtual = { addresses: { address: "10.50.0.10/24", interface: "eth0" } };
  assert.deepEqual(planned(sceneOf(running, { virtual }), wanted("8080")), { ...api, others: "80, 443" });
});

test("a group takes over the assumed ports of its service, and none that another group has named or serves", () => {
  const shop = { ports: { tcp: 8080, assumed: [80, 443, "443/udp", 8443] } };
  const moved = (running: Record<string, string>, what: Wanted | null, checked = {}): string[] =>
    movesOf(sceneOf({ "app.service": "8080", ...running }, { shop }, checked), what).map(
      ({ port, from, to }) => `${formatRange(port)} ${from}>${to}`,
    );
  const all = (text: string, to = "new"): string[] => text.split(", ").map((port) => `${port} shop>${to}`);
  assert.deepEqual(moved({ "nginx.service": "80 8443" }, wanted("80")), all(`${WEB}, 8443`));
  assert.deepEqual(
    moved({ "nginx.service": "80", "api.service": "443" }, wanted("443")),
    all("443, 443/udp"),
  );
  assert.deepEqual(moved({ "app.service": "8080 80 443 443/udp" }, wanted("80")), all("80"));
  assert.deepEqual(moved({ "api.service": "9000" }, wanted("9000")), []);
  assert.deepEqual(moved({}, wanted("8080")), []);
  assert.deepEqual(moved({}, wanted("80"), { shop: "80" }), all("443, 443/udp"));
  // At a standby whose service is stopped.
  assert.deepEqual(moved({}, wanted("9000", { assumed: ports("8443") })), all("8443"));
  assert.deepEqual(moved({ "nginx.service": "80 443" }, null, { plain: "80" }), all("80, 443", "plain"));
});

test("a host learns the other hosts' fence from their reports, and names those that lack one of its ports", () => {
  const agents = Object.entries({
    a: { tcp: [8080, 8443], udp: 53, assumed: [80, 8080], open: "9000-9100" },
    b: { tcp: 8080, open: 80 },
  }).map(([agent, section]) => {
    const fence = sceneOf({}, { shop: { ports: section } }).groups[0]?.ports ?? assert.fail();
    return { agent, groups: [{ group: "shop", ports: reportedPorts(fence) }] };
  });
  const status = { agents } as object as StatusReport;
  const known = { named: ["8080", "8443", "53/udp"], assumed: ["80"], open: ["9000-9100"], allow: [] };
  assert.deepEqual(knownPorts(status, "shop", "b"), known);
  assert.equal(knownPorts(status, "api", "b"), undefined);
  assert.match(
    unequalFences(status, "shop", "a").join("\n"),
    /^warning: agent b does not fence port 53\/udp, 8443\.[^\n]*$/,
  );
});

test("--ports adds TCP and UDP to the checks' ports, in the fields that a join of 0.5.0 reads", async () => {
  const read = parseConfig(
    `cluster: shop
version: 1
witnesses: { w-a: { site: a, peer: "127.0.0.1:7400", admin: "127.0.0.1:7401" } }
sites: [a, b]
groups:
  shop:
    fence: agent
    sites:
      a: { targets: { web: { tcp: "10.1.0.10:8080" }, lb: { tcp: "10.1.0.10:9000" }, host: { tcp: "10.1.0.10:22" } } }
      b: { targets: { web: { tcp: "10.2.0.10:8080" } } }
`,
    "test",
  );
  const group = (read.kind === "accepted" && read.config.groups[0]) || assert.fail(JSON.stringify(read));
  const { tcp, udp, byPorts } = guardedOf(group, siteId("a"), {
    ports: [
      { protocol: "tcp", port: 443 },
      { protocol: "udp", port: 443 },
    ],
    open: [{ protocol: "tcp", port: 9000 }],
  });
  assert.deepEqual([tcp, udp, byPorts?.open], [[8080, 443], [443], ["9000"]]);
  for (const bad of ["443/sctp", "0", "80-90", "80,"])
    assert.match((await run(["invite", "agent", "--ports", bad])).stderr, /such as 80,443,443\/udp/);
});

test("a web server that runs only at the primary needs no fence", () => {
  const faults = (shop: object): number => {
    const scene = sceneOf({ "app.service": "8080", "nginx.service": "80" }, { shop });
    return unfencedFaults(scene, scene.listeners).length;
  };
  assert.deepEqual(
    [{}, { services: "nginx" }].map((more) => faults({ ports: { tcp: 8080 }, ...more })),
    [1, 0],
  );
});

test("a port cannot be both fenced and open", () => {
  const read = fileWith({ shop: { ports: { tcp: 8080, assumed: "443/udp", open: [443, "400-500/udp"] } } });
  assert.match(JSON.stringify(read), /"errors":\[\{[^}]*is also fenced[^}]*\}\]/);
  assert.match(JSON.stringify(read), /400-500\/udp/);
});
