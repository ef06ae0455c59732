/** Which servers of a standby would not listen at the moving address, with real sockets. Host 1 is the primary. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import type { CheckedPort } from "../../../src/config/endpoints.js";
import type { GroupResources } from "../../../src/config/host-config.js";
import type { HostFault } from "../../../src/core/model/status/readiness.js";
import type { DatabaseConfig } from "../../../src/kinds/databases/drivers.js";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";
import { groupResources } from "../host/fixture.js";
import type { Case } from "./worker.js";

const WORKER = fileURLToPath(new URL("./worker.js", import.meta.url));
const [MOVING, MOVING_6, OWN] = ["10.77.0.100", "fd77::100", "10.77.0.2"];
const AT_OWN = [{ host: OWN, port: 80 }];
const HOOK = { command: ["/bin/true"], timeoutMs: 1000 };

interface Change extends Partial<GroupResources>, Pick<Case, "between"> {
  /** Default: a `client` check of port 80 at the moving address. */
  readonly checks?: readonly CheckedPort[];
  readonly hasPromote?: true;
}

const moving = (...addresses: string[]): Pick<GroupResources, "addresses"> => ({
  addresses: addresses.map((address) => ({ address, prefix: 24, interface: "eth0" })),
});
const tcp = (port: number, address?: string): CheckedPort => ({
  port,
  usesUdp: false,
  ...(address !== undefined && { address }),
});

test("a standby's server that would not listen at the moving address is found", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const segment = Segment.create(2);
  t.after(() => segment.destroy());
  const sh = (host: number, line: string): string => segment.run(host, "sh", ["-ec", line]);
  sh(1, `ip addr add ${MOVING}/32 dev eth0; ip addr add ${MOVING_6}/128 dev eth0 nodad`);
  const serve =
    "for (const port of [22, 80]) require('net').createServer((one) => one.destroy()).listen(port)";
  segment.spawn(1, process.execPath, ["-e", serve], { stdio: "ignore" });
  await until("the primary listens", () => sh(1, "ss -lnt").includes(":80 "));
  const said = (servers: Case["servers"], change: Change = {}, path = process.env["PATH"]): string => {
    const { checks = [tcp(80, MOVING)], hasPromote = false, between, ...resources } = change;
    const group = groupResources({ ...moving(MOVING), ...resources });
    const checked = { group: group.group, ports: checks, hasPromote };
    const words = [
      `PATH=${path}`,
      process.execPath,
      WORKER,
      JSON.stringify({ group, checked, servers, between }),
    ];
    const faults: HostFault[] = JSON.parse(segment.run(2, "env", words));
    for (const { blocks, message } of faults) assert.ok(!blocks && message.length < 360, message);
    return faults.map(({ code, message }) => `${code}: ${message}`).join("\n");
  };

  await t.test("the fault names the program, the port, its addresses and the remedies", () => {
    assert.equal(
      said([{ host: "127.0.0.1", port: 80 }, ...AT_OWN]),
      "not_listening: server listens on `port 80` only at 10.77.0.2, 127.0.0.1, so clients would be refused at 10.77.0.100: bind it to all addresses, or add that address and set net.ipv4.ip_nonlocal_bind=1; then restart it. Or list the port under `intended` in this agent's file",
    );
  });

  await t.test("a wildcard serves only the families that it is bound for", () => {
    const both = { ...moving(MOVING, MOVING_6), checks: [tcp(80, MOVING), tcp(80, "fd77:0::0100")] };
    const [ipv4, ipv6] = [
      { host: "0.0.0.0", port: 80 },
      { host: "::", port: 80, ipv6Only: true },
    ];
    assert.equal(said([{ host: "::", port: 80 }], both), "");
    assert.equal(said([ipv4, ipv6], both), "");
    assert.match(
      said([ipv6], both),
      /^not_listening: .* at ::, .* at 10.77.0.100: let it listen on IPv4 too/,
    );
    assert.match(said([ipv4], both), /^not_listening: .* at fd77::100: let it listen on IPv6 too/);
  });

  await t.test("a proxy that has bound the absent address serves, although the server is on loopback", () => {
    sh(2, "echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind");
    for (const host of [MOVING, `::ffff:${MOVING}`])
      assert.equal(
        said([
          { host: "127.0.0.1", port: 80 },
          { host, port: 80 },
        ]),
        "",
      );
    sh(2, "echo 0 > /proc/sys/net/ipv4/ip_nonlocal_bind");
  });

  await t.test("a server that does not run, and a port that is not the group's, are no finding", () => {
    assert.equal(
      said([
        { host: OWN, port: 81 },
        { host: OWN, port: 80, isUdp: true },
      ]),
      "",
    );
  });

  await t.test("a port that is checked only at the host's own address is compared with the primary", () => {
    const checks = [tcp(22, OWN), tcp(80), tcp(8008, OWN)];
    const servers = checks.map(({ port }) => ({ host: OWN, port }));
    assert.match(said(servers, { checks }), /^not_listening: server listens on `port 80` [^(\n]*$/);
    const ports = { ports: [{ protocol: "tcp", from: 80, to: 80 }], allow: [], refuse: "drop" } as const;
    assert.match(said(AT_OWN, { checks: [], ports }), /^not_listening: /);
    assert.match(
      said(AT_OWN, { ...moving("10.99.0.1"), checks }),
      /^listen_caution: .*, if they use that port there$/,
    );
  });

  await t.test("the fault outlives the primary that it was compared with", () => {
    const between = `ip route add unreachable ${MOVING}`;
    assert.match(said(AT_OWN, { checks: [tcp(80, OWN)], between }), /^not_listening: /);
    sh(2, `ip route del unreachable ${MOVING}`);
  });

  await t.test("several ports are one fault, and `intended` accepts one of them", () => {
    const checks = [tcp(80, MOVING), tcp(443, MOVING)];
    const servers = checks.map(({ port }) => ({ host: OWN, port }));
    assert.match(said(servers, { checks }), /^not_listening: .*`port 80`.*\(likewise on `port 443`\).*$/);
    assert.match(
      said(servers, { checks, intended: ["port 80"] }),
      /^listen_caution: .*`port 80`.*, as intended\nnot_listening: .*`port 443`.*$/,
    );
  });

  const watches = [{ kind: "unit", name: "app", isOnlyAtPrimary: true, confirmMs: 0 }] as const;

  await t.test("whatever may change the listeners at a promotion leaves only a caution", () => {
    const hooks = { drain: null, promote: HOOK, demote: null };
    assert.match(said(AT_OWN, { hooks }), /^listen_caution: .*unless the promote hook/);
    assert.match(said(AT_OWN, { hasPromote: true }), /^listen_caution: .*unless the promote hook/);
    assert.match(said(AT_OWN, { watches }), /^listen_caution: .*unless a service that starts/);
    assert.match(said(AT_OWN, { keepalived: "/run/lease" }), /^listen_caution: .*Keepalived/);
    assert.match(
      said([{ host: OWN, port: 53, isUdp: true }], { checks: [{ ...tcp(53, MOVING), usesUdp: true }] }),
      /^listen_caution: .*binds new addresses by itself$/,
    );
  });

  await t.test("a database needs no check, and its fault names its setting", () => {
    const settings = { postgresql: "listen_addresses", mariadb: "bind-address", valkey: "bind" };
    for (const [kind, setting] of Object.entries(settings)) {
      const database = { kind, hosts: { a: "10.77.0.1:1", b: `${OWN}:5432` } } as unknown as DatabaseConfig;
      assert.match(
        said([{ host: OWN, port: 5432 }], { checks: [], database, watches }),
        new RegExp(`^not_listening: .*\`port 5432\`.*: add that address to \`${setting}\``),
      );
    }
  });

  await t.test("only NAT that may apply to the address and port leaves a caution", () => {
    const withRules = (rules: string): string => {
      const chain = `chain pre { type nat hook prerouting priority -100; ${rules}; }`;
      segment.run(2, "nft", ["-f", "-"], `table ip nat { ${chain}; }`);
      const faults = said(AT_OWN);
      sh(2, "nft delete table ip nat");
      return faults;
    };
    const unrelated = `ip daddr ${OWN} tcp dport 80 dnat to 172.17.0.2:80; tcp dport 81 redirect to :80`;
    assert.match(withRules(`${unrelated}; ct status dnat accept`), /^not_listening: /);
    for (const rule of [`ip daddr ${MOVING} dnat to ${OWN}`, "tcp dport { 80, 443 } redirect"])
      assert.match(withRules(rule), /^listen_caution: .*unless NAT/);
  });

  await t.test("a host without `ss` is not taken to be fine", () => {
    assert.match(said(AT_OWN, {}, scratchDirectory(t, "empty")), /^listen_caution: cannot tell .*iproute2$/);
  });

  await t.test(
    "nginx is found, until it listens on all addresses",
    { skip: skipWithout("nginx") },
    async () => {
      const folder = scratchDirectory(t, "nginx");
      const withListen = async (listen: string): Promise<string> => {
        const http = `http { access_log off; server { listen ${listen}; } }`;
        writeFileSync(
          join(folder, "conf"),
          `daemon off; master_process off; pid ${folder}/pid; events {} ${http}`,
        );
        const words = ["-e", "stderr", "-c", join(folder, "conf")];
        const nginx = segment.spawn(2, "nginx", words, { stdio: "ignore" });
        await until("nginx listens", () => sh(2, "ss -lnt").includes(":80 "));
        const faults = said([]);
        nginx.kill();
        await until("nginx has ended", () => !sh(2, "ss -lnt").includes(":80 "));
        return faults;
      };
      assert.match(await withListen(`${OWN}:80`), /^not_listening: nginx .*give `listen` only the port/);
      assert.equal(await withListen("80"), "");
    },
  );
});
