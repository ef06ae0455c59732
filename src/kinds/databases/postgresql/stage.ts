/** A copy on its way in. Each part arrives beside the data that it replaces, so that a rename puts it in place. */
import { join } from "node:path";
import { pause } from "../../../io/net/pause.js";
import { list } from "../directory.js";
import type { Report } from "../driver.js";
import { DatabaseError } from "../error.js";
import { sizeText, usedBytes } from "../kept.js";
import { killScript } from "../programs.js";
import type { Source } from "./compare.js";
import { CopyCommand } from "./copy-command.js";
import { SCRATCH, STAGE, tablespacePaths } from "./old-data.js";
import type { CopyPlan } from "./proof.js";
import type { Server } from "./server.js";

const STALL_MINUTES = 10;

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
      (signal) => command.run(words, plan.tablespaces, signal),
      () => this.#reportSize(plan, ""),
    );
    await this.#watch(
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
      ...["-D", ".", "-d", conninfo, "-w", "-c", "fast", "--no-manifest"],
      ...(slot ? ["-S", slot] : []),
      ...plan.tablespaces.map(
        ({ sourcePath, path }) => `-T${escaped(sourcePath)}=${escaped(join(path, STAGE))}`,
      ),
    ];
    const script = `cd ${STAGE}; "$@" 2>../${SCRATCH}/log || { grep -v removing ../${SCRATCH}/log; exit 1; }`;
    await this.#create(plan);
    // It has no time limit: its checkpoint may take long, and its connection notices a dead source.
    await this.#watch(
      (signal) => server.shell("pg_basebackup", script, command, { signal }),
      () => this.#reportSize(plan, note),
      Infinity,
    );
  }

  /** The old data must be gone. This site's own files stay. */
  async moveIntoPlace(): Promise<void> {
    const spaces = `for link in ${STAGE}/pg_tblspc/*; do from=$(readlink "$link") || continue; to=\${from%/${STAGE}*}
      [ "$to" != "$from" ] || continue; mv "$from"/PG_* "$to"; sync "$to"; ln -sfn "$to" "$link"; done`;
    const log = `if [ -d pg_wal ]; then mv ${STAGE}/pg_wal/* pg_wal/; sync -f pg_wal/; fi`;
    const rest = `rm -f ${STAGE}/server.log; for f in ${STAGE}/*; do [ -e "\${f#*/}" ] || mv "$f" .; done`;
    await this.#server.shell("moving the copy into place", `${spaces}; ${log}; ${rest}; sync pg_tblspc`);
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

  /** Ends the work when what `measure` returns has stopped growing. */
  async #watch<Mark extends number | string>(
    work: (signal: AbortSignal) => Promise<unknown>,
    measure: () => Promise<Mark>,
    stallMinutes = STALL_MINUTES,
  ): Promise<void> {
    const end = new AbortController();
    const working = work(AbortSignal.any([this.#signal, end.signal])).finally(() => end.abort());
    const settled = working.catch(() => {});
    let highest: Mark | null = null;
    for (let grewAtMs = performance.now(); !end.signal.aborted; ) {
      const startMs = performance.now();
      const mark = await measure().catch(() => null);
      if (mark !== null && (highest === null || mark > highest)) [highest, grewAtMs] = [mark, startMs];
      if (startMs - grewAtMs > stallMinutes * 60_000) {
        end.abort();
        await settled;
        throw new DatabaseError(
          `the \`copy\` command or its replay made no progress for ${stallMinutes} minutes`,
        );
      }
      // Measuring very many files must not slow the copy down.
      await pause(Math.min(10_000, 300 + 10 * (performance.now() - startMs)), end.signal);
    }
    await working;
  }
}
