/** Copies of a host's files at one instant, as a volume manager or a hypervisor takes them. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { HostName } from "../tickets/network.js";
import type { DataScene } from "./scene.js";

/** `host` adds the server's settings and the agent's state, but not the witness, which must never be rolled back. */
export type Extent = "directory" | "host";

/** Returns the restore, which works once, and needs the files' users to be stopped. */
export async function snapshot(
  { on, servers }: DataScene,
  site: HostName,
  extent: Extent,
): Promise<() => Promise<void>> {
  const [host, { home, program }] = [on.host(site), servers[site]];
  const paths = extent === "host" ? [home, "/var/lib/pointsman-agent"] : [`${home}/data`];
  const folders = paths.map((path) => ({
    live: host.outside(path),
    saved: mkdtempSync(join(host.directory, "snapshot-")),
  }));
  const signal = (name: NodeJS.Signals): void => {
    if (extent === "host") on.agent(site).signal(name);
    host.kill(program, name);
  };
  // The second one reaches a process that was being forked.
  signal("SIGSTOP");
  signal("SIGSTOP");
  try {
    for (const { live, saved } of folders) await host.run(["cp", "-a", ...entriesOf(live), saved]);
  } finally {
    signal("SIGCONT");
  }
  return async () => {
    for (const { live, saved } of folders) {
      for (const entry of entriesOf(live)) rmSync(entry, { recursive: true });
      await host.run(["mv", ...entriesOf(saved), live]);
    }
  };
}

/** The logs stay, to explain a case that fails. */
function entriesOf(folder: string): string[] {
  return readdirSync(folder)
    .filter((name) => !/^(server|error|data)\.log$/.test(name))
    .map((name) => join(folder, name));
}
