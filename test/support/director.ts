/**
 * A host with IPVS for a machine whose kernel may lack it: Debian's kernel under qemu, with this machine's `ipvsadm`.
 * A script of that name passes each command to it. Its real servers are inside too, and answer with their site's name.
 * A UDP service with the same servers, all of weight 7, is somebody else's.
 */
import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { unpackDebian } from "./debian.js";

/** The guest's address in qemu's own network. */
export const VIRTUAL_SERVICE = "10.0.2.15:80";
/** In the order in which they need each other. */
const MODULES = [
  ...[
    "virtio_ring",
    "virtio",
    "virtio_pci_legacy_dev",
    "virtio_pci_modern_dev",
    "virtio_pci",
    "failover",
    "net_failover",
    "virtio_net",
  ],
  ...["libcrc32c", "nf_defrag_ipv4", "nf_defrag_ipv6", "nf_conntrack", "ip_vs", "ip_vs_wrr"],
  ...["ip_vs_sh", "ip_vs_mh", "ip_vs_dh"],
];

export interface DirectorOptions {
  /** Where qemu listens: clients at `port`, commands at the next one. */
  readonly host: string;
  readonly port: number;
  /** `host:port` of each real server, and what it answers. */
  readonly servers: Readonly<Record<string, string>>;
}

/** The arguments of qemu, and the folder with the script. Null: the packages cannot be had, and the test is skipped. */
export function prepareDirector(
  t: TestContext,
  { host, port, servers }: DirectorOptions,
): { readonly qemu: readonly string[]; readonly bin: string } | null {
  const needs = execFileSync("apt-cache", ["depends", "linux-image-cloud-amd64"], { encoding: "utf8" });
  const debian = unpackDebian(t, [
    "busybox-static",
    /Depends: (\S+)/.exec(needs)?.[1] ?? "linux-image-cloud-amd64",
  ]);
  if (debian === null) return null;
  const root = join(debian, "guest");
  const copy = (from: string, to: string): void => {
    mkdirSync(dirname(join(root, to)), { recursive: true });
    copyFileSync(from, join(root, to));
  };
  const files = readdirSync(debian, { recursive: true, encoding: "utf8" });
  const fileOf = (pattern: RegExp): string =>
    join(debian, files.find((file) => pattern.test(file)) ?? String(pattern));
  copy(fileOf(/bin\/busybox$/), "bin/busybox");
  for (const name of MODULES) copy(fileOf(new RegExp(`/${name}\\.ko$`)), `${name}.ko`);
  const ipvsadm = execFileSync("sh", ["-c", "command -v ipvsadm"], { encoding: "utf8" }).trim();
  copy(ipvsadm, "bin/ipvsadm");
  for (const [library] of execFileSync("ldd", [ipvsadm], { encoding: "utf8" }).matchAll(/\/\S+/g))
    copy(library, library);
  const realServers = Object.entries(servers).map(
    ([address, name], at) => `ip addr replace ${address.split(":")[0]}/32 dev lo
mkdir -p /www/${at} && echo '{"service":"${name}"}' > /www/${at}/index.html && httpd -p ${address} -h /www/${at}
ipvsadm -a -t ${VIRTUAL_SERVICE} -r ${address} -m -w 0
ipvsadm -a -u ${VIRTUAL_SERVICE} -r ${address} -m -w 7`,
  );
  const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir /proc && mount -t proc proc /proc && mount -t devtmpfs dev /dev
for name in ${MODULES.join(" ")}; do insmod /$name.ko; done
ip link set lo up && ip addr add 10.0.2.15/24 dev eth0 && ip link set eth0 up && ip route add default via 10.0.2.2
ipvsadm -A -t ${VIRTUAL_SERVICE} -s wrr
ipvsadm -A -u ${VIRTUAL_SERVICE} -s wrr
${realServers.join("\n")}
exec nc -ll -p 81 -e /bin/sh
`;
  writeFileSync(join(root, "init"), init, { mode: 0o755 });
  const initrd = join(debian, "initrd");
  execFileSync("sh", ["-c", 'find . | "$0" cpio -o -H newc > "$1"', fileOf(/bin\/busybox$/), initrd], {
    cwd: root,
    stdio: "pipe",
  });
  const bin = join(debian, "script");
  mkdirSync(bin);
  const script = `#!/bin/bash
exec 3<>/dev/tcp/${host}/${port + 1} || exit 1
printf 'ipvsadm %s 2>&1 <<END\\n%s\\nEND\\necho "exit $?"; exit\\n' "$*" "$(cat)" >&3
while IFS= read -r line <&3; do [[ $line == "exit "* ]] && $line; printf '%s\\n' "$line"; done
exit 1
`;
  writeFileSync(join(bin, "ipvsadm"), script, { mode: 0o755 });
  const forwards = `hostfwd=tcp:${host}:${port}-:80,hostfwd=tcp:${host}:${port + 1}-:81`;
  return {
    bin,
    qemu: [
      ...["-accel", "tcg", "-m", "256", "-nodefaults", "-display", "none", "-no-reboot", "-serial", "stdio"],
      ...["-netdev", `user,id=net,restrict=on,${forwards}`, "-device", "virtio-net-pci,netdev=net,romfile="],
      ...[
        "-kernel",
        fileOf(/boot\/vmlinuz-/),
        "-initrd",
        initrd,
        "-append",
        "console=ttyS0 panic=-1 mitigations=off quiet",
      ],
    ],
  };
}
