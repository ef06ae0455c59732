/**
 * Watches a witness's configuration file, which only founds the cluster, for two mistakes.
 *
 * - Somebody edited it, and expects that to change the cluster. Most files differ from the configuration in force just
 *   because they are older, so the data directory remembers the last file that needed no warning.
 * - It lists only this witness, although the cluster has more. A witness without data goes by its file, so it would
 *   found a second cluster.
 */

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { AcceptedConfig, ConfigResult } from "../../config/config.js";
import { hashConfig } from "../../config/hash.js";
import { asRead050, withDefaultsInForce, withModesInForce } from "../../config/inherit.js";
import { parseInChild } from "../../config/load-in-child.js";
import { readConfigText } from "../../config/read-file.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { replaceFile } from "../../io/files.js";
import type { Log } from "../../io/log/log.js";
import { problem } from "../../text/problems/problem.js";
import { describeProblem } from "../../text/problems/wording.js";

/** The file as it was at the start. */
export interface OwnConfig extends AcceptedConfig {
  readonly path: string;
  readonly text: string;
}

/** In the data directory: the fingerprint of the last file that needed no warning. */
const KNOWN = "known-file";

export class OwnFile {
  readonly #witness: string;
  readonly #path: string;
  readonly #knownPath: string;
  readonly #log: Pick<Log, "warn">;
  #last: { readonly text: string; readonly read: Promise<ConfigResult> };
  /** What `#isEdited` was last worked out from. */
  #compared: readonly [ConfigResult, ClusterConfig] | null = null;
  #isEdited = false;
  /** How many checks in a row have found no other witness. */
  #loneFinds = 0;

  constructor(witness: string, own: OwnConfig, dataDir: string, log: Pick<Log, "warn">) {
    this.#witness = witness;
    this.#path = own.path;
    this.#knownPath = join(dataDir, KNOWN);
    this.#log = log;
    this.#last = { text: own.text, read: Promise.resolve(own) };
  }

  /** Whether the file has a change that is not in force, or errors. */
  get isEdited(): boolean {
    return this.#isEdited;
  }

  /** The file's path if it lists no other witness. One find is not enough: `invite` updates it just after a join. */
  get lonePath(): string | undefined {
    return this.#loneFinds >= 2 ? this.#path : undefined;
  }

  /** The current contents; the same object while the text is unchanged. Null if unreadable. Never rejects. */
  async read(): Promise<ConfigResult | null> {
    const text = await readConfigText(this.#path);
    if (typeof text !== "string") return null;
    if (text !== this.#last.text) this.#last = { text, read: parseInChild("cluster", text, this.#path) };
    return this.#last.read;
  }

  /** Never rejects. */
  async check(inForce: ClusterConfig | null): Promise<void> {
    const read = await this.read();
    if (read === null || inForce === null) {
      this.#loneFinds = 0;
      return;
    }
    const isLone = read.kind === "accepted" && read.config.witnesses.length === 1;
    this.#loneFinds = isLone && inForce.witnesses.length > 1 ? this.#loneFinds + 1 : 0;
    if (this.#loneFinds === 2)
      this.#log.warn(
        { code: "config_differs" },
        describeProblem(problem("config_lone", "warning", { witness: this.#witness, path: this.#path })),
      );
    if (this.#compared?.[0] === read && this.#compared[1] === inForce) return;
    this.#compared = [read, inForce];
    const wasEdited = this.#isEdited;
    this.#isEdited = read.kind === "refused" || (await this.#hasChange(read, inForce));
    if (this.#isEdited && !wasEdited)
      this.#log.warn(
        { code: "config_differs" },
        describeProblem(problem("config_edited", "warning", { witness: this.#witness })),
      );
  }

  async #hasChange(read: AcceptedConfig, inForce: ClusterConfig): Promise<boolean> {
    const meant = withModesInForce(withDefaultsInForce(read, inForce), inForce).config;
    const written = this.#fingerprint(asRead050(read.statesTls ? read.config : withoutTls(read.config)));
    const known = await readFile(this.#knownPath, "utf8").catch(() => null);
    if (written === known) return false;
    // A first file may be an older copy, or that of a witness which the cluster does not list yet.
    const isExpected =
      known === null
        ? read.config.version < inForce.version ||
          this.#fingerprint({ ...meant, witnesses: inForce.witnesses }) === this.#fingerprint(inForce)
        : this.#fingerprint(meant) === this.#fingerprint(inForce);
    if (!isExpected) return true;
    // If this fails, the next change of the configuration causes a needless warning.
    await replaceFile(this.#knownPath, written).catch(() => undefined);
    return false;
  }

  /** Leaves out the version, and the other witnesses, whose list `invite` and `members` change. */
  #fingerprint(config: ClusterConfig): string {
    const witnesses = config.witnesses.filter(({ id }) => id === this.#witness);
    return hashConfig({ ...config, version: 0, witnesses });
  }
}

function withoutTls({ tls: _, ...config }: ClusterConfig): ClusterConfig {
  return config;
}
