/** Finds the groups that have no fence only because a text from an earlier release does not state one. */
import { groupsLackingFence } from "../../config/inherit.js";
import { parseInChild } from "../../config/load-in-child.js";
import { unpackText } from "../../config/stored-text.js";
import type { State } from "../../core/model/state.js";

export class UnstatedFences {
  /** The stored text that `#groups` is about. */
  #packed: string | null = null;
  #groups: readonly string[] = [];

  get groups(): readonly string[] {
    return this.#groups;
  }

  /** Never rejects. */
  async check({ config, configVersions }: State): Promise<void> {
    const unfenced = config?.groups.flatMap(({ id, fence }) => (fence.kind === "none" ? id : [])) ?? [];
    const packed = unfenced.length > 0 ? (configVersions?.at(-1)?.text ?? null) : null;
    if (packed === this.#packed) return;
    this.#packed = packed;
    const text = unpackText(packed);
    const read = text === null ? null : await parseInChild("edit", text, "the configuration");
    if (packed !== this.#packed) return;
    if (read?.kind === "accepted") this.#groups = groupsLackingFence(read);
    // Without a readable text, nobody is known to have chosen `fence: none`.
    else this.#groups = packed === null ? [] : unfenced;
  }
}
