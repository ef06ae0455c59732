/** SUSE's packages, whose unit starts a script that chooses the data directory and the programs. */
import { readFile, realpath } from "node:fs/promises";
import { basename, join } from "node:path";
import { run } from "../../programs.js";

export const SUSE_BIN: RegExp = /^\/usr\/lib\/postgresql\d+\/bin$/;

/** The command with which that script would start the server. Any other command is returned as it is. */
export async function behindScript(argv: readonly string[]): Promise<readonly string[]> {
  if (basename(argv[0] ?? "") !== "postgresql-script") return argv;
  const script =
    'file=/etc/sysconfig/postgresql; [ ! -f $file ] || . $file; [ "$POSTGRES_DATADIR" ] || POSTGRES_DATADIR=~postgres/data; eval "echo $POSTGRES_DATADIR"';
  const data = await run("reading /etc/sysconfig/postgresql", ["sh", "-c", script]);
  const version = (await readFile(join(data, "PG_VERSION"), "utf8").catch(() => "")).trim();
  const program = /^\d+$/.test(version)
    ? `/usr/lib/postgresql${version}/bin/postgres`
    : await realpath("/usr/bin/postgres");
  return [program, "-D", data];
}
