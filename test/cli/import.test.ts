/** `pointsman import`: what becomes of a keepalived.conf as people have them, and of one that is damaged. */
import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { writeImported } from "../../src/cli/import/write.js";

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

function importText(t: TestContext, text: string) {
  const out = mkdtempSync(join(tmpdir(), "pointsman-import-"));
  t.after(() => rmSync(out, { recursive: true, force: true }));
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
    const { files, notes } = await run();
    const { groups } = parse(read("pointsman.yaml"));
    assert.deepEqual([Object.keys(groups), groups["vi-1"].with], [["vi-1", "vi-2"], ["vi-2"]]);
    assert.deepEqual(groups["vi-1"].sites.a, {
      agents: { any: ["a-1", "a-2"] },
      targets: {
        "server-1": {
          http: {
            url: "https://10.1.0.11:8080/health",
            headers: { Host: "shop.example" },
            expectStatus: ["401"],
            tls: { verify: false },
          },
        },
        "server-2": { tcp: "10.1.0.12:8081", required: false },
      },
    });
    assert.deepEqual(parse(read("agent-b-2.yaml")).groups["vi-1"].addresses, [
      { address: "10.50.0.10/24", interface: "eth1" },
      { address: "2001:db8::10/128", interface: "eth2" },
    ]);
    assert.match(notes.join("\n"), /Line 4 was not read \(include.*VI_2 has no check.*example addresses/s);
    assert.ok(files.every((file) => !readFileSync(file, "utf8").includes("s3cret")));
    await assert.rejects(run(), /exists, and nothing was written/);
  });

test("a file that cannot be imported says why, and nothing is written", async (t) => {
  const DAMAGED = [
    [CONF.replace("10.50.0.11 }", "10.50.0.11"), /keepalived\.conf:19: a \{ is not closed/],
    [`${CONF}}`, /:35: a \} has no matching \{/],
    ['notify "x', /:1: a quote is not closed/],
    ["a {".repeat(10_000), /nested too deeply/],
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
