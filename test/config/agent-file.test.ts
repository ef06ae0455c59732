/** The agent's file: what is right is read whole, each mistake is found at its line, and every key is explained. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type AgentConfig, parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { formatProblem } from "../../src/schema/problem.js";

const root = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));

const GOOD = `cluster: acme
site: a
witnesses:
  w-a: 10.1.0.5:7400
  w-b: [10.2.0.5:7400, "[2001:db8::5]:7400"]
groups:
  shop:
    addresses: { address: 192.0.2.10/24, interface: eth0 }
    ports: { tcp: [443, 8000-8099], allow: 10.0.0.0/8 }
    routes:
      - exabgp: { socket: /run/x.sock, prefix: 192.0.2.10/32 }
    demote: { exec: [/bin/demote] }
`;

function accept(text: string): AgentConfig {
  const result = parseAgentConfig(text, "agent.yaml");
  assert.ok(result.kind === "accepted", JSON.stringify(result));
  return result.config;
}

function changed(from: string, to: string): string {
  assert.ok(GOOD.includes(from), from);
  return GOOD.replace(from, to);
}

test("a right file is read with every default filled in", () => {
  assert.deepEqual(accept(GOOD), {
    cluster: "acme",
    agent: "a",
    site: "a",
    dataDir: "/var/lib/pointsman-agent",
    watchdog: null,
    witnesses: [
      { witness: "w-a", addresses: ["10.1.0.5:7400"] },
      { witness: "w-b", addresses: ["10.2.0.5:7400", "[2001:db8::5]:7400"] },
    ],
    groups: [
      {
        group: "shop",
        addresses: [{ address: "192.0.2.10", prefix: 24, interface: "eth0" }],
        ports: {
          ports: [
            { protocol: "tcp", from: 443, to: 443 },
            { protocol: "tcp", from: 8000, to: 8099 },
          ],
          allow: ["10.0.0.0/8"],
          refuse: "drop",
        },
        routes: [{ kind: "exabgp", socket: "/run/x.sock", prefix: "192.0.2.10/32", nextHop: "self" }],
        hooks: { drain: null, promote: null, demote: { command: ["/bin/demote"], timeoutMs: 10_000 } },
      },
    ],
  });
});

test("`listen` has a default port", () => {
  assert.equal(accept(`${GOOD}listen: web-a.example.com\n`).listen, "web-a.example.com:7404");
});

const refusals: readonly (readonly [string, string, string, RegExp])[] = [
  [
    "an address without prefix",
    "192.0.2.10/24",
    "192.0.2.10",
    /^agent.yaml:8:.*not an address with a prefix/,
  ],
  ["a prefix out of bounds", "192.0.2.10/24", "192.0.2.10/33", /prefix out of bounds.*\/1 to \/32/],
  ["an interface that Linux would not have", "eth0", "a/b", /not the name of an interface/],
  ["ports that run backwards", "8000-8099", "8099-8000", /^agent.yaml:9:.*not a port/],
  ["a network that is none", "10.0.0.0/8", "10.0.0.0/x", /not an address or network/],
  ["an unknown key, with the near one named", "demote:", "demoet:", /Did you mean `demote`/],
  ["a group that holds nothing", "  shop:\n", "  none: {}\n  shop:\n", /^agent.yaml:7:.*has nothing to hold/],
  ["a fence without ports", "tcp: [443, 8000-8099], ", "", /^agent.yaml:9:.*names no port/],
  [
    "a route of no kind",
    "exabgp: { socket: /run/x.sock, prefix: 192.0.2.10/32 }",
    "{}",
    /has none of bird, exabgp/,
  ],
  ...["0.0.0.0", "[0::0]:7404"].map(
    (host) =>
      [
        `listening on ${host}`,
        "site: a",
        `site: a\nlisten: "${host}"`,
        /^agent.yaml:3:.*wildcard.*own address/s,
      ] as const,
  ),
  ["listening on a group's address", "site: a", "site: a\nlisten: 192.0.2.10", /is an address of group shop/],
  ["listening on a group's port", "site: a", "site: a\nlisten: 10.1.0.9:8099", /has a port of group shop/],
  ["no site", "site: a\n", "", /site: is missing/],
  [
    "an address of two groups",
    "groups:\n",
    "groups:\n  other: { addresses: { address: 192.0.2.10/32, interface: lo } }\n",
    /^agent.yaml:9:.*already belongs to group other/,
  ],
];
describe("a wrong file", () => {
  for (const [name, from, to, expected] of refusals) {
    test(`${name} is refused with its line and a remedy`, () => {
      const result = parseAgentConfig(changed(from, to), "agent.yaml");
      assert.ok(result.kind === "refused", "it was accepted");
      assert.match(result.errors.map(formatProblem).join("\n"), expected);
    });
  }

  test("shows all its mistakes at once, in their order", () => {
    const text = changed("site: a", "site: A").replace("eth0", "").replace("8000-8099", "x");
    const result = parseAgentConfig(text, "agent.yaml");
    assert.ok(result.kind === "refused");
    assert.deepEqual(
      result.errors.map(({ line }) => line),
      [2, 8, 9],
    );
  });
});

const PORTS = "ports: { tcp: [443, 8000-8099], allow: 10.0.0.0/8 }";
const OTHER = "groups:\n  other: { addresses: { address: ADDRESS, interface: eth0 }, ports: PORTS }\n";
function beside(address: string, ports: string): string {
  return changed("groups:\n", OTHER.replace("ADDRESS", address).replace("PORTS", ports));
}

/** What was accepted once, and cannot work, or works otherwise than it says. */
const doubtful: readonly (readonly [string, string, RegExp])[] = [
  [
    "a hook with its arguments in one word",
    changed("/bin/demote", "/bin/demote --now"),
    /Write \[\/bin\/demote, --now\]/,
  ],
  ["a network for an address", changed("192.0.2.10/24,", "192.0.2.0/24,"), /address of a network/],
  ["a network of IPv6", changed("192.0.2.10/24,", '"2001:db8::/64",'), /address of a network/],
  ["a broadcast address", changed("192.0.2.10/24,", "192.0.2.255/24,"), /broadcast/],
  ["no address at all", changed("192.0.2.10/24,", '"::/128",'), /not the address of a host/],
  ["a group of hosts", changed("192.0.2.10/24,", "224.0.0.5/24,"), /not the address of a host/],
  ["an IPv4 address as IPv6", changed("192.0.2.10/24,", '"::ffff:192.0.2.10/128",'), /Write it as IPv4/],
  ["a port of two groups", beside("192.0.2.11/24", "{ tcp: [80, 8050-9000] }"), /shares ports 8050-8099/],
  ["an interface in what is allowed", changed("10.0.0.0/8", '"fe80::1%eth0"'), /names an interface/],
  ["a pattern for an interface", changed("eth0", '"eth*"'), /name that nftables does not accept/],
  [
    "an interface that is too long in bytes",
    changed("eth0", "ééééééééé"),
    /name that nftables does not accept/,
  ],
  ["a host's address for a route's network", changed("10/32 }", "10/24 }"), /Write 192\.0\.2\.10\/32/],
  ["a host's address for an allowed network", changed("10.0.0.0/8", "10.1.0.5/8"), /inside a network/],
  ["a next hop with its interface", changed("/32 }", '/32, nextHop: "fe80::1%e" }'), /names an interface/],
];
describe("what was accepted once", () => {
  for (const [name, text, expected] of doubtful) {
    test(`${name}: the check refuses it, and an agent starts with a warning`, () => {
      const checked = parseAgentConfig(text, "agent.yaml");
      assert.ok(checked.kind === "refused", "it was accepted");
      assert.match(checked.errors.map(formatProblem).join("\n"), expected);
      const started = parseAgentConfig(text, "agent.yaml", "start");
      assert.ok(started.kind === "accepted", JSON.stringify(started));
      assert.deepEqual(started.config.warnings, checked.errors);
      assert.ok(started.config.groups.some(({ group }) => group === "shop"));
    });
  }

  test("one address in two spellings", () => {
    const text = changed("192.0.2.10/24,", '"2001:db8::A/64",').replace(
      "groups:\n",
      'groups:\n  other: { addresses: { address: "2001:db8:0::a/64", interface: eth0 } }\n',
    );
    const checked = parseAgentConfig(text, "agent.yaml");
    assert.ok(checked.kind === "refused");
    assert.match(checked.errors[0]?.message ?? "", /already belongs to group other/);
    assert.equal(parseAgentConfig(text, "agent.yaml", "start").kind, "accepted");
    const alike = text.replace("db8:0::a", "db8::a");
    assert.equal(parseAgentConfig(alike, "agent.yaml", "start").kind, "refused", "it was always refused");
  });

  test("a group that nftables cannot write down is left out, and the others are held", () => {
    const text = beside("192.0.2.11/24", "{ tcp: 80 }").replace("eth0 }, ports", "'a\"b' }, ports");
    const started = parseAgentConfig(text, "agent.yaml", "start");
    assert.ok(started.kind === "accepted");
    assert.deepEqual(
      started.config.groups.map(({ group }) => group),
      ["shop"],
    );
    assert.match(started.config.warnings?.[0]?.remedy ?? "", /skips this group when it starts/);
  });
});

test("ranges of ports that overlap are the ports that they name", () => {
  const { groups } = accept(changed(PORTS, "ports: { tcp: [8050, 8000-8099, 443, 8090-8100, 443, 8101] }"));
  assert.deepEqual(
    groups[0]?.ports?.ports.map(({ from, to }) => [from, to]),
    [
      [443, 443],
      [8000, 8100],
      [8101, 8101],
    ],
  );
});

test("an address at the edge of its network is a host's where the network has no other", () => {
  for (const address of [
    "192.0.2.0/31",
    "192.0.2.0/32",
    "192.0.2.255/32",
    '"2001:db8::/127"',
    '"fe80::1/64"',
  ])
    accept(changed("192.0.2.10/24,", `${address},`));
});

test("examples/agents: the document and both agents' files are accepted, and fit together", () => {
  const document = parseConfig(
    readFileSync(root("examples/agents/pointsman.yaml"), "utf8"),
    "pointsman.yaml",
  );
  assert.ok(document.kind === "accepted", JSON.stringify(document));
  assert.deepEqual(
    document.warnings.map(({ code }) => code),
    [],
  );
  const { config } = document;
  for (const name of ["agent-a.yaml", "agent-b.yaml"]) {
    const agent = accept(readFileSync(root(`examples/agents/${name}`), "utf8"));
    assert.equal(agent.cluster, config.cluster);
    const listed = config.groups[0]?.sites.find(({ site }) => site === agent.site)?.agents ?? [agent.site];
    assert.ok(listed.includes(agent.agent), `${name}: the document does not list ${agent.agent}`);
    assert.deepEqual(
      agent.witnesses.map(({ witness, addresses }) => [witness, addresses]),
      config.witnesses.map(({ id, peers }) => [id, peers]),
    );
  }
});

test("services keep their order, and each is watched at the primary", () => {
  const [group] = accept(
    `${GOOD}    services: [{ unit: srv-my\\x2dshop.mount, stop: 5s }, { unit: pg@15-main }]\n`,
  ).groups;
  assert.deepEqual(group?.services, [
    { unit: "srv-my\\x2dshop.mount", stopMs: 5000 },
    { unit: "pg@15-main.service", stopMs: 10_000 },
  ]);
  assert.deepEqual(
    group.watches?.map(({ isOnlyAtPrimary }) => isOnlyAtPrimary),
    [true, true],
  );
});

test("what cannot follow the lease is refused", () => {
  for (const [services, says] of [
    ["{ unit: /srv/shop }", /systemd-escape/],
    ["{ unit: shop.target }", /not a service, timer or mount/],
    ["{ unit: pg@.service }", /not the name of a unit/],
    ['{ unit: "shop-*" }', /not the name of a unit/],
    ["[{ unit: shop }, { unit: shop.service }]", /already listed/],
  ] as const) {
    const result = parseAgentConfig(`${GOOD}    services: ${services}\n`, "agent.yaml");
    assert.match(result.kind === "refused" ? result.errors.map(formatProblem).join() : "", says);
  }
});

describe("a database", () => {
  const database = `    database: { postgresql: { data: /srv/pg, unit: pg, hosts: { a: 10.1.0.10:5432, b: 10.2.0.10:5432 } } }\n`;
  const alone = `${GOOD.slice(0, GOOD.indexOf("    addresses"))}${database}`;
  const members = `${alone}    addresses: { address: 192.0.2.10/24, interface: eth0 }\n`
    .replace("postgresql: {", "patroni: { config: /etc/patroni.yml,")
    .replace("a: 10.1.0.10:5432", "a: [10.1.0.10, 10.1.0.11]");

  test("with several members may have an address that Keepalived places", () => {
    assert.equal(
      accept(`${members}    keepalived: /run/pointsman-agent/shop.lease\n`).groups[0]?.database?.kind,
      "patroni",
    );
  });

  test("is enough for a group, and may have a fenced port that lets the other site in", () => {
    assert.equal(accept(alone).groups[0]?.database?.data, "/srv/pg");
    accept(`${alone}    ports: { tcp: 5432, allow: 10.2.0.0/16 }\n`);
    accept(`${alone}    ports: { tcp: 443, udp: 5432 }\n`);
  });

  for (const [text, expected] of [
    [alone.replace("{ a: 10", "{ c: 10"), "lacks this agent's site, a"],
    [`${alone}  other:\n${database.replace("/srv/pg", "/srv/pg/")}`, "already belongs to group shop"],
    [`${alone}    services: { unit: pg }\n`, "is also under `services`"],
    [`${alone}    watch: { unit: pg.service }\n`, "is also under `watch`"],
    [`${alone}    ports: { tcp: 5000-6000, allow: 10.1.0.0/16 }\n`, "is not allowed through the fence"],
    [`${alone}    addresses: { address: 10.1.0.10/24, interface: eth0 }\n`, "moves with group shop"],
    [members, "would all take the group's address"],
  ] as const)
    test(`is refused: ${expected}`, () => {
      const result = parseAgentConfig(text, "agent.yaml", "start");
      assert.ok(result.kind === "refused");
      assert.deepEqual(
        result.errors.map((one) => formatProblem(one).includes(expected) || one),
        [true],
      );
    });
});

test("a service may be written as its name alone", () => {
  const withServices = (list: string): AgentConfig => accept(`${GOOD}    services: ${list}\n`);
  assert.deepEqual(
    withServices("[nginx.service, worker]"),
    withServices("[{ unit: nginx }, { unit: worker }]"),
  );
  assert.deepEqual(withServices("nginx"), withServices("{ unit: nginx }"));
});

test("too many groups fail the check, and only warn at a start", () => {
  const withGroups = (count: number): string =>
    GOOD +
    Array.from({ length: count - 1 }, (_, at) => `  g${at}: { ports: { tcp: ${20_000 + at} } }\n`).join("");
  accept(withGroups(1024));
  const checked = parseAgentConfig(withGroups(1025), "agent.yaml");
  assert.match(
    checked.kind === "refused" ? checked.errors.map(formatProblem).join() : "",
    /1025 groups.*1024/,
  );
  const started = parseAgentConfig(withGroups(1025), "agent.yaml", "start");
  assert.equal(started.kind === "accepted" && started.config.warnings?.length, 1);
});

test("a misplaced key is sent to the nearest place that has it", () => {
  const text =
    "groups: { shop: { sites: {}, client: { http: { url: 'http://192.0.2.1/', contains: ok } } } }";
  assert.match(
    JSON.stringify(parseConfig(text, "pointsman.yaml")),
    /belongs: groups.NAME.client.http.expectBody.contains\. /,
  );
});
