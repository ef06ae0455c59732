/** `pointsman import`: what becomes of a keepalived.conf as people have them, and of one that is damaged. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import { parse } from "yaml";
import { writeImported } from "../../src/cli/import/write.js";
import { scratchDirectory } from "../support/directories.js";
import { scaled } from "../support/scale.js";

const CONF = `! Configuration File for keepalived
$LAN=eth1
global_defs { router_id lb1 }
include /etc/keepalived/conf.d/*.conf
vrrp_script chk { script "killall -0 nginx # {" }
vrrp_sync_group VG { group {
    VI_1
    VI_2   # both or none
} }
vrrp_instance VI_1
{
    interface $LAN
    authentication { auth_pass s3cret }
    virtual_ipaddress {
        10.50.0.10/24 label eth1:1
        2001:db8::10 dev eth2
    }
}
vrrp_instance VI_2 {
    interface eth1
    virtual_ipaddress { 10.50.0.11 }
}
virtual_server 10.50.0.10 80 {
    real_server 10.1.0.11 8080 {
        SSL_GET {
            url { path /health
                  status_code 401 }
            virtualhost shop.example
        }
    }
    real_server 10.1.0.12 8080 {
        TCP_CHECK { connect_port 8081 }
    }
}
`;

function importText(t: TestContext, text: string | Buffer) {
  const out = scratchDirectory(t, "import");
  writeFileSync(join(out, "keepalived.conf"), text);
  const run = () => writeImported(join(out, "keepalived.conf"), { cluster: "main", sites: ["a", "b"] }, out);
  return { out, run, read: (name: string): string => readFileSync(join(out, name), "utf8") };
}

for (const [saved, text] of [
  ["on Linux", CONF],
  ["on Windows", `\ufeff${CONF.replaceAll("\n", "\r\n")}`],
] as const)
  test(`instances, sync groups and checks are imported from a file saved ${saved}`, async (t) => {
    const { run, read } = importText(t, text);
    const { files, notes, commands } = await run();
    const { groups } = parse(read("pointsman.yaml"));
    assert.deepEqual([groups["vi-1"].mode, groups["vi-2"].mode], ["observe", "observe"]);
    // Each of the four agents is told that the cluster is new, before it starts.
    assert.match(
      commands.join("\n"),
      /^(ssh (\S+) .*founding.yaml.*\nssh \2 .*--now pointsman-agent.*\n){4}/,
    );
    assert.equal(read("first-start/agent-b-2"), read("pointsman.yaml"));
    assert.deepEqual([Object.keys(groups), groups["vi-1"].with], [["vi-1", "vi-2"], ["vi-2"]]);
    assert.deepEqual(groups["vi-1"].sites.a, {
      agents: { any: ["a-1", "a-2"] },
      targets: {
        "pool-1": {
          any: [
            {
              http: {
                url: "https://10.1.0.11:8080/health",
                headers: { Host: "shop.example" },
                expectStatus: ["401"],
                tls: { verify: false },
              },
            },
            { tcp: "10.1.0.12:8081" },
          ],
          interval: "5s",
          timeout: "5s",
          fall: 2,
        },
      },
    });
    assert.deepEqual(parse(read("agent-b-2.yaml")).groups["vi-1"].addresses, [
      { address: "10.50.0.10/24", interface: "eth1" },
      { address: "2001:db8::10/128", interface: "eth2" },
    ]);
    assert.match(notes.join("\n"), /Line 4 \(include.*VI_2 has no check.*example addresses/s);
    assert.ok(files.every((file) => !readFileSync(file, "utf8").includes("s3cret")));
    await assert.rejects(run(), /exists, and nothing was written/);
  });

test("a file that cannot be imported says why, and nothing is written", async (t) => {
  const DAMAGED = [
    [CONF.replace("10.50.0.11 }", "10.50.0.11"), /keepalived\.conf:19: a \{ is not closed/],
    [`${CONF}}`, /:35: a \} has no matching \{/],
    ['notify "x', /:1: a quote is not closed/],
    ["a {".repeat(10_000), /nested too deeply/],
    [CONF.replace("10.50.0.11", "{{ vip }}"), /:21: has a template variable/],
    [CONF.replace("interface eth1", "interface eth1\n{% if x %}"), /:21: has a template variable/],
    [instance("VI", "$(hostname -i)"), /Line 4 .*has a template variable/],
    ["$A=$A $A\n$A", /:2: .*variables/],
    ["cluster: main", /has no vrrp_instance/],
    [
      CONF.replace("10.50.0.11", "10.50.0.10"),
      /does not yield a valid configuration: .*already belongs to group vi-1/,
    ],
  ] as const;
  for (const [text, says] of DAMAGED) {
    const { run, out } = importText(t, text);
    await assert.rejects(run(), says);
    assert.ok(!existsSync(join(out, "pointsman.yaml")));
  }
});

function block(head: string, ...lines: string[]): string {
  return [`${head} {`, ...lines, "}"].join("\n");
}
function instance(name: string, address: string, ...lines: string[]): string {
  return block(`vrrp_instance ${name}`, "interface eth0", block("virtual_ipaddress", address), ...lines);
}
/** The first of `lines` is line 8. */
const pool = (...lines: string[]): string =>
  `${instance("VI", "10.50.0.10")}\n${block("virtual_server 10.50.0.10 80", ...lines)}`;
const server = (n: number, ...lines: string[]): string => block(`real_server 10.1.0.${n} 80`, ...lines);
const get = (...lines: string[]): string => block("HTTP_GET", block("url", ...lines));
const TCP = block("TCP_CHECK");
const tcp = (n: number): object => ({ tcp: `10.1.0.${n}:80` });
const http = (path: string, more: object = {}): object => ({
  http: { url: `http://10.1.0.1:80${path}`, ...more },
});
const upTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);
const ONE = pool(server(1, TCP));

const MEANINGS: Record<string, readonly [conf: string | Buffer, target: object, note?: RegExp]> = {
  "status codes add up": [
    pool(server(1, get("path /", "status_code 200", "status_code 301 400-404"))),
    http("/", { expectStatus: ["200", "301", "400-404"] }),
  ],
  "timeouts and retries carry over": [
    pool("retry 3", server(1, block("TCP_CHECK", "connect_timeout 2.5", "delay_before_retry 3"))),
    { ...tcp(1), timeout: "2500ms", fall: 4, interval: "3s" },
  ],
  "a pool gets its most patient timing": [
    pool("delay_loop 6", server(1, "connect_timeout 1", TCP), server(2, "connect_timeout 4", TCP)),
    { any: [tcp(1), tcp(2)], timeout: "4s", interval: "6s" },
    /Line 10 \(connect_timeout\)/,
  ],
  "a server of weight 0 does not count": [
    pool(server(1, "weight 0", TCP), server(2, TCP)),
    tcp(2),
    /Lines 8-12 .*weight is 0/,
  ],
  "a quorum counts weights": [
    pool("quorum 1500", server(1, "weight 1000", TCP), server(2, "weight 9000", TCP)),
    {
      atLeast: 2,
      of: [
        { ...tcp(1), weight: 1 },
        { ...tcp(2), weight: 2 },
      ],
    },
  ],
  "an unreachable quorum is lowered, as Keepalived does": [
    pool("quorum 3", server(1, TCP), server(2, TCP)),
    { atLeast: 2, of: upTo(2).map((n) => ({ ...tcp(n), weight: 1 })) },
    /Line 8 \(quorum\): lowered/,
  ],
  "a pool may be too large": [
    pool("quorum 2", ...upTo(17).map((n) => server(n, TCP))),
    { any: upTo(16).map(tcp) },
    /Lines 73-76 .*at most 16/,
  ],
  "a single server has to pass all its checks": [
    pool(server(1, TCP, get("path /a", "regex ok"))),
    { all: [http("/a", { expectBody: { contains: "ok" } }), tcp(1)] },
  ],
  "a negated pattern is not reversed": [
    pool(server(1, get("path /", "regex bad", "regex_no_match"))),
    http("/"),
    /Line 12 \(regex\)/,
  ],
  "a path may lack its slash": [pool(server(1, get("path health"))), http("/health"), /Line 11 .*slash/],
  "a secret in a URL is not copied": [
    pool(server(1, get("path /?token=s3cret"))),
    tcp(1),
    /Lines 9-13 .*secret/,
  ],
  "a loopback address is named": [
    ONE.replace("10.1.0.1", "127.0.0.1"),
    { tcp: "127.0.0.1:80" },
    /Line 8 .*local address/,
  ],
  "an instance may repeat an address": [
    ONE.replace("10.50.0.10", "10.50.0.10\n10.50.0.10/24"),
    tcp(1),
    /Line 5 .*already/,
  ],
  "a UDP service keeps its checks": [
    pool("protocol UDP", server(1, block("DNS_CHECK", "name example.com"))),
    { dns: { server: "10.1.0.1:80", name: "example.com", type: "SOA" }, fall: 4 },
    /Line 10 .*empty answer/,
  ],
  "a group of virtual servers is followed": [
    `${ONE.replace("10.50.0.10 80", "group G")}\n${block("virtual_server_group G", "10.50.0.10 80")}`,
    tcp(1),
  ],
  "a comment may be in Latin-1": [Buffer.from(`# Zürich\n${ONE}`, "latin1"), tcp(1)],
  "a long name is cut": [ONE.replace("VI", `${"x".repeat(39)}_y`), tcp(1)],
  "variables nest, and span lines": [
    `$VIP=$\{NET}.10\n$NET=10.50.0 # front\n$RS= \\\n${server(1, TCP).replaceAll("\n", " \\\n")}\n${pool("$RS").replaceAll("10.50.0.10", "$VIP")}`,
    tcp(1),
  ],
  "tracked scripts are named": [
    ONE.replace("eth0", `eth0\n${block("track_script", "chk_nginx")}`),
    tcp(1),
    /Lines 3-5 \(track_script chk_nginx\).*`http`/,
  ],
};
for (const [name, [conf, target, note]] of Object.entries(MEANINGS))
  test(`import: ${name}`, async (t) => {
    const { run, read } = importText(t, conf);
    const notes = (await run()).notes.join("\n");
    const { groups } = parse(read("pointsman.yaml"));
    assert.deepEqual(Object.values(groups[Object.keys(groups).join()].sites.a.targets), [
      { interval: "5s", timeout: "5s", fall: 2, ...target },
    ]);
    if (note === undefined) assert.doesNotMatch(notes, /not imported/);
    else assert.match(notes, note);
    assert.doesNotMatch(notes, /s3cret/);
  });

test("whatever is added to a file changes the result, or is named with its line", async (t) => {
  const settings = fc.subarray(["connect_timeout 9", "retry 5", "delay_loop 8", "virtualhost a.example"]);
  const checks = fc.subarray([
    TCP,
    get("path /a"),
    get("path /b", "status_code 204"),
    block("PING_CHECK"),
    block("MISC_CHECK"),
  ]);
  const confs = fc
    .tuple(settings, fc.array(fc.tuple(settings, checks), { maxLength: 3 }))
    .map(([outer, servers]) =>
      pool(...outer, ...servers.map((lines, at) => server(at + 1, ...lines.flat()))),
    );
  // None repeats a default or a value above, which would rightly change nothing.
  const additions = fc.constantFrom(
    ..."connect_timeout 7,connect_timeout soon,retry 2,retry 500,nb_get_retry 4,delay_loop 2,delay_before_retry 7,weight 0,weight x,quorum 2,hysteresis 1,status_code 301,path /c,digest 9b3a,regex ok,regex ^o.$,connect_port 81,connect_ip 10.9.0.1,virtualhost b.example,enable_sni,interface eth7,10.50.0.77,include x,@main retry 7,unheard_of 1"
      .split(",")
      .map((line) => `\n${line}`),
    `\n${server(9, TCP)}`,
    `\n${get("path /d")}`,
    " stray",
  );
  const outcome = async (text: string): Promise<{ notes: string; files: string }> => {
    const { run, read } = importText(t, text);
    return { notes: (await run()).notes.join(), files: read("pointsman.yaml") + read("agent-a-1.yaml") };
  };
  await fc.assert(
    fc.asyncProperty(confs, additions, fc.nat(), async (conf, added, place) => {
      const lines = conf.split("\n");
      const at = place % lines.length;
      lines[at] += added;
      const line = at + (added.startsWith("\n") ? 2 : 1);
      const { notes, files } = await outcome(lines.join("\n"));
      const ranges = [...notes.matchAll(/lines? (\d+)(?:-(\d+))? \(/gi)];
      if (ranges.some(([, from, to = from]) => Number(from) <= line && line <= Number(to))) return;
      assert.notEqual(files, (await outcome(conf)).files, `line ${line} was dropped`);
    }),
    { numRuns: scaled(400) },
  );
});

test("a group's second port is named, since a server without a port is checked only at the first", async (t) => {
  for (const port of ["", "8080"]) {
    const conf = [
      instance("VI", "10.50.0.10"),
      block("virtual_server_group G", "10.50.0.10 80", "10.50.0.10 443"),
      block("virtual_server group G", block(`real_server 10.1.0.1 ${port}`, TCP)),
    ];
    const { notes } = await importText(t, conf.join("\n")).run();
    assert.equal(/Line 9 .*only at port 80/.test(notes.join("\n")), port === "");
  }
});
