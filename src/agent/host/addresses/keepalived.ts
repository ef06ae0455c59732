/**
 * Tells Keepalived whether this host may hold a group's addresses: a file that its `track_script` runs with `sh`.
 *
 * The file holds the end of the lease, so it fails by itself when the agent is dead. The gate keeps traffic out in any
 * case; the file only makes Keepalived give up an address that nobody could reach.
 */
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { uptime } from "node:os";
import { dirname } from "node:path";
import { HostError } from "../host-error.js";
import { hostMs, type Route, type RouteLease } from "../route.js";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";

export class KeepalivedLease implements Route {
  readonly #file: string;
  /** A renewal must not overtake the withdrawal after it. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(file: string) {
    this.#file = file;
  }

  announce({ epoch, untilMs }: RouteLease): Promise<void> {
    // /proc/uptime counts hundredths of a second, and starts again with each boot.
    const until = Math.floor(uptime() * 100 + (untilMs - hostMs()) / 10);
    return this.#write(async () => [
      `# Succeeds while this host has the lease of epoch ${epoch}.`,
      `read -r boot < ${BOOT_ID}`,
      "read -r now _ < /proc/uptime",
      `[ "$boot" = ${(await readFile(BOOT_ID, "utf8")).trim()} ] && [ "\${now%.*}\${now#*.}" -lt ${until} ]`,
    ]);
  }

  keep(): Promise<void> {
    return this.#write(async () => [
      "# The group has left Pointsman, with this host as its primary.",
      "exit 0",
    ]);
  }

  withdraw(): Promise<void> {
    return this.#write(async () => ["# This host has no lease.", "exit 1"]);
  }

  close(): void {}

  #write(linesOf: () => Promise<readonly string[]>): Promise<void> {
    const file = this.#file;
    const written = this.#queue
      .then(async () => {
        await mkdir(dirname(file), { recursive: true, mode: 0o755 });
        await writeFile(`${file}.new`, `${(await linesOf()).join("\n")}\n`, { mode: 0o644 });
        await rename(`${file}.new`, file);
      })
      .catch((error: NodeJS.ErrnoException) => {
        const message = `cannot write ${file} for Keepalived (${error.code}): choose a directory that the agent may write to`;
        throw new HostError("hands_route_failed", message, error);
      });
    this.#queue = written.catch(() => {});
    return written;
  }
}
