/** A small ext4 disk that only one host has mounted. It holds the database and the agent's own state. */
import { statfsSync } from "node:fs";
import type { Host } from "../tickets/host.js";

const AGENT = "/var/lib/pointsman-agent";

export class Disk {
  readonly #host: Host;
  readonly #home: string;

  constructor(host: Host, home: string) {
    this.#host = host;
    this.#home = home;
  }

  async create(): Promise<void> {
    await this.#run('truncate -s 2G "$1"; mkfs.ext4 -q -m 0 "$1"');
    await this.#mount();
    this.#host.mounts.push(this.#home, AGENT);
  }

  /** Leaves that share of it free. */
  fill(share = 0): Promise<void> {
    const { bavail, blocks, bsize } = statfsSync(this.#host.outside(this.#home));
    const bytes = Math.max(1, Math.floor(bavail - share * blocks)) * bsize;
    const rest = share === 0 ? 'for n in 1 2; do sync -f "$0"; cat /dev/zero >>"$0/filler" || :; done' : "";
    return this.#run(`fallocate -l ${bytes} "$0/filler-${share}" || :; ${rest}`);
  }

  /** The second round takes what the server has freed meanwhile. */
  useUpInodes(): Promise<void> {
    const round = 'seq -f "$n-%.0f" $(($(stat -f -c %d .) + 100)) | xargs touch 2>/dev/null || :';
    return this.#run(`mkdir "$0/filler-inodes"; cd "$0/filler-inodes"; for n in 1 2; do ${round}; done`);
  }

  makeRoom(): Promise<void> {
    return this.#run('rm -r "$0"/filler*');
  }

  /** As after an I/O error, it becomes read-only under the running server. */
  abort(): Promise<void> {
    return this.#run('sync -f "$0"; mount -o remount,abort "$0"');
  }

  /** Needs a host without processes. */
  async repair(): Promise<void> {
    await this.#run(`umount ${AGENT} "$0"`);
    await this.#mount();
  }

  /** Every write hangs meanwhile. The shell also thaws it if this process dies, or nothing could end the server. */
  freeze(): () => Promise<void> {
    const script = 'fsfreeze -f "$0"; read -r _; fsfreeze -u "$0"';
    const shell = this.#host.spawn(["sh", "-c", script, this.#home], { detached: true });
    return async () => void shell.stdin?.end();
  }

  #mount(): Promise<void> {
    return this.#run(`mkdir -p "$0" ${AGENT}; mount -o loop,errors=remount-ro "$1" "$0"
      mkdir -p "$0/agent"; mount --bind "$0/agent" ${AGENT}`);
  }

  #run(script: string): Promise<void> {
    return this.#host.run(["sh", "-ec", script, this.#home, `${this.#host.directory}/disk.img`]);
  }
}
