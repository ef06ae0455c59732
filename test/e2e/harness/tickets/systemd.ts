/**
 * Real systemd as process 1 of a host, with the supplied agent unit and a test's own units.
 *
 * It must not touch the real machine. So it has its own namespaces, control group and /dev, its root is an overlay in
 * memory, /sys and /proc/sys are read-only, and of the distribution's units it has only a few targets. The exception is
 * `ip_nonlocal_bind`, which belongs to its own network, and is set from its files at each boot.
 * It shares the network, and by default /etc/pointsman, with its `Host`.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { skipWithoutNetns } from "../../../support/netns.js";
import { OWN_CGROUP } from "../../../support/own-cgroup.js";
import { until } from "../../../support/until.js";
import type { Host } from "./host.js";

const SYSTEMD = "/lib/systemd/systemd";
export const PATH = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** Where the host sees the checkout. */
export const INSTALLED = "/opt/pointsman";

/** The disk is mounted in the `Host`, so it outlasts a reboot. `read` waits for the control group. */
const POWER_ON = `set -e
mkdir -p "$HOST/disk"
mountpoint -q "$HOST/disk" || mount -t tmpfs disk "$HOST/disk"
read -r _
exec setpriv --pdeathsig KILL unshare --pid --mount --cgroup --uts --ipc --kill-child sh -c "$BOOT"`;

/** Runs at each boot, in the folder that becomes the root. The distribution's units are in ../units. */
const WITH_CHECKOUT = `if [ ! -e ../installed ]; then
  mkdir -p ../units/service.d etc/pointsman .${INSTALLED}
  cp "$CHECKOUT/examples/systemd/pointsman-agent.service" ../units
  printf '[Service]\\nStandardOutput=append:/var/log/units\\n' > ../units/service.d/log.conf
  printf '#!/bin/sh\\nexec node ${INSTALLED}/dist/src/cli/main.js "$@"\\n' > usr/local/bin/pointsman
  chmod +x usr/local/bin/pointsman
  touch usr/local/bin/node
fi
mount --bind -o ro "$CHECKOUT" .${INSTALLED}
mount --bind -o ro "$NODE" usr/local/bin/node
mount --bind /etc/pointsman etc/pointsman`;

const BOOT = `set -e
cd "$HOST/disk"
mkdir -p upper work root
mount -t overlay overlay -o lowerdir="$LOWER",upperdir=upper,workdir=work root
cd root
if [ ! -e ../installed ]; then
  rm -rf etc/systemd usr/local/lib/systemd usr/local/bin/node usr/local/bin/pointsman etc/fstab etc/machine-id
  mkdir -p ../units ../generators etc/systemd/system
  for name in sysinit basic multi-user local-fs shutdown umount; do cp /lib/systemd/system/$name.target ../units; done
  cp /lib/systemd/system-generators/systemd-fstab-generator ../generators
  printf '[Unit]\\nDefaultDependencies=no\\nRequires=shutdown.target umount.target\\nAfter=shutdown.target umount.target\\n' > ../units/off.target
  touch etc/fstab etc/machine-id var/log/units
fi
sh -ec "$PREPARE"
touch ../installed
mount --bind ../units lib/systemd/system
mount --bind ../generators lib/systemd/system-generators
mount --bind "$LOG" var/log/units
mount -t proc proc proc
for file in proc/sys/net/ipv?/ip_nonlocal_bind; do echo 0 > $file; mount --bind $file $file; done
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for name in dev run; do mount -t tmpfs -o mode=755 tmpfs $name; done
mount -t tmpfs tmpfs tmp
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . mnt
umount -l /mnt
mount --make-rshared /
/lib/systemd/systemd-sysctl --prefix=/net/ipv4/ip_nonlocal_bind --prefix=/net/ipv6/ip_nonlocal_bind
exec setpriv --bounding-set -sys_boot,-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_write \\
  env -i container=test ${SYSTEMD} --unit=multi-user.target`;

const POWER_OFF = `echo 1 > "$0/cgroup.kill"
while grep -q 'populated 1' "$0/cgroup.events"; do sleep 0.02; done
find "$0" -depth -type d -delete`;

export function skipWithoutSystemd(): string | false {
  const isThere = existsSync(SYSTEMD) && OWN_CGROUP !== undefined;
  return isThere || process.env["CI"] === "true" ? skipWithoutNetns() : "needs systemd and cgroup v2";
}

export class Systemd {
  /** What all units printed. */
  readonly log: string;
  readonly #host: Host;
  readonly #prepare: string;
  readonly #lower: string;
  readonly #cgroup = `${OWN_CGROUP}/pointsman-test-${randomUUID()}`;
  /** Of process 1, as this process sees it; null while the host is off. */
  #pid: number | null = null;

  /** `prepare` replaces the installation of the checkout. `layers` lie over the real machine's files. */
  constructor(host: Host, prepare = WITH_CHECKOUT, layers: readonly string[] = []) {
    this.#lower = [...layers, "/"].join(":");
    this.#prepare = prepare;
    this.#host = host;
    this.log = join(host.directory, "units.log");
  }

  async boot(): Promise<void> {
    const host = this.#host;
    const { log } = this;
    mkdirSync(this.#cgroup);
    process.once("exit", this.powerOff);
    const output = openSync(log, "a");
    const child = host.spawn(["sh", "-c", POWER_ON], {
      stdio: ["pipe", output, output],
      env: {
        HOST: host.directory,
        CHECKOUT: host.root,
        NODE: process.execPath,
        LOG: log,
        LOWER: this.#lower,
        BOOT,
        PREPARE: this.#prepare,
      },
    });
    closeSync(output);
    await once(child, "spawn");
    writeFileSync(`${this.#cgroup}/cgroup.procs`, String(child.pid));
    child.stdin?.end("\n");
    const find = (): number | undefined =>
      child.exitCode === null ? this.#processes("init.scope").find((pid) => pid !== child.pid) : 0;
    this.#pid = (await until("systemd starts", find)) || assert.fail(readFileSync(log, "utf8"));
    await until("the host has booted", () => this.run("systemctl is-active multi-user.target"));
  }

  /** Stops all units in order, as `poweroff` does. */
  async shutDown(): Promise<void> {
    await this.run("systemctl start --job-mode=replace-irreversibly off.target");
    this.powerOff();
  }

  /** Ends every process at once. The files outside /run and /tmp are kept. */
  readonly powerOff = (): void => {
    process.off("exit", this.powerOff);
    this.#pid = null;
    if (existsSync(this.#cgroup)) execFileSync("sh", ["-ec", POWER_OFF, this.#cgroup]);
  };

  /** The options of `nsenter` that lead into the host, until its next boot. */
  get entering(): readonly string[] {
    return ["--target", String(this.#init), "--mount", "--pid", "--net", "--uts", "--ipc"];
  }

  /** Runs a command line as root. Resolves with its output, or rejects with that if it fails. */
  run(line: string): Promise<string> {
    const words = this.entering;
    return new Promise((resolve, reject) =>
      execFile(
        "nsenter",
        [...words, "sh", "-ec", `exec 2>&1; ${line}`],
        { env: { PATH } },
        (error, output) =>
          error === null ? resolve(output.trim()) : reject(new Error(output.trim() || error.message)),
      ),
    );
  }

  /** Where this process finds a path of the host. */
  outside(path: string): string {
    return `/proc/${this.#init}/root${path}`;
  }

  read(path: string): string {
    return readFileSync(this.outside(path), "utf8");
  }

  write(path: string, content: string | Buffer, mode = 0o644): void {
    const file = this.outside(path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, { mode });
  }

  /** Writes files below /etc/systemd/system, and has systemd load them. */
  async addUnits(files: Readonly<Record<string, string>>): Promise<void> {
    for (const [name, text] of Object.entries(files)) this.write(`/etc/systemd/system/${name}`, `${text}\n`);
    await this.run("systemctl daemon-reload");
  }

  /** Asks the kernel, not systemd. */
  hasProcesses(service: string): boolean {
    return this.#processes(`system.slice/${service}`).length > 0;
  }

  /** Asks the kernel, not systemd. */
  isMounted(path: string): boolean {
    return this.#pid !== null && readFileSync(`/proc/${this.#pid}/mounts`, "utf8").includes(` ${path} `);
  }

  get #init(): number {
    return this.#pid ?? assert.fail("the host is off");
  }

  #processes(cgroup: string): readonly number[] {
    try {
      return readFileSync(`${this.#cgroup}/${cgroup}/cgroup.procs`, "utf8").match(/\d+/g)?.map(Number) ?? [];
    } catch {
      // systemd removes the control group of a stopped unit.
      return [];
    }
  }
}
