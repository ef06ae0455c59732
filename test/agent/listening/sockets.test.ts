/** The listings of `ss` and `nft` that the system test cannot produce: other versions, and other privileges. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mayRedirect } from "../../../src/agent/host/nftables/redirections.js";
import { isMissed, readSockets } from "../../../src/agent/listening/sockets.js";

const TO = { protocol: "tcp", address: "10.0.0.100", port: 80 } as const;

test("a socket whose process is hidden from the agent is named after its unit", () => {
  const listing = [
    "Netid State  Recv-Q Send-Q Local Address:Port Peer Address:Port Process",
    "tcp LISTEN 0 244 10.0.0.2:5432 0.0.0.0:* uid:104 ino:7 sk:1 cgroup:/system.slice/system-postgresql.slice/postgresql@15-main.service <->",
    "tcp LISTEN 0 128 [fe80::1]%eth0:80 [::]:* ino:8 sk:2 cgroup:/system.slice/web.socket v6only:1 <->",
    "udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* ino:9 sk:3 cgroup:/ <->",
  ];
  assert.deepEqual(readSockets(listing.join("\n")), [
    { protocol: "tcp", port: 5432, address: "10.0.0.2", program: "postgresql@15-main.service" },
    { protocol: "tcp", port: 80, address: "fe80::1", program: "web.socket" },
    { protocol: "udp", port: 53, address: "127.0.0.53" },
  ]);
});

test("a wildcard of an old `ss`, or one that is tied to an interface, is not held against the server", () => {
  for (const local of [":::80", "*:80", "*%eth0:80", "0.0.0.0%eth0:80"]) {
    const sockets = readSockets(`tcp LISTEN 0 128 ${local} *:*`);
    assert.deepEqual([sockets.length, isMissed(TO, sockets)], [1, false], local);
  }
});

test("the NAT of containers may redirect clients, and a firewall's mention of NAT does not", () => {
  const rules = {
    'iifname != "docker0" tcp dport 80 counter packets 0 bytes 0 xt target "DNAT"': true,
    "meta l4proto tcp dnat ip addr . port to numgen random mod 2 map @endpoints": true,
    "ip daddr 10.0.0.0/24 tcp dport 80 tproxy to :3128": true,
    "ip daddr 127.0.0.1 tcp dport 80 counter packets 0 bytes 0 dnat to 172.17.0.2:80": false,
    "ct status dnat accept": false,
    "icmp type redirect drop": false,
    "ip daddr 10.0.0.100 jump gate-redirect": false,
  };
  for (const [rule, isRedirecting] of Object.entries(rules))
    assert.equal(mayRedirect(`table ip nat {\n\t\t${rule}\n}\n`, TO), isRedirecting, rule);
});
