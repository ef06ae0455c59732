/** Who is behind a socket, in listings that the tests on real hosts do not produce. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Evidence, ownersIn } from "../../../src/agent/listening/owners.js";

/** `tails`: by TCP port, how the socket's line of `ss` ends. */
function owners(tails: Record<number, string>, more: Partial<Evidence> = {}): string[] {
  const lines = Object.entries(tails).map(
    ([port, tail]) => `tcp LISTEN 0 9 *:${port} *:* ino:${port} sk:1 ${tail} <->`,
  );
  const sockets = Object.keys(tails).map((inode) => ({
    protocol: "tcp" as const,
    port: Number(inode),
    inode,
  }));
  const evidence = {
    listing: lines.join("\n"),
    socketUnits: "",
    ruleset: "",
    proxies: "",
    cgroups: new Map(),
    ...more,
  };
  return ownersIn(sockets, evidence).map(({ protocol, port, owner }) => `${port}/${protocol} ${owner}`);
}

test("a unit owns its sockets, unless it also runs other programs", () => {
  const users = 'users:(("app",pid=31,fd=3),("app",pid=9,fd=3))';
  const tails = {
    1: "cgroup:/user.slice/user-1000.slice/user@1000.service/app.slice/shop.service",
    2: "cgroup:/system.slice/docker-3f2a.scope",
    3: `${users} cgroup:/system.slice/supervisor.service`,
    4: `${users} cgroup:/user.slice/user-0.slice/session-4.scope`,
    5: "cgroup:/system.slice/docker.service",
    6: `${users} cgroup:/system.slice/runner.service`,
    7: 'users:(("old",pid=40,fd=3))',
  };
  const cgroups = new Map(
    Object.entries({ self: "/system.slice/runner.service", 40: "/system.slice/old.service" }),
  );
  assert.deepEqual(owners(tails, { cgroups }), [
    "1/tcp shop.service",
    "2/tcp docker-3f2a.scope",
    "3/tcp app (process 9)",
    "4/tcp app (process 9)",
    "5/tcp null",
    "6/tcp app (process 9)",
    "7/tcp old.service",
  ]);
});

test("a socket that systemd holds belongs to the service that it starts, and never to systemd", () => {
  const held = 'users:(("systemd",pid=1,fd=40)) cgroup:/init.scope';
  const socketUnits = `[::]:80     Datagram other.socket other.service
[::]:80     Stream   web.socket   web.service
0.0.0.0:81  Stream   admin.socket web.service
[::]:2222   Stream   ssh.socket   ssh@0.service`;
  assert.deepEqual(
    owners({ 80: held, 81: "cgroup:/system.slice/admin.socket", 82: held, 2222: held }, { socketUnits }),
    ["80/tcp web.service", "81/tcp web.service", "82/tcp null", "2222/tcp ssh.socket"],
  );
});

test("a published port belongs to its container, with or without a socket", () => {
  const docker = "cgroup:/system.slice/docker.service";
  const ruleset = `iifname != "docker0" udp dport 443 counter packets 0 bytes 0 dnat to 172.17.0.2:443
ip daddr 127.0.0.1 iifname != "docker0" tcp dport 9000 counter packets 0 bytes 0 dnat to 172.17.0.2:9000
iifname != "docker0" tcp dport 8080 counter packets 0 bytes 0 xt target "DNAT"`;
  const proxies = `docker-proxy -proto tcp -host-ip 0.0.0.0 -host-port 8080 -container-ip 172.17.0.2 -container-port 80
docker-proxy -proto tcp -host-ip 0.0.0.0 -host-port 3000 -container-ip 172.17.0.3 -container-port 80
docker-proxy -proto tcp -host-ip 127.0.0.1 -host-port 9000 -container-ip 172.17.0.2 -container-port 9000`;
  assert.deepEqual(owners({ 3000: docker, 8080: docker }, { ruleset, proxies }), [
    "443/udp container 172.17.0.2",
    "8080/tcp container 172.17.0.2",
    "3000/tcp container 172.17.0.3",
  ]);
});
