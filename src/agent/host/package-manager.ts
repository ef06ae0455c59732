/** Whether a package manager is at work on this host. It reads only /proc. */
import { readFileSync } from "node:fs";

/** As the kernel keeps them: at most 15 bytes. */
const MANAGERS =
  /^(dpkg|apt|apt-get|aptitude|unattended-upgr|rpm|dnf5?|dnf-automatic|yum|zypper|packagekitd)$/;

/** Each holds a lock while it works, whereas some of them also run while they are idle. */
export function isUpgrading(): boolean {
  const holders = textOf("/proc/locks").matchAll(/WRITE\s+(\d+)/g);
  return [...new Set([...holders].map(([, pid]) => pid))].some((pid) =>
    MANAGERS.test(textOf(`/proc/${pid}/comm`).trim()),
  );
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
