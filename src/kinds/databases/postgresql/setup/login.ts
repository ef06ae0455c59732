/** The password of PostgreSQL's role: its verifier for the server, and its line for libpq. */
import { createHash, createHmac, pbkdf2Sync, randomBytes } from "node:crypto";
import { join } from "node:path";
import { run } from "../../programs.js";
import type { Server } from "../server.js";

/**
 * The SCRAM verifier that the server stores (RFC 5803), so that printed SQL contains no password. `like`: an existing
 * verifier whose salt is reused.
 */
export function verifierOf(password: string, like = ""): string {
  const [, rounds = "4096", salt = randomBytes(16).toString("base64")] =
    /^SCRAM-SHA-256\$(\d+):(.*?)\$/.exec(like) ?? [];
  const salted = pbkdf2Sync(
    password.normalize("NFKC"),
    Buffer.from(salt, "base64"),
    Number(rounds),
    32,
    "sha256",
  );
  const key = (name: string): Buffer => createHmac("sha256", salted).update(name).digest();
  const stored = createHash("sha256").update(key("Client Key")).digest("base64");
  return `SCRAM-SHA-256$${rounds}:${salt}$${stored}:${key("Server Key").toString("base64")}`;
}

/** Puts the password at the top of the owner's ~/.pgpass, where a standby still finds it once Pointsman is gone. */
export async function storePassword(server: Server, password: string): Promise<void> {
  const { home, prefix } = await server.owner();
  // Another instance on this host has another port, and its own password.
  const ports = new Set([server.place.site, ...server.others].map((site) => server.address(site).port));
  const starts = [...ports].map((port) => `*:${port}:*:${server.config.user}:`);
  const script = `umask 077; { cat; [ ! -e "$0" ] || grep -vF "$1" "$0" || [ $? = 1 ]; } > "$0.new"; sync -d "$0.new"; mv "$0.new" "$0"`;
  const file = join(home, ".pgpass");
  await run(`writing ${file}`, [...prefix, "sh", "-ec", script, file, starts.join("\n")], {
    stdinText: starts.map((start) => `${start}${password.replace(/[:\\]/g, "\\$&")}\n`).join(""),
  });
}
