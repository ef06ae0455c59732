/** Tells this host from its clones, which have the same files but not the same running kernel. */
import { createHash } from "node:crypto";
import { readFileSync, readlinkSync } from "node:fs";

/**
 * The same for as long as the gates are: one boot, and one network namespace, since containers share their host's boot.
 * Null without /proc.
 */
export function hostId(): string | null {
  try {
    const parts = [
      readFileSync("/proc/sys/kernel/random/boot_id", "utf8"),
      readlinkSync("/proc/self/ns/net"),
    ];
    return createHash("sha256").update(parts.join()).digest("hex").slice(0, 16);
  } catch {
    return null;
  }
}
