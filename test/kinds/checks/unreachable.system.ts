/** A host that is gone is silence, whichever `ping` asks and however the network says so. Needs root. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import { targetOf } from "../../config/fixture.js";
import { unpackDebian } from "../../support/debian.js";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { ANSWER_MS } from "./kinds.fixture.js";

const skip = skipWithoutNetns() || skipWithout("ping", "iptables", "ip6tables", "unshare");

const SILENT = "127.0.0.2";

/** Runs checks in a network of their own, after the shell line `setup`, and expects each to end as given. */
function expectAfter(setup: string, expected: Readonly<Record<string, ProbeResult["kind"]>>): void {
  const runs = Object.keys(expected).map((check) => [
    targetOf(check).probe,
    // Some pings wait out their time even after an error.
    check.startsWith("icmp") && expected[check] === "ambiguous" ? 500 : ANSWER_MS + 500,
  ]);
  const input = `const { createProber } = await import("${new URL("../../../src/kinds/checks/prober.js", import.meta.url)}");
    const run = async (words, tries = 10) => {
      const result = await createProber().run(...words);
      return result.text.includes("was paused") && tries > 0 ? run(words, tries - 1) : result;
    };
    console.log(JSON.stringify(await Promise.all(${JSON.stringify(runs)}.map((words) => run(words)))));`;
  const line = `ip link set lo up && ${setup} && exec "$0" --input-type=module`;
  const output = execFileSync("unshare", ["--net", "sh", "-c", line, process.execPath], {
    input,
    encoding: "utf8",
  });
  const kinds = (JSON.parse(output) as ProbeResult[]).map(({ kind }) => kind);
  assert.deepEqual(kinds, Object.values(expected), output);
}

test("other pings", { skip }, async (t) => {
  const root = unpackDebian(t, ["busybox", "inetutils-ping"]);
  if (root === null) return;
  const unpacked = `PATH=${root}/bin:${root}/usr/bin`;
  const scripts = {
    BusyBox: `${unpacked} exec busybox ping "$@"`,
    inetutils: `${unpacked} exec ping "$@"`,
    "iputils before 2019, which drops the fraction of -W and waits for ever at 0": `
      [ "$1" != -V ] || exec echo "ping utility, iputils-s20180629"
      exec /bin/ping $(echo " $*" | sed -E 's/(-W [0-9]+)[.][0-9]+/\\1/')`,
    "one that always prints a warning": `
      echo "ping: socket: Address family not supported by protocol" >&2
      exec /bin/ping "$@"`,
  };
  for (const [name, script] of Object.entries(scripts))
    await t.test(name, () => {
      const folder = scratchDirectory(t);
      writeFileSync(join(folder, "ping"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      const drop = `iptables -A INPUT -d ${SILENT} -j DROP && ip route add blackhole 192.0.2.2`;
      const reject =
        "iptables -A INPUT -d 127.0.0.3 -p icmp --icmp-type echo-request -j REJECT --reject-with host-unreach";
      expectAfter(`${drop} && ${reject} && PATH=${folder}:$PATH`, {
        "icmp: 127.0.0.1": "ok",
        "icmp: 127.0.0.3": "ambiguous",
        "icmp: 192.0.2.2": "ambiguous",
        [`icmp: ${SILENT}`]: "ambiguous",
        "icmp: 192.0.2.1": "ambiguous",
      });
    });
});

for (const [name, host, setup, kind] of [
  ["a blackhole route is silence", "192.0.2.1", "ip route add blackhole 192.0.2.0/24", "ambiguous"],
  [
    "a rejection on the way is silence, in IPv6 too",
    "::1",
    "for p in tcp udp 'icmpv6 --icmpv6-type echo-request'; do ip6tables -A INPUT -p $p -j REJECT --reject-with adm-prohibited; done",
    "ambiguous",
  ],
  [
    "this machine's own ban says nothing of the target",
    "2001:db8::1",
    "ip route add prohibit 2001:db8::/32",
    "failed",
  ],
] as const)
  test(name, { skip }, () => {
    const at = host.includes(":") ? `[${host}]:80` : `${host}:80`;
    expectAfter(setup, {
      [`tcp: "${at}"`]: kind,
      [`http: "http://${at}/"`]: kind,
      [`grpc: "${at}"`]: kind,
      [`dns: { server: "${at}", name: www.test }`]: kind,
      [`icmp: "${host}"`]: kind,
    });
  });
