/**
 * Finds services that a hook started directly. They belong to the agent's unit, so systemd stops them whenever the
 * agent restarts.
 */
import { readFile } from "node:fs/promises";
import { type HostFinding, warning } from "./finding.js";

const UNIT = "/sys/fs/cgroup/system.slice/pointsman-agent.service/cgroup.procs";

/** Also empty if the agent is not running, or not under that unit. */
export async function checkLeftovers(): Promise<HostFinding[]> {
  const pids = (await read(UNIT)).split("\n").filter((pid) => pid !== "");
  const processes = await Promise.all(
    pids.map(async (pid) => {
      const parent = /^PPid:\s+(\d+)/m.exec(await read(`/proc/${pid}/status`))?.[1] ?? "";
      const command = (await read(`/proc/${pid}/cmdline`)).replaceAll("\0", " ").trim();
      return { parent, command };
    }),
  );
  return processes
    .filter(
      ({ parent, command }) => !pids.includes(parent) && command !== "" && !/\bpointsman\b/.test(command),
    )
    .map(({ command }) => {
      const problem =
        "a hook started it, and it ends at the next restart of the agent: let the hook use `systemctl start` or `systemd-run`";
      return warning(`process ${command.slice(0, 60)}`, problem);
    });
}

function read(path: string): Promise<string> {
  return readFile(path, "utf8").catch(() => "");
}
