/** The keys for groups that move together, failback windows, pairs of agents, and balancers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { stringify } from "yaml";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { isOpen, openWindows, readWindow } from "../../src/config/window.js";
import { setOf } from "../../src/core/model/together.js";
import { failoverBound } from "../../src/core/witness/status/failover-bound.js";
import { accept, GOOD, refuse } from "./fixture.js";

const site = (host: string) => ({ targets: { web: { tcp: `${host}:80` } } });
const SITES = { a: site("10.1.0.10"), b: site("10.2.0.10") };

function documentWith(groups: Readonly<Record<string, object>>): string {
  const all = Object.entries(groups).map(([id, group]) => [id, { sites: SITES, fence: "none", ...group }]);
  return (
    GOOD.slice(0, GOOD.indexOf("groups:")) +
    stringify({ groups: Object.fromEntries(all) }, { aliasDuplicateObjects: false })
  );
}

test("a set has all groups that are linked in any direction, each behind those that it comes after", () => {
  const { config } = accept(
    documentWith({
      web: { after: "api" },
      mail: {},
      images: { with: "web" },
      api: { after: ["db"] },
      db: {},
    }),
  );
  assert.deepEqual(
    setOf(config, "db").map(({ id }) => id),
    ["images", "db", "api", "web"],
  );
  assert.deepEqual(setOf(config, "mail"), []);
  const [web, , , api, db] = config.groups.map((group) => failoverBound(config, group).totalMs);
  assert.ok((web ?? 0) > (api ?? 0) && (api ?? 0) > (db ?? 0), "the bound includes the groups before");
});

const many = Object.fromEntries(
  Array.from({ length: 17 }, (_, at) => [`g${at}`, at === 0 ? {} : { with: "g0" }]),
);
const REFUSED: readonly (readonly [Readonly<Record<string, object>>, RegExp])[] = [
  [
    { x: { after: "y" }, y: { after: "z" }, z: { after: "y" } },
    /^groups\.y\.after makes a cycle: y after z after y$/,
  ],
  [{ web: { after: "web" } }, /is the group itself/],
  [{ web: { with: "databse" }, database: {} }, /is not a configured group/],
  [{ web: { with: ["db", "db"] }, db: {} }, /appears twice/],
  [
    { db: {}, web: { with: "db", sites: { b: SITES.b, a: SITES.a } } },
    /^groups\.web\.sites differs from the sites of db/,
  ],
  [{ db: {}, web: { with: "db", failback: { automatic: "1h" } } }, /^groups\.web\.failback differs/],
  [{ web: { route: [{ balancer: { agents: ["lb", "lb"] } }] } }, /balancer\.agents.* appears twice/],
  [many, /moves together with 16 other groups/],
  [{ web: { failback: { automatic: "1h", within: "Sat 02:00-05:00" } } }, /has no time zone/],
  [
    {
      web: {
        fence: { agent: { drain: "5s" } },
        sites: { a: { ...SITES.a, agents: { any: ["a-1", "a-2"] } }, b: SITES.b },
      },
    },
    /waits for the hooks and services of every agent/,
  ],
];
for (const [groups, says] of REFUSED)
  test(`refused once: ${says.source}`, () => {
    const [only, ...others] = refuse(documentWith(groups)).map(({ path, message }) => `${path} ${message}`);
    assert.match(only ?? "", says);
    assert.deepEqual(others, []);
  });

test("a group with an error of its own is no unknown group", () => {
  assert.equal(refuse(documentWith({ db: { holdDown: "soon" }, web: { after: "db" } })).length, 1);
});

test("windows as people write them", () => {
  const WRITTEN = {
    "Sat 02:00-05:00 Europe/Paris": "Sat 02:00-05:00 Europe/Paris",
    "saturday, Sunday  2:00 – 5:00 UTC": "Sat,Sun 02:00-05:00 UTC",
    "Fri-Mon 22:00-06:00 UTC": "Mon,Fri,Sat,Sun 22:00-06:00 UTC",
    "daily 00:00-24:00 UTC": "00:00-24:00 UTC",
    "Sa 02:00-05:00 UTC": "has an unknown day",
    "Sat 02:00-25:00 UTC": "has an invalid time of day",
    "Sat 02:00-02:00 UTC": "opens and closes at the same time",
    "Sat 02:00-05:00 Europe/Pariss": "has an unknown time zone",
    weekends: "is not a window",
  };
  for (const [written, meant] of Object.entries(WRITTEN)) {
    const window = readWindow(written);
    assert.equal(typeof window === "string" ? window : window.text, meant);
  }
});

test("a time zone's abbreviation is refused with the zones that it may mean, but still starts a witness", () => {
  const within = (zone: string): string =>
    documentWith({ web: { failback: { automatic: "1h", within: `Sat 02:00-05:00 ${zone}` } } });
  for (const [zone, says] of Object.entries({
    BST: /Europe\/London or Asia\/Dhaka/,
    ist: /Europe\/Dublin.*Asia\/Kolkata/,
    EST: /America\/New_York/,
    CEST: /Europe\/Berlin/,
    GMT: /UTC or Europe\/London/,
    CTT: /Asia\/Shanghai/,
  }))
    assert.match(refuse(within(zone))[0]?.remedy ?? "", says);
  for (const zone of ["UTC", "utc", "Etc/UTC", "America/Port-au-Prince", "Singapore"]) accept(within(zone));
  assert.equal(parseConfig(within("CEST"), "f", "start").kind, "refused");
  const started = parseConfig(within("BST"), "f", "start");
  assert.ok(started.kind === "accepted");
  assert.ok(started.warnings.some(({ message }) => message.includes("read as Asia/Dhaka")));
  assert.deepEqual(openWindows(started.config, Date.parse("2026-07-03T20:00:00Z")), ["Sat 02:00-05:00 BST"]);
});

test("a window is open by the clocks of its zone, in summer and winter, and past midnight", () => {
  const CASES = [
    ["Sat 02:00-05:00 Europe/Paris", "2026-12-26T00:59:59Z", false],
    ["Sat 02:00-05:00 Europe/Paris", "2026-12-26T01:00:00Z", true],
    ["Sat 02:00-05:00 Europe/Paris", "2026-12-26T04:00:00Z", false],
    ["Sat 02:00-05:00 Europe/Paris", "2026-07-04T00:00:00Z", true],
    ["Sat 02:00-05:00 Europe/Paris", "2026-12-27T01:30:00Z", false],
    ["Sun 22:00-06:00 UTC", "2026-12-28T05:59:00Z", true],
    ["Sun 22:00-06:00 UTC", "2026-12-27T05:59:00Z", false],
  ] as const;
  for (const [text, time, expected] of CASES) {
    const window = readWindow(text);
    assert.equal(
      typeof window !== "string" && isOpen(window, Date.parse(time)),
      expected,
      `${text} at ${time}`,
    );
  }
  const { config } = accept(
    documentWith({
      web: { failback: { automatic: "1h", within: ["sat 2:00-5:00 UTC", "Sun 02:00-05:00 UTC"] } },
    }),
  );
  assert.deepEqual(openWindows(config, Date.parse("2026-12-26T04:59:59Z")), ["Sat 02:00-05:00 UTC"]);
  assert.deepEqual(openWindows(config, Date.parse("2026-12-26T05:00:00Z")), []);
});

test("an agent's file takes nothing into nginx's configuration but addresses and known parameters", () => {
  const errorsOf = (more: object): string => {
    const text = stringify(
      { cluster: "c", site: "edge", witnesses: { w: "10.0.0.1:7400" }, ...more },
      { aliasDuplicateObjects: false },
    );
    const result = parseAgentConfig(text, "f");
    return result.kind === "accepted" ? "" : result.errors.map(({ message }) => message).join("; ");
  };
  const nginx = (a: unknown) => ({
    nginx: { file: "/etc/nginx/shop.conf", servers: { a, b: "[2001:db8::1]:80" } },
  });
  assert.equal(errorsOf({ balancers: { shop: nginx("10.1.0.1:80 backup weight=2") } }), "");
  assert.equal(
    errorsOf({ balancers: { shop: nginx("10.1.0.1:80 backup;}") } }),
    "has a parameter that is not accepted",
  );
  assert.equal(
    errorsOf({ balancers: { shop: nginx("web.example.com:80") } }),
    "is not an IP address with a port",
  );
  assert.equal(errorsOf({ balancers: { shop: nginx("[2001:db8::1]:80") } }), "has [2001:db8::1]:80 twice");
  assert.match(
    errorsOf({ balancers: { shop: nginx("10.1.0.1:80"), mail: nginx("10.1.0.2:80") } }),
    /shop\.conf in two groups/,
  );
  assert.match(
    errorsOf({ balancers: { shop: { ipvs: { servers: { a: "10.1.0.1:80" } } } } }),
    /has none of tcp, udp, fwmark/,
  );
  assert.match(
    errorsOf({ groups: { shop: { keepalived: "/run/x", ports: { tcp: 80 } } } }),
    /has no addresses/,
  );
  const held = (address: string) => ({ keepalived: "/run/x", addresses: { address, interface: "eth0" } });
  assert.match(
    errorsOf({ groups: { x: held("10.0.0.1/24"), y: held("10.0.0.2/24") } }),
    /^is already used by another group/,
  );
});
