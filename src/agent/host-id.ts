/** Tells this host from its clones, which have the same files but not the same running kernel. */
import { createHash } from "node:crypto";
import { readFileSync, readlinkSync, statSync } from "node:fs";

/**
 * The ID lasts as long as the gates do: one boot, and one network namespace, since containers share their host's boot.
 * Returns null without /proc.
 */
export function hostId(): string | null {
  try {
    const parts = [
      readFileSync("/proc/sys/kernel/random/boot_id", "utf8"),
      readlinkSync("/proc/self/ns/net"),
      // Linux reuses a namespace's number, so a new pod could pass for an earlier copy. This number is not reused.
      statSync("/sys/class/net/lo", { throwIfNoEntry: false })?.ino,
    ];
    return createHash("sha256").update(parts.join()).digest("hex").slice(0, 16);
  } catch {
    return null;
  }
}
