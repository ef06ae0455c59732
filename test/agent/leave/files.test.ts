/** What a departure reads from the host's files, and what it writes to them. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { EpochFile, epochPath, newGroups } from "../../../src/agent/epoch-file.js";
import { assignmentsIn } from "../../../src/agent/host/addresses/network-files.js";
import { withoutEntries } from "../../../src/agent/leave/file-entry.js";
import { addressSetting, fileWithAddress } from "../../../src/agent/leave/network-files.js";
import { forgetLeft, forgetPastEpochs, leftGroups, recordLeft } from "../../../src/agent/leave/record.js";
import { epoch } from "../../../src/core/base/ids.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";

const VIP = { address: "10.50.0.10", prefix: 24, interface: "eth1" };

function folderWith(t: TestContext, files: Readonly<Record<string, string>> = {}): string {
  const root = temporaryDirectory("leave");
  t.after(() => removeDirectory(root));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

/** Each file mentions the address without assigning it, until `added` is appended. */
const MANAGERS = {
  ifupdown: {
    path: "/etc/network/interfaces.d/lan",
    text: "iface eth1 inet static\n  address 10.50.0.100/24\n  gateway 10.50.0.10\n#  address 10.50.0.10\n",
    advice: /interfaces.d\/lan:\n {4}iface eth1 inet static\n {8}address 10.50.0.10\/24$/,
    added: "  up ip addr add 10.50.0.10/24 dev eth1\n",
  },
  netplan: {
    path: "/etc/netplan/50-cloud-init.yaml",
    text: "network:\n  version: 2\n  vlans:\n    lan:\n      set-name: eth1\n      routes: [{ to: 10.50.0.10/32 }]\n      addresses:\n      - 10.50.0.2/24\n",
    advice: /vlans:\n +lan:\n +addresses: \["10.50.0.10\/24"\]$/,
    added: '      - "10.50.0.10/24"\n',
  },
  "systemd-networkd": {
    path: "/etc/systemd/network/10-lan.network",
    text: "[Match]\nName=eth*\n[Network]\nGateway=10.50.0.10\n",
    advice: /10-lan.network.d\/addresses.conf:\n +\[Network\]\n +Address=10.50.0.10\/24$/,
    added: "Address=10.50.0.10/24\n",
  },
  NetworkManager: {
    path: "/etc/NetworkManager/system-connections/lan.nmconnection",
    text: "[connection]\nuuid=0a-1b\ninterface-name=eth1\n[ipv4]\naddress1=10.50.0.2/24,10.50.0.10\n",
    advice: /nmcli connection modify 0a-1b \+ipv4.addresses 10.50.0.10\/24$/,
    added: "address2=10.50.0.10/24\n",
  },
};

for (const [name, { path, text, advice, added }] of Object.entries(MANAGERS))
  test(`${name} gets the lines for an address that it lacks, and only then`, async (t) => {
    const root = folderWith(t, { [path]: text });
    assert.equal(await fileWithAddress(VIP, root), null);
    assert.match(await addressSetting(VIP, root), advice);
    assert.match(
      await addressSetting({ ...VIP, interface: "bond0" }, root),
      /ip address replace .* dev bond0$/,
    );
    const configured = folderWith(t, { [path]: text + added });
    assert.equal(await fileWithAddress(VIP, configured), path);
    const found = (await assignmentsIn(undefined, configured)).get(VIP.address);
    assert.equal(found?.line, text.split("\n").length);
    assert.ok(added.includes(found?.text ?? "nothing"), found?.text);
  });

test("an IPv6 address is found in any spelling", async (t) => {
  const root = folderWith(t, {
    "/etc/network/interfaces": "iface eth1 inet6 static\n address 2001:DB8:0::0010/64\n",
  });
  assert.equal(await fileWithAddress({ ...VIP, address: "2001:db8::10" }, root), "/etc/network/interfaces");
});

test("drop-ins and SUSE's files count, but not what netplan generated from a line that is gone", async (t) => {
  const fileIn = (path: string, text: string): Promise<string | null> =>
    fileWithAddress(VIP, folderWith(t, { [path]: text }));
  const [dropIn, suse] = [
    "/etc/systemd/network/lan.network.d/more.conf",
    "/etc/sysconfig/network/ifcfg-eth1",
  ];
  assert.equal(await fileIn(dropIn, "Address=10.50.0.10/24\n"), dropIn);
  assert.equal(await fileIn(suse, "IPADDR_db='10.50.0.10/24'\n"), suse);
  assert.equal(await fileIn("/run/systemd/network/10-netplan-eth1.network", "Address=10.50.0.10/24\n"), null);
});

test("a backup that the network's programs skip does not count, and a key may have spaces", async (t) => {
  const ifcfg = "/etc/sysconfig/network-scripts/ifcfg-eth1";
  const backups = ["~", ".bak", ".orig", ".rpmsave"].map((end) => [ifcfg + end, "IPADDR1=10.50.0.10\n"]);
  const keyfile = "/etc/NetworkManager/system-connections/lan.nmconnection";
  const files = { ...Object.fromEntries(backups), [`${keyfile}~`]: "address2=10.50.0.10/24\n" };
  assert.equal(await fileWithAddress(VIP, folderWith(t, files)), null);
  for (const [path, text] of [
    [keyfile, "[ipv4]\r\naddress2 = 10.50.0.10/24\r\n"],
    [`${ifcfg}.100`, '  IPADDR="10.50.0.10"'],
    ["/etc/network/interfaces", "iface eth1 inet dhcp\n\tpost-up ifconfig eth1:0 10.50.0.10 up\n"],
  ] as const)
    assert.equal(await fileWithAddress(VIP, folderWith(t, { ...files, [path]: text })), path);
});

test("removing a group keeps every other line of the agent's file", () => {
  const shop =
    "  shop: # ours\n    ports: {\n      tcp: [80]\n    }\n\n# old\n    services:\n    - a.service\n";
  const [head, tail] = [
    "# top\nsite:   a\ngroups:\n",
    "\n  # the API\n  api: { ports: { tcp: [81] } }\ntls: {}\n",
  ];
  assert.equal(withoutEntries(head + shop + tail, ["shop", "absent"]), head + tail);
  const windows = (text: string): string => text.replaceAll("\n", "\r\n");
  assert.equal(withoutEntries(windows(head + shop + tail), ["shop"]), windows(head + tail));
  assert.equal(withoutEntries(head + shop + tail, ["shop", "api"]), "# top\nsite:   a\ntls: {}\n");
  const json = withoutEntries('{"groups": {"shop": {}, "api": {}}, "balancers": {"shop": {}}}', ["shop"]);
  assert.deepEqual(JSON.parse(json), { groups: { api: {} } });
});

test("a group whose anchor another one uses is not removed", () => {
  assert.throws(() => withoutEntries("groups:\n  shop: &web { ports: {} }\n  api: *web\n", ["shop"]));
});

test("a group that has left does not make later ones start behind a shut gate", async (t) => {
  const owner = { cluster: "acme", agent: "a", dataDir: folderWith(t) };
  const served = { seen: epoch(5), own: epoch(5) };
  await (await EpochFile.open(owner.dataDir, owner)).file.write({ shop: served, api: served });
  for (const group of ["shop", "api"])
    await recordLeft(owner, group, { role: "primary", isDone: group === "shop" });
  assert.equal(leftGroups({ ...owner, cluster: "other" }).size, 0);
  forgetLeft(owner, "shop");
  await forgetPastEpochs(owner);
  assert.deepEqual(await newGroups(owner.dataDir, owner, ["shop", "api", "mail"]), ["shop", "mail"]);
  await recordLeft(owner, "api", { role: "primary", isDone: true });
  await forgetPastEpochs(owner);
  assert.ok(!existsSync(epochPath(owner.dataDir)));
});
