/**
 * The time until which a group's services may run: a file, and a unit that stays active until the time in that file.
 *
 * The time is the uptime in hundredths of a second, which a shell can read, and which counts during sleep too.
 * The file is in /run, so a reboot removes it. Nothing here waits for a disk, so the calls are synchronous.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";

export const LEASE_DIRECTORY = "/run/pointsman-lease";
/** In the agent's data directory. */
export const EPOCH_FILE_NAME = "epochs.json";
/** Later than any uptime. */
const OPEN_END = 10 ** 15;

/** The mark of a `join` whose agent has not yet recorded the group (agent/joining.ts). */
export function joiningPath(dataDir: string, group: string): string {
  return `${dataDir}/${group}.joining`;
}

/** A shell condition that sets `left`. The added 1 keeps hundredths such as 08 from being read as octal. */
export function hasTimeLeft(file: string): string {
  return `read -r end < ${file} && read -r now _ < /proc/uptime && left=$((end - \${now%.*} * 100 - 1\${now#*.} + 100)) && [ $left -gt 0 ]`;
}

/** systemd needs `$` and `%` doubled, except in its own `%i`. */
const HAS_TIME_LEFT = hasTimeLeft(`${LEASE_DIRECTORY}/%i`).replace(/\$|%(?!i)/g, "$&$&");
const REFUSAL =
  "Not started: Pointsman runs this only at the primary of %i, and this host is not the primary. See pointsman status";
const REQUIRE_TIME = `ExecStartPre=/bin/sh -c '${HAS_TIME_LEFT} || { echo "${REFUSAL}"; exit 1; }'`;

export const LEASE_TEMPLATE = {
  name: "pointsman-lease@.service",
  text: `[Unit]
Description=Pointsman's lease on %i
# Mounts are ordered after this unit, and before most others.
DefaultDependencies=no
Conflicts=shutdown.target
Before=shutdown.target
IgnoreOnIsolate=yes
StartLimitIntervalSec=0

[Service]
${REQUIRE_TIME}
ExecStart=/bin/sh -c 'while ${HAS_TIME_LEFT}; do if [ $$left -gt 100 ]; then sleep 1; else sleep 0.1; fi; done'
Nice=-10
OOMScoreAdjust=-1000
`,
} as const;

/**
 * The drop-in with which a lease stops its units itself, in the given order. During a shutdown their stops would
 * otherwise wait for every unit that started after them, and a mount's for all services of the host.
 *
 * systemd blames a refused start on "a dependency", so the lease also writes its reason into each unit's journal.
 */
export function leaseDropIn(units: readonly string[], stopMs: number): string {
  const script = `for unit; do ${HAS_TIME_LEFT} || systemctl stop --job-mode=ignore-dependencies "$$unit"; done`;
  const names = units.join(" ").replaceAll("\\", "\\\\");
  const explain = `[ "$$SERVICE_RESULT" != exit-code ] || { echo "MESSAGE=${REFUSAL}"; for unit; do echo "OBJECT_SYSTEMD_UNIT=$$unit"; done; } | logger --journald`;
  return `[Service]\nExecStop=-/bin/sh -c '${script}' sh ${names}\nExecStopPost=-/bin/sh -c '${explain}' sh ${names}\nTimeoutStopSec=${stopMs}ms\n`;
}

/**
 * The lines with which a lease opens its deadline after a reboot, if the agent's epoch file says that the group's gate
 * is bypassed, or if the group is still joining. Enabled units then start as they did without Pointsman, whether or not
 * the agent does.
 */
export function bypassDropIn(group: string, dataDir: string): string {
  const epochFile = `${dataDir}/${EPOCH_FILE_NAME}`;
  const deadline = `${LEASE_DIRECTORY}/%i`;
  const bypassed = `"ungated":\\{([^}]*,)?"${group.replaceAll(".", "[.]")}":true`;
  const isJoining = `[ -e "$$3" ] && ! grep -Fqs "$$4" "$$2"`;
  // With `set -C`, a deadline that the agent has written meanwhile is kept.
  const script = `[ ! -e ${deadline} ] && { grep -Eqs "$$1" "$$2" || { ${isJoining}; }; } && mkdir -p ${LEASE_DIRECTORY} && set -C && echo ${OPEN_END} > ${deadline}; exit 0`;
  const word = (text: string): string => JSON.stringify(text).replaceAll("%", "%%");
  const words = [bypassed, epochFile, joiningPath(dataDir, group), `"${group}":`].map((text) =>
    word(text).replaceAll("$", () => "$$"),
  );
  return `[Unit]\nRequiresMountsFor=${word(epochFile)}\n[Service]\nExecStartPre=\nExecStartPre=/bin/sh -c '${script}' sh ${words.join(" ")}\n${REQUIRE_TIME}\n`;
}

export class DeadlineFile {
  readonly file: string;

  constructor(name: string) {
    this.file = `${LEASE_DIRECTORY}/${name}`;
  }

  /** On the clock of `performance.now()`, and infinite if it is open. Null: none was written since the boot. */
  read(): number | null {
    let end: number;
    try {
      end = Number(readFileSync(this.file, "utf8")) || 0;
    } catch {
      return null;
    }
    return end === OPEN_END ? Number.POSITIVE_INFINITY : performance.now() + end * 10 - uptime() * 1000;
  }

  /** Throws if the file cannot be written. */
  write(untilMonoMs: number): void {
    // The uptime is read first, so that a pause in between makes the deadline earlier, never later.
    const end = Math.floor(uptime() * 100 + (untilMonoMs - performance.now()) / 10);
    mkdirSync(LEASE_DIRECTORY, { recursive: true, mode: 0o755 });
    const draft = `${this.file}.${process.pid}`;
    writeFileSync(draft, `${Math.min(Math.max(0, end), OPEN_END)}\n`, { mode: 0o644 });
    renameSync(draft, this.file);
  }
}

export class ServiceDeadline extends DeadlineFile {
  readonly unit: string;

  constructor(cluster: string, group: string) {
    super(`${cluster}.${group}`);
    this.unit = `pointsman-lease@${cluster}.${group}.service`;
  }
}
