/**
 * Watches for a configuration file that lists only this witness, although the cluster has more. A witness without data
 * goes by its file, so it would found a second cluster. What counts is the file at the next start, so it is reread.
 */
import { parseInChild } from "../../config/load-in-child.js";
import { readConfigText } from "../../config/read-file.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { Log } from "../../io/log/log.js";
import { loneFileWarning } from "../../text/warnings.js";

export class LoneFile {
  readonly #witness: string;
  readonly #path: string;
  readonly #log: Pick<Log, "warn">;
  #last: { readonly text: string; readonly isLone: boolean };
  /** How many checks in a row have found it. */
  #finds = 0;

  /** `own`: the file as it was at the start. */
  constructor(
    witness: string,
    own: { readonly path: string; readonly text: string; readonly config: ClusterConfig },
    log: Pick<Log, "warn">,
  ) {
    this.#witness = witness;
    this.#path = own.path;
    this.#log = log;
    this.#last = { text: own.text, isLone: own.config.witnesses.length === 1 };
  }

  /** The file's path if it is such a file. One find is not enough: `invite` updates the file just after a join. */
  get path(): string | undefined {
    return this.#finds >= 2 ? this.#path : undefined;
  }

  /** Never rejects. */
  async check(inForce: ClusterConfig | null): Promise<void> {
    const hasOthers = inForce !== null && inForce.witnesses.length > 1;
    this.#finds = hasOthers && (await this.#isLone()) ? this.#finds + 1 : 0;
    if (this.#finds === 2)
      this.#log.warn({ code: "config_differs" }, loneFileWarning(this.#witness, this.#path));
  }

  /** With a file that is missing or has errors, the witness would not start at all. */
  async #isLone(): Promise<boolean> {
    const text = await readConfigText(this.#path);
    if (typeof text !== "string") return false;
    if (text !== this.#last.text) {
      const read = await parseInChild("cluster", text, this.#path);
      this.#last = { text, isLone: read.kind === "accepted" && read.config.witnesses.length === 1 };
    }
    return this.#last.isLone;
  }
}
