/**
 * One scene for the tests of a file, because a new cluster takes longer than most of them. It is built when a test
 * first needs it and thrown away when one fails, so each test can run alone, and none fails for another's sake.
 */
import { after } from "node:test";

interface Scene {
  tails(): string | Promise<string>;
  destroy(): Promise<void>;
}

export class SharedScene<S extends Scene> {
  readonly #create: () => Promise<S>;
  #scene: S | null = null;

  constructor(create: () => Promise<S>) {
    this.#create = create;
    after(() => this.discard());
  }

  /** When `body` fails, the ends of the logs are printed with it. */
  async use(body: (scene: S) => Promise<void>): Promise<void> {
    this.#scene ??= await this.#create();
    const scene = this.#scene;
    try {
      await body(scene);
    } catch (error) {
      process.stderr.write(`${await scene.tails()}\n`);
      await this.discard();
      throw error;
    }
  }

  /** The next test gets a new one. */
  async discard(): Promise<void> {
    const scene = this.#scene;
    this.#scene = null;
    await scene?.destroy();
  }
}
