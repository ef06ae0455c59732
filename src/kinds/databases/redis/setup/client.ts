/** Commands that reach a server with the agent's login, and show no password. */
import { shellWord } from "../../../../io/exec/shell-word.js";
import type { Server } from "../server.js";

/** The lines that must come before those with `clientOf`. */
export function authLines({ config: { secretFile } }: Server): string[] {
  return secretFile === null ? [] : [`export REDISCLI_AUTH="$(cat ${shellWord(secretFile)})"`];
}

export async function clientOf(server: Server, site = server.place.site): Promise<string> {
  const { kind, user, tls } = server.config;
  const { host, port } = server.address(site);
  const words = [await server.program(`${kind}-cli`), "-e", "-h", host, "-p", `${port}`];
  if (tls?.caFile)
    words.push("--tls", "--cacert", tls.caFile, "--cert", `${tls.certFile}`, "--key", `${tls.keyFile}`);
  return [...words, ...(user === "default" ? [] : ["--user", user])].map(shellWord).join(" ");
}
