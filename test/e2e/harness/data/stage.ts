/** Plays cases in turn, for the tests and for the benchmark. Neighbours with the same `setup` share a scene. */
import type { Case } from "./cases.js";
import type { Kind } from "./kind.js";
import { type Played, play } from "./play.js";
import { DataScene } from "./scene.js";

export class Stage {
  readonly #deploy: (one: Case) => Promise<DataScene>;
  /** `isIntact`: its last case has passed. One that has failed or still hangs may have left any fault behind. */
  #current: { readonly scene: DataScene; isIntact: boolean } | null = null;

  /** `bin`: the directory with the server's programs. `root`: the built checkout or package that is deployed. */
  constructor(kind: Kind, bin: string, root?: string) {
    this.#deploy = ({ setup }) => DataScene.create(kind, bin, setup, root);
  }

  /** Throws if a promise was broken, after printing the ends of the logs. */
  async play(one: Case): Promise<Played> {
    const { setup, act, leader, endsGroup } = one;
    if (!this.#current?.isIntact || this.#current.scene.setup !== setup || leader === null)
      await this.clear();
    this.#current ??= { scene: await this.#deploy(one), isIntact: true };
    const current = this.#current;
    current.isIntact = false;
    try {
      const played = await play(current.scene, act, leader, endsGroup);
      current.isIntact = true;
      if (endsGroup) await this.clear();
      return played;
    } catch (error) {
      console.error(current.scene.on.tails());
      throw error;
    }
  }

  /** Destroys the deployment, if there is one. */
  async clear(): Promise<void> {
    const current = this.#current;
    this.#current = null;
    await current?.scene.destroy().catch((error: unknown) => {
      if (current.isIntact) throw error;
      // The case that broke it has failed already, and the next one is not to blame.
      console.error(error);
    });
  }
}

/** Ends the process soon, even if a case has left a timer, a listener or a connection behind. */
export function exitSoon(): void {
  setTimeout(() => process.exit(), 2000).unref();
}
