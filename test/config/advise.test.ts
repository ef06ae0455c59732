/**
 * Warnings: one unwise change to a sound document brings that warning, at its line, and drowns no other.
 */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { adviseConfig } from "../../src/config/advise.js";
import { adviseCommandsHere, commandsOfGroup } from "../../src/config/commands.js";
import { witnessId } from "../../src/core/base/ids.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import { failoverBound } from "../../src/core/witness/status/failover-bound.js";
import { ADVICE_CODES, type AdviceCode } from "../../src/schema/advice-codes.js";
import { formatPath } from "../../src/schema/problem.js";
import { accept, changed, GOOD } from "./fixture.js";

const QUIET: readonly AdviceCode[] = ["no_tls"];
const route = "    route:";
const web = 'http: "http://10.1.0.10/health"';

/** What is changed, the warning that must come of it, and where. */
const cases: { name: string; code: AdviceCode; path: string; line: number; text: string }[] = [
  {
    name: "an address to listen on as the peer address",
    code: "peer_not_reachable",
    path: "witnesses.w-a.peer[0]",
    line: 4,
    text: changed(["10.1.0.5:7400", "0.0.0.0:7400"]),
  },
  {
    name: "a site without IPv6 beside one with it",
    code: "type_at_some_sites",
    path: 'groups.shop.sites.b.records["api.gtm.example.com"]',
    line: 31,
    text: changed([', AAAA: "2001:db8::11"', ""]),
  },
  {
    name: "a name below a wildcard",
    code: "below_wildcard",
    path: 'groups.shop.sites.a.records["www.example.com"]',
    line: 23,
    text: GOOD.replace(/( +)www\.example\.com(.*\n)/g, '$&$1"*.example.com"$2'),
  },
  {
    name: "a timeout longer than the interval",
    code: "probe_timeout_over_interval",
    path: "groups.shop.sites.a.targets.db.timeout",
    line: 21,
    text: changed(["interval: 5s", "interval: 1s, timeout: 3s"]),
  },
  {
    name: "an exec probe five times a second",
    code: "exec_probe_fast",
    path: "groups.shop.sites.a.targets.db.interval",
    line: 21,
    text: changed(["interval: 5s", "interval: 200ms, timeout: 200ms"]),
  },
  {
    name: "a monitoring plugin whose WARNING is not expected",
    code: "plugin_warning",
    path: "groups.shop.sites.a.targets.db.exec",
    line: 21,
    text: changed(["[/bin/check, 10.1.0.10]", "[/usr/lib/nagios/plugins/check_pgsql, -H, 10.1.0.10]"]),
  },
  {
    name: "two targets with one probe",
    code: "duplicate_probe",
    path: "groups.shop.sites.b.targets.web",
    line: 27,
    text: changed(["http://10.2.0.10/health", "http://10.1.0.10/health"]),
  },
  {
    name: "a false alarm rate of one in a hundred",
    code: "false_alarm_extreme",
    path: "groups.shop.sites.a.targets.db.falseAlarm",
    line: 21,
    text: changed(["interval: 5s", "interval: 5s, falseAlarm: 1%"]),
  },
  {
    name: "a probe that accepts any certificate",
    code: "tls_unverified",
    path: "groups.shop.sites.a.targets.web.http.tls",
    line: 20,
    text: changed([web, 'http: { url: "https://10.1.0.10/", tls: { verify: false } }']),
  },
  {
    name: "a pattern that takes seconds on a long page",
    code: "slow_pattern",
    path: "groups.shop.sites.a.targets.web.http.expectBody.matches",
    line: 20,
    text: changed([web, `http: { url: "http://10.1.0.10/", expectBody: { matches: '<p.*<p.*ready' } }`]),
  },
  {
    name: "a check of only some name servers, and of no resolver",
    code: "no_resolvers",
    path: "groups.shop.verify",
    line: 32,
    text: changed([route, `    verify: { servers: [10.0.0.53] }\n${route}`]),
  },
  {
    name: "one address of a witness",
    code: "single_peer_address",
    path: "witnesses.w-b.peer",
    line: 5,
    text: changed(["[10.2.0.5:7400, 10.9.1.5:7400]", "10.2.0.5:7400"]),
  },
  {
    name: "a majority of witnesses at one site",
    code: "site_holds_majority",
    path: "witnesses",
    line: 3,
    text: changed(["w-c: { peer", "w-c: { site: a, peer"]),
  },
  {
    name: "a time to live of an hour",
    code: "ttl_over_failover",
    path: "groups.shop.route[0].rfc2136.ttl",
    line: 37,
    text: changed(
      ["server: 10.0.0.53", "server: 10.0.0.53\n          ttl: 1h"],
      [route, `    holdDown: 2h\n${route}`],
    ),
  },
  {
    name: "a hold-down shorter than the time to live",
    code: "hold_down_below_ttl",
    path: "groups.shop.holdDown",
    line: 32,
    text: changed([route, `    holdDown: 3s\n${route}`]),
  },
  {
    name: "a budget that the hold-down never lets be spent",
    code: "budget_never_spent",
    path: "groups.shop.budget",
    line: 33,
    text: changed([route, `    holdDown: 1m\n    budget: { switches: 3, within: 3m }\n${route}`]),
  },
  {
    name: "a check of one server at a site that elects its own leader",
    code: "check_before_election",
    path: "groups.shop.sites.a.targets",
    line: 20,
    text: changed(
      [route, `    fence: agent\n    data: { loss: 1MB }\n${route}`],
      ["      a:\n", "      a:\n        agents: { any: [a-1, a-2] }\n"],
    ),
  },
  {
    name: "a verify shorter than the time to live",
    code: "verify_below_ttl",
    path: "groups.shop.verify.timeout",
    line: 32,
    text: changed([route, `    verify: { resolvers: 10.0.0.1, timeout: 5s }\n${route}`]),
  },
  {
    name: "an update without a key",
    code: "unsigned_update",
    path: "groups.shop.route[0].rfc2136",
    line: 33,
    text: changed(["          key: { name: pointsman., secretFile: /etc/pointsman/tsig.key }\n", ""]),
  },
  {
    name: "a balancer in front of sites that nothing fences",
    code: "cannot_compare",
    path: "groups.shop.route[2].haproxy",
    line: 38,
    text: `${GOOD}      - haproxy: { socket: 10.0.0.7:9999, backend: shop, servers: { a: a1, b: b1 } }\n`,
  },
  {
    name: "a provider that compares nothing",
    code: "cannot_compare",
    path: "groups.shop.route[0].powerdns",
    line: 33,
    text: changed([
      /rfc2136:[\s\S]*?tsig.key \}/.exec(GOOD)?.[0] ?? "",
      'powerdns: { zone: example.com, url: "https://h:1", secretEnv: K }',
    ]),
  },
  {
    name: "a provider that does not notice an edit by hand during a move",
    code: "edit_overwritten",
    path: "groups.shop.route[2].cloudflare",
    line: 38,
    text: `${GOOD}      - cloudflare: { zone: example.com, zoneId: abc, secretEnv: K }\n`,
  },
  {
    name: "a time to live that most plans of Cloudflare refuse",
    code: "enterprise_ttl",
    path: "groups.shop.route[2].cloudflare.ttl",
    line: 38,
    text: `${GOOD}      - cloudflare: { zone: example.com, zoneId: abc, secretEnv: K, ttl: 30s }\n`,
  },
  {
    name: "a key that is sent in clear text",
    code: "key_clear_text",
    path: "groups.shop.route[2].webhook.url",
    line: 38,
    text: `${GOOD}      - webhook: { url: "http://h/", secretEnv: K }\n`,
  },
  {
    name: "a balancer that one witness reaches",
    code: "local_socket",
    path: "groups.shop.route[2].haproxy.socket",
    line: 38,
    text: `${GOOD}      - haproxy: { socket: /run/haproxy.sock, backend: shop, servers: { a: a1, b: b1 } }\n`,
  },
  {
    name: "a name server without an address",
    code: "name_server_without_address",
    path: 'dns.zones["gtm.example.com"].nameServers',
    line: 12,
    text: changed(["nameServers: ns1", "nameServers: ns2"]),
  },
  {
    name: "an address at a name that BIND refuses",
    code: "underscore_in_name",
    path: 'groups.shop.sites.a.records["my_host.example.com"]',
    line: 23,
    text: GOOD.replaceAll("www.example.com", "my_host.example.com"),
  },
  {
    name: "an announcement in clear text",
    code: "webhook_clear_text",
    path: "groups.shop.announce[0].webhook",
    line: 32,
    text: changed([route, `    announce: [{ webhook: "http://chat.example.com/" }]\n${route}`]),
  },
  {
    name: "a password on a command line",
    code: "command_with_secret",
    path: "groups.shop.promote.exec",
    line: 32,
    text: changed([route, `    promote: { exec: [/bin/promote, --password=hunter2hunter2] }\n${route}`]),
  },
  {
    name: "a view timeout that bears one lost view",
    code: "view_timeout_tight",
    path: "timings.viewTimeout",
    line: 8,
    text: changed(["profile: wan", "profile: wan, viewTimeout: 3s"]),
  },
  {
    name: "a lease that an election may outlast",
    code: "lease_below_election",
    path: "timings.lease",
    line: 8,
    text: changed(["profile: wan", "profile: wan, lease: 2s"], [route, `    fence: agent\n${route}`]),
  },
  {
    name: "a stated drift that stock chrony exceeds",
    code: "drift_below_chrony",
    path: "timings.maxClockDrift",
    line: 8,
    text: changed(["profile: wan", "profile: wan, maxClockDrift: 5%"], [route, `    fence: agent\n${route}`]),
  },
  {
    name: "four witnesses",
    code: "even_witnesses",
    path: "witnesses",
    line: 3,
    text: changed(["sites: [a", "  w-d: { peer: [h:1, h:2], admin: h:3 }\nsites: [a"]),
  },
  {
    name: "two witnesses",
    code: "few_witnesses",
    path: "witnesses",
    line: 3,
    text: GOOD.replace(/ {2}w-c.*\n/, ""),
  },
];

describe("config check warns of", () => {
  for (const { name, code, path, line, text } of cases) {
    test(name, () => {
      const { warnings } = accept(text);
      const found = warnings.filter((warning) => !QUIET.includes(warning.code));
      const shown = JSON.stringify(warnings, null, 2);
      const verify = found.filter((warning) => warning.code === code);
      assert.equal(verify.length, 1, shown);
      assert.equal(formatPath(verify[0]?.path ?? []), path);
      assert.equal(verify[0]?.line, line);
      assert.ok((verify[0]?.remedy ?? "").length > 0);
      assert.ok(!shown.includes("hunter2"), "a warning repeats the secret");
      const others = found.filter((warning) => warning.code !== code);
      // One change may be unwise in two ways; none may drown the other.
      assert.ok(others.length <= 1, shown);
    });
  }

  test("nothing for one carrier, a chosen `fence: none`, or few witnesses that only observe", () => {
    const plain = `${GOOD.replace(/, 10\.9\.\d\.5:7400/g, "")}tls: {}\n`;
    assert.deepEqual(accept(plain).warnings, []);
    const alone = plain.replace(/ {2}w-[bc].*\n/g, "").replace(route, `    mode: observe\n${route}`);
    assert.deepEqual(accept(alone.replace("- embedded: gtm.example.com", "")).warnings, []);
  });

  test("the lack of TLS, and of nothing else in a sound document", () => {
    assert.deepEqual(
      accept(`${GOOD}tls: off\n`)
        .warnings.map((warning) => warning.code)
        .sort(),
      [...QUIET].sort(),
    );
  });

  test("an election timeout below ten measured round trips, and not above", () => {
    const { config } = accept(GOOD);
    const rtt = (rttMs: number) => [{ from: witnessId("w-a"), to: witnessId("w-c"), rttMs }];
    const codes = (rttMs: number) => adviseConfig(config, rtt(rttMs)).map((advice) => advice.code);
    assert.ok(!codes(99).includes("election_below_rtt"));
    assert.ok(codes(101).includes("election_below_rtt"));
    const advice = adviseConfig(config, rtt(180)).find(({ code }) => code === "election_below_rtt");
    assert.match(advice?.remedy ?? "", /1800ms/);
  });

  test("no pattern that is quick on long pages, with or without a loop before its words", () => {
    for (const pattern of ["OK", ".*OK.*", "\\s+ready", '"status" *: *"(up|ok)"', "^\\w+ is well"]) {
      const http = `http: { url: "http://10.1.0.10/", expectBody: { matches: '${pattern}' } }`;
      const codes = accept(changed([web, http])).warnings.map(({ code }) => code);
      assert.ok(!codes.includes("slow_pattern"), pattern);
    }
  });

  test("a group of one site, and one in which nothing moves", () => {
    const text = `${GOOD}  lone: { fence: none, sites: { a: { targets: { x: { tcp: h:1 } } } } }\n`;
    const codes = accept(text)
      .warnings.filter(({ path }) => path[1] === "lone")
      .map(({ code }) => code);
    assert.ok(codes.includes("single_site_group") && codes.includes("nothing_moves"), codes.join());
  });

  test("a program that cannot be started here is reported once, and those that can are not", async () => {
    const hook = (exec: string) => `{ exec: [${exec}] }`;
    const text = `${GOOD}    drain: ${hook("sh")}\n    promote: ${hook("/absent")}\n    fence: ${hook("/absent, x")}\n`;
    const { config } = accept(text.replace("/bin/check", "sh"));
    const advice = await adviseCommandsHere(config.groups.flatMap(commandsOfGroup));
    assert.deepEqual(
      advice.map(({ code, path, message }) => [code, path.join("."), message]),
      [["command_cannot_start", "groups.shop.fence.exec", "/absent does not exist"]],
    );
  });

  test("every code of the list is used by a test", () => {
    const used = new Set<string>([
      ...cases.map(({ code }) => code),
      ...QUIET,
      "election_below_rtt",
      "single_site_group",
      "nothing_moves",
      "command_cannot_start",
      // test/cli/check/name-servers.system.ts
      "secondaries_late",
      "several_writers",
      // test/cli/check/many-groups.slow.ts
      "too_many_probes",
      "much_memory",
      // test/kinds/notifiers/paging.system.ts
      "service_retired",
      // test/cli/setup.test.ts
      "tls_prefer",
      "expired_refused",
      "certificate_expires",
      "certificate_hosts",
    ]);
    assert.deepEqual(
      Object.keys(ADVICE_CODES).filter((code) => !used.has(code)),
      [],
    );
  });
});

describe("the published bound", () => {
  const group = (text: string): { bound: ReturnType<typeof failoverBound>; group: GroupConfig } => {
    const { config } = accept(text);
    const [first] = config.groups;
    assert.ok(first !== undefined);
    return { bound: failoverBound(config, first), group: first };
  };

  test("is the sum of its parts, the slowest required target first", () => {
    const { bound } = group(GOOD);
    // The db target: eight silences of 5 s + 5 s, or three refusals + 0.5 s; one view and two heartbeats; the
    // route's timeout.
    assert.deepEqual(bound, {
      detectMs: 45_000,
      detectKilledMs: 15_500,
      agreeMs: 1400,
      electMs: 4000,
      fenceMs: 0,
      promoteMs: 0,
      openMs: 0,
      routeMs: 5000,
      cacheMs: 10_000,
      totalMs: 51_400,
      totalWithElectionMs: 55_400,
    });
  });

  test("names the delay of BIND's secondaries where two groups share a zone", () => {
    const { config } = accept(GOOD);
    const first = group(GOOD).group;
    const groups = [first, { ...first, id: "other" }];
    assert.equal(failoverBound({ ...config, groups }, first).secondariesMs, 5000);
  });

  test("leaves out targets that are not required, and counts hooks", () => {
    const { bound } = group(
      changed(
        ["interval: 5s", "interval: 5s, required: false"],
        [
          route,
          `    fence: { exec: [/bin/f], timeout: 7s }\n    promote: { exec: [/bin/p], timeout: 3s }\n${route}`,
        ],
      ),
    );
    assert.deepEqual(
      [bound.detectMs, bound.detectKilledMs, bound.fenceMs, bound.promoteMs],
      [13_000, 3500, 7000, 3000],
    );
  });

  test("counts the lease by the slowest clock, the agents' own hooks, and the opening", () => {
    const fence = `    fence: { agent: { promote: 30s } }\n    promote: { exec: [/bin/p], timeout: 3s }\n${route}`;
    const { bound } = group(changed([route, fence]));
    assert.deepEqual([bound.fenceMs, bound.promoteMs, bound.openMs], [3301, 33_000, 1400]);
    const parts = bound.detectMs + bound.agreeMs + 3301 + 33_000 + 1400 + bound.routeMs;
    assert.equal(bound.totalMs, parts);
  });
});
