/** A copy on its way in. Each part arrives beside the data that it replaces, so that a rename puts it in place. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { exists } from "../../../io/files.js";
import { list } from "../directory.js";
import type { Report } from "../driver.js";
import { sizeText, usedBytes } from "../kept.js";
import { killScript } from "../programs.js";
import type { Source } from "./compare.js";
import { CopyCommand } from "./copy-command.js";
import { SCRATCH, STAGE, tablespacePaths } from "./old-data.js";
import type { CopyPlan } from "./proof.js";
import type { Server } from "./server.js";
import { unlessStalled } from "./stall.js";

export class Stage {
  readonly #server: Server;
  readonly #source: Source;
  readonly #signal: AbortSignal;
  readonly #report: Report;

  constructor(server: Server, source: Source, signal: AbortSignal, report: Report) {
    this.#server = server;
    this.#source = source;
    this.#signal = signal;
    this.#report = report;
  }

  async runCommand(words: readonly string[], plan: CopyPlan): Promise<void> {
    const command = new CopyCommand(this.#server, this.#source);
    await this.#create(plan);
    await this.#watch(
      "the `copy` command",
      (signal) => command.run(words, plan.tablespaces, signal),
      () => this.#reportSize(plan, ""),
    );
    await this.#watch(
      "replaying the copy",
      (signal) => command.replay(signal),
      async () => {
        const segment = await command.segment();
        this.#report(`replaying the log ${segment}`.trim());
        return segment;
      },
    );
  }

  /** `note` follows the progress. */
  async runBaseBackup(plan: CopyPlan, slot: string | undefined, note: string): Promise<void> {
    const [server, { version, conninfo }] = [this.#server, this.#source];
    const escaped = (path: string): string => path.replaceAll("=", "\\=");
    const command = [
      await server.program("pg_basebackup", version),
      ...["-D", ".", "-d", conninfo, "-w", "-c", "fast", "--no-manifest", "--no-sync"],
      ...(slot ? ["-S", slot] : []),
      ...plan.tablespaces.map(
        ({ sourcePath, path }) => `-T${escaped(sourcePath)}=${escaped(join(path, STAGE))}`,
      ),
    ];
    const script = `cd ${STAGE}; "$@" 2>../${SCRATCH}/log || { grep -v removing ../${SCRATCH}/log; exit 1; }`;
    await this.#create(plan);
    await this.#watch(
      "pg_basebackup",
      (signal) => server.shell("pg_basebackup", script, command, { signal }),
      async () => {
        // The log arrives even if the files do not, so it counts only after the last of them.
        const log = (await exists(server.path(STAGE, "global/pg_control")))
          ? [server.path(STAGE, "pg_wal")]
          : [];
        return (await this.#reportSize(plan, note)) + (await usedBytes(log, this.#signal));
      },
    );
    // The sync shows no progress, and may take long.
    const paths = [STAGE, ...plan.tablespaces.map(({ path }) => path)];
    await server.shell("writing the copy to disk", 'sync -f "$@"', paths, { signal: this.#signal });
  }

  /** The source makes a whole backup and discards it, which also finds bad sectors and checksums. */
  async runTrial(): Promise<void> {
    const [server, { version, conninfo, session }] = [this.#server, this.#source];
    const name = `trial_${randomUUID()}`;
    const args = [await server.program("pg_basebackup", version), `${conninfo} application_name=${name}`];
    const script = 'exec "$1" -d "$2" -w -t blackhole -X fetch -c fast --no-manifest';
    const done = `SELECT backup_streamed FROM pg_stat_progress_basebackup JOIN pg_stat_activity USING (pid) WHERE application_name = '${name}'`;
    await this.#watch(
      "a trial backup",
      (signal) => server.shell("a trial backup", script, args, { signal }),
      () => session.run(done, this.#signal).then(Number),
    );
  }

  /** The old data must be gone. This site's own files stay. */
  async moveIntoPlace(): Promise<void> {
    const spaces = `for link in ${STAGE}/pg_tblspc/*; do from=$(readlink "$link") || continue; to=\${from%/${STAGE}*}
      [ "$to" != "$from" ] || continue; mv "$from"/PG_* "$to"; sync -d "$to"; ln -sfn "$to" "$link"; done`;
    const log = `if [ -d pg_wal ]; then mv ${STAGE}/pg_wal/* pg_wal/; sync -f pg_wal/; fi`;
    const rest = `rm -f ${STAGE}/server.log; for f in ${STAGE}/*; do [ -e "\${f#*/}" ] || mv "$f" .; done`;
    await this.#server.shell("moving the copy into place", `${spaces}; ${log}; ${rest}; sync -d pg_tblspc`);
  }

  async remove(): Promise<void> {
    const end = `if [ -d ${STAGE} ]; then (cd ${STAGE}; ${killScript("pg_basebackup|postgres", "QUIT")}); fi`;
    const script = `${end}; rm -rf ${STAGE} ${SCRATCH} "$@"`;
    await this.#server.shell(
      "removing an unfinished copy",
      script,
      await tablespacePaths(this.#server, STAGE),
    );
  }

  async #create({ tablespaces }: CopyPlan): Promise<void> {
    await this.remove();
    const paths = [STAGE, SCRATCH, ...tablespaces.map(({ path }) => join(path, STAGE))];
    await this.#server.shell("creating directories for the copy", 'mkdir -pm 700 "$@"', paths);
  }

  async #reportSize({ bytes }: CopyPlan, note: string): Promise<number> {
    const server = this.#server;
    const names = (await list(server.path(STAGE))).filter((name) => name !== "pg_wal");
    const paths = [
      ...names.map((name) => server.path(STAGE, name)),
      ...(await tablespacePaths(server, STAGE)),
    ];
    const done = await usedBytes(paths, this.#signal);
    this.#report(`copying: ${sizeText(Math.min(done, bytes))} of ${sizeText(bytes)}${note}`);
    return done;
  }

  /** The work also ends if the job is cancelled. */
  #watch<Mark extends number | string>(
    what: string,
    work: (signal: AbortSignal) => Promise<unknown>,
    measure: () => Promise<Mark>,
  ): Promise<void> {
    return unlessStalled(what, (stalled) => work(AbortSignal.any([this.#signal, stalled])), measure);
  }
}
