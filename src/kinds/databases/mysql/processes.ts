/**
 * Recognises a server whose working directory its own user cannot see. The kernel hides it if the server has changed
 * its user, or has a capability, as under Debian's unit.
 */

/** /proc/locks names a file as major:minor:inode. */
const HOLDS_LOCK = `stat -Lc '%d %i' ibdata1 aria_log_control | while read -r d i; do printf ' %s %02x:%02x:%s \\n' \${p#/proc/} $((d >> 8 & 4095)) $((d & 255 | d >> 20 << 8)) $i; done | grep -qFf - /proc/locks`;

/** A condition for `finder`. */
export function isHiddenServer(unit: string | null): string {
  const isInUnit =
    unit === null ? "false" : `grep -qF '/${unit.replace(/\.service$/, "")}.service' $p/cgroup`;
  return `{ [ ! -e $p/cwd ] && { ${isInUnit} || ${HOLDS_LOCK}; }; }`;
}
