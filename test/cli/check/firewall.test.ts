/** Which ports count as blocked. The listings have the form of ufw 0.36 and firewalld 1.3. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readFirewalld } from "../../../src/cli/check/firewall/firewalld.js";
import { withSources } from "../../../src/cli/check/firewall/ports.js";
import type { Inbound } from "../../../src/cli/check/firewall/rules.js";
import { ufwOf } from "../../../src/cli/check/firewall/ufw.js";
import { firewallWarnings } from "../../../src/cli/check/firewall/warnings.js";
import type { GroupResources } from "../../../src/config/host-config.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";

const PORT: Inbound = { protocol: "tcp", port: 7404, device: "eth0", users: "the other agents" };
const PEERS = ["10.3.0.5"];

async function ufwCommand(rules: string, inbound = PORT, policy = "deny"): Promise<string | undefined> {
  const ufw = ufwOf(
    `Status: active\nDefault: ${policy} (incoming), allow (outgoing), disabled (routed)\n\n${rules}\n`,
  );
  return (await (ufw ?? assert.fail()).blockOf(inbound, PEERS))?.command;
}

const zone = (name: string, ...lines: string[]): string => `${name}\n  ${lines.join("\n  ")}\n\n`;

async function firewalldCommand(now: string, saved = now): Promise<string | undefined> {
  const answers: Record<string, string> = {
    "--get-default-zone": "public\n",
    "--list-all-zones": now,
    "--permanent --list-all-zones": saved,
    "--info-service=ssh": zone("ssh", "ports: 22/tcp"),
    "--info-service=ours": zone("ours", "ports: ", "includes: inner"),
    "--info-service=inner": zone("inner", "ports: 7404/tcp"),
  };
  const firewalld = await readFirewalld(async (...options) => answers[options.join(" ")] ?? null);
  return (await (firewalld ?? assert.fail()).blockOf(PORT, PEERS))?.command;
}

test("a firewall that is off blocks nothing", async () => {
  assert.equal(ufwOf("Status: inactive\n"), null);
  assert.equal(await readFirewalld(async () => null), null);
  assert.equal(await ufwCommand("", PORT, "allow"), undefined);
});

test("no warning is given for a port that a rule of ufw admits", async () => {
  for (const rules of [
    "7404                       LIMIT IN    Anywhere",
    "7400:7404/tcp              ALLOW IN    10.8.0.1                   # the other agent",
    "80,7404/tcp (Our App)      ALLOW IN    Anywhere                   (log)",
    "10.2.0.10 7404/tcp on eth0 ALLOW IN    Anywhere",
    "7404/tcp (v6)              ALLOW IN    fd00::/8",
    "Anywhere on eth0           ALLOW IN    Anywhere",
    "Anywhere                   ALLOW IN    10.3.0.0/24",
    "Anywhere                   ALLOW IN    10.3.0.5/tcp",
    "7404                       DENY IN     10.9.9.9\n7404 ALLOW IN Anywhere",
  ])
    assert.equal(await ufwCommand(rules), undefined, rules);
});

test("rules of ufw for something else hide no blocked port", async () => {
  for (const rules of [
    "22/tcp                     ALLOW IN    Anywhere                   # not 7404",
    "22/tcp (OpenSSH (v6))      ALLOW IN    Anywhere (v6)",
    "7404/udp                   ALLOW IN    Anywhere",
    "7404                       ALLOW OUT   Anywhere",
    "7404                       ALLOW FWD   Anywhere",
    "Anywhere on docker0        ALLOW IN    Anywhere",
    "Anywhere (v6) on docker0   ALLOW IN    Anywhere (v6)",
    "Anywhere                   ALLOW IN    192.0.2.7",
  ])
    assert.equal(await ufwCommand(rules), "ufw allow 7404/tcp", rules);
  assert.equal(await ufwCommand("", { ...PORT, lastPort: 7410 }), "ufw allow 7404:7410/tcp");
});

test("ufw's command gets past a rule that refuses the port", async () => {
  assert.equal(await ufwCommand("7404/tcp DENY IN Anywhere", PORT, "allow"), "ufw allow 7404/tcp");
  assert.equal(await ufwCommand("7000:8000/tcp REJECT IN Anywhere"), "ufw prepend allow 7404/tcp");
});

test("no warning is given for a port that a zone of firewalld admits", async () => {
  for (const zones of [
    zone("public", "ports: 22/tcp 7400-7404/tcp"),
    zone("public (default, active)", "services: ssh ours"),
    zone(
      "public",
      "rich rules: ",
      '\trule family="ipv4" source address="10.8.0.1" port port="7404" protocol="tcp" accept',
    ),
    zone("public", "rich rules: ", '\trule family="ipv4" source ipset="cluster" accept'),
    zone("public") + zone("trusted (active)", "target: ACCEPT", "sources: 10.3.0.0/16"),
    zone("public") + zone("work (active)", "interfaces: eth1 eth0", "ports: 7404/tcp"),
  ])
    assert.equal(await firewalldCommand(zones), undefined, zones);
});

test("firewalld's command names the zone of the interface, and saves the port", async () => {
  const add = (name: string): string => `firewall-cmd --zone=${name} --add-port=7404/tcp`;
  const both = (name: string): string => `${add(name)} && ${add(name)} --permanent`;
  const open = zone("public", "ports: 7404/tcp");
  const docker = zone("docker (active)", "target: ACCEPT", "interfaces: docker0");
  assert.equal(
    await firewalldCommand(docker + zone("public", "services: ssh", "ports: 7404/udp")),
    both("public"),
  );
  assert.equal(await firewalldCommand(open + zone("work (active)", "interfaces: eth0")), both("work"));
  assert.equal(await firewalldCommand(open, zone("public")), `${add("public")} --permanent`);
});

test("a database's port is opened only to its hosts and the witnesses", async () => {
  const host = "10.2.0.20";
  const database = { kind: "postgresql", hosts: { a: "10.1.0.20:5432", b: `${host}:5432` } };
  const [port, web] = await withSources({ database } as object as GroupResources, [
    { ...PORT, port: 5432 },
    { ...PORT, port: 443 },
  ]);
  assert.equal(await ufwCommand("", web), "ufw allow 443/tcp");
  const commands = ["10.1.0.20", host, ...PEERS].map(
    (one) => `ufw allow from ${one} to any port 5432 proto tcp`,
  );
  assert.equal(await ufwCommand("", port), commands.join(" && "));
  const firewalld = await readFirewalld(async (option) =>
    option === "--get-default-zone" ? "public" : zone("public"),
  );
  const { command = "" } = (await firewalld?.blockOf(port ?? assert.fail(), PEERS)) ?? {};
  assert.match(command, /source address=10.2.0.20 port port=5432/);
  assert.doesNotMatch(command, /--add-port/);
});

test("a firewall whose command gives no answer is reported as unknown, not as absent", async (t) => {
  const [folder, path] = [temporaryDirectory("ufw"), process.env["PATH"]];
  t.after(() => {
    process.env["PATH"] = path;
    removeDirectory(folder);
  });
  process.env["PATH"] = folder;
  const warnings = () => firewallWarnings(async () => [PORT], ["10.3.0.5:7400"]);
  assert.deepEqual(await warnings(), []);
  writeFileSync(join(folder, "ufw"), "#!/bin/sh\nkill -9 $$\n", { mode: 0o755 });
  assert.match((await warnings())[0]?.problem ?? "", /unknown, because `ufw status verbose` was ended/);
});
