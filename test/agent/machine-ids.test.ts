/** Which identifiers a machine reports, on trees that are laid out like the kernel's /sys. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { type NetworkInterfaceInfo, tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { machineIds } from "../../src/agent/machine-ids.js";

interface Link {
  readonly mac: string;
  readonly addresses?: readonly string[];
  readonly is?: "card" | "veth";
  readonly lower?: string;
}

const UUID = "4c4c4544-0042-3510-8052-b4c04f384d32";
const CARD: Link = { mac: "52:54:00:00:00:01", addresses: ["fe80::1", "10.1.0.10"], is: "card" };
const OF_CARD = ["ip 10.1.0.10", "mac 52:54:00:00:00:01"];

function idsOf(t: TestContext, links: Record<string, Link>, uuid = "", virtual: string[] = []): string[] {
  const sys = mkdtempSync(join(tmpdir(), "sys-"));
  t.after(() => rmSync(sys, { recursive: true }));
  mkdirSync(join(sys, "class/dmi/id"), { recursive: true });
  if (uuid !== "") writeFileSync(join(sys, "class/dmi/id/product_uuid"), `${uuid}\n`);
  const interfaces: Record<string, NetworkInterfaceInfo[]> = {};
  for (const [at, [name, { mac, addresses = [], is, lower }]] of Object.entries(links).entries()) {
    const folder = join(sys, "class/net", name);
    mkdirSync(is === "card" ? join(folder, "device") : folder, { recursive: true });
    for (const [file, value] of Object.entries({
      address: mac,
      ifindex: at,
      iflink: is === "veth" ? 99 : at,
    }))
      writeFileSync(join(folder, file), `${value}\n`);
    if (lower !== undefined) symlinkSync(`../${lower}`, join(folder, `lower_${lower}`));
    interfaces[name] = addresses.map((address) => ({
      ...{ address, mac, netmask: "", cidr: null, internal: name === "lo" },
      ...(address.includes(":") ? { family: "IPv6", scopeid: 0 } : { family: "IPv4" }),
    })) as NetworkInterfaceInfo[];
  }
  return machineIds(virtual, interfaces, sys);
}

test("a machine reports its hardware's UUID only as a digest, in whichever case the kernel prints it", (t) => {
  const [ip, mac, uuid] = idsOf(t, { eth0: CARD }, UUID);
  assert.match(uuid ?? "", /^hardware [0-9a-f]{16}$/);
  assert.deepEqual([ip, mac], OF_CARD);
  assert.equal(idsOf(t, { eth0: CARD }, UUID.toUpperCase())[2], uuid);
});

test("a UUID that the firmware's maker never set identifies nothing", (t) => {
  for (const uuid of ["00000000-0000-0000-0000-000000000000", "03000200-0400-0500-0006-000700080009"])
    assert.deepEqual(idsOf(t, { eth0: CARD }, uuid), OF_CARD);
});

test("what every clone has too is left out: loopback, private bridges, tunnels and further addresses", (t) => {
  const links: Record<string, Link> = {
    lo: { mac: "00:00:00:00:00:00", addresses: ["127.0.0.1", "192.0.2.53"] },
    eth0: { ...CARD, addresses: ["192.0.2.10", "10.1.0.10", "10.1.0.99"] },
    "eth0:1": { ...CARD, addresses: ["10.1.0.98"] },
    veth1: { mac: "ee:ee:ee:ee:ee:ee", addresses: ["fe80::2"], is: "veth" },
    docker0: { mac: "02:42:00:00:00:01", addresses: ["172.17.0.1"], lower: "veth1" },
    wg0: { mac: "00:00:00:00:00:00", addresses: ["10.99.0.1"] },
  };
  assert.deepEqual(idsOf(t, links, "", ["192.0.2.10"]), OF_CARD);
});

test("an address on a bridge over a bond counts as the card's", (t) => {
  const { mac } = CARD;
  const links: Record<string, Link> = {
    eno1: { mac, is: "card" },
    bond0: { mac, lower: "eno1" },
    vmbr0: { mac, addresses: ["10.1.0.10"], lower: "bond0" },
    virbr0: { mac: "52:54:00:aa:aa:aa", addresses: ["192.168.122.1"] },
  };
  assert.deepEqual(idsOf(t, links, UUID).slice(0, -1), OF_CARD);
});

test("a container does not report the hardware that it shares with its clone", (t) => {
  const docker0 = { mac: "02:42:00:00:00:01", addresses: ["172.17.0.1"] };
  assert.deepEqual(idsOf(t, { eth0: { ...CARD, is: "veth" }, docker0 }, UUID), OF_CARD);
});

test("a host with only IPv6, or only a tunnel, can still be recognised after a reboot", (t) => {
  assert.equal(idsOf(t, { eth0: { ...CARD, addresses: ["fe80::1", "2001:db8::1"] } })[0], "ip 2001:db8::1");
  assert.deepEqual(idsOf(t, { tun0: { mac: "00:00:00:00:00:00", addresses: ["10.8.0.2"] } }), [
    "ip 10.8.0.2",
  ]);
});
