/** The database that a copy replaces. It stays inside `data`, which may be a mount point, until the copy follows. */
import { exists } from "../../../io/files.js";
import { OLD, type Server } from "./server.js";

export function hasOld(server: Server): Promise<boolean> {
  return exists(server.path(OLD));
}

export async function removeOld(server: Server): Promise<void> {
  if (await hasOld(server)) await server.shell(`removing ${OLD}`, 'rm -rf "$1"; sync -d .', [OLD]);
}

/** The server must be stopped. After an interruption, `hasOldFiles` keeps the rest from passing for half a copy. */
export async function moveAside(server: Server): Promise<void> {
  await server.setMark({ role: "rebuilding", hasOldFiles: true });
  const move = `mkdir -p ${OLD}; for f; do mv -- "$f" ${OLD}; done; sync -d ${OLD} .`;
  await server.shell("setting the old database aside", move, await server.dataFiles());
}

/** Keeps the old database of a server that overwrites its files. A file that it cannot read is no part of that. */
export async function copyAside(server: Server, signal: AbortSignal): Promise<void> {
  await server.halt(0, signal);
  const script = `mkdir ${OLD}; for f; do [ ! -r "$f" ] || cp -aH --reflink=auto -- "$f" ${OLD}; done; sync -f ${OLD}`;
  await server.shell("keeping the old database", script, await server.dataFiles(), { signal });
  await server.boot(signal);
}
