/**
 * Hostile admin clients: as many concurrent requests as a witness allows, with the longest texts that the admin API
 * accepts, many of them abandoned. No request would change anything, since only an operator may hold or move a group.
 * History and watches are unknown to the core, so their cost is modelled as time on the witness's thread
 * (`World.occupy`).
 */
import { siteId, witnessId } from "../src/core/base/ids.js";
import type { AdminRequest, ExerciseRequest } from "../src/core/model/admin.js";
import { Dice } from "./dice.js";
import type { World } from "./world.js";

/** The admin API's own limits. Unit: characters. */
const TEXT = "x".repeat(500);
const NAME = "n".repeat(63);
const EXERCISE = "x".repeat(16 * 1024);
/** A client that abandons its request does so within this time. Unit: ms. */
const TIMEOUT_MS = 500;
/** As in core/witness/requests/pending-requests.ts. */
const WAITING_MAX = 1024;
/** Waits until a quorum has confirmed the leader. */
const READ = { kind: "status", linearizable: true } as const;
/** Maximum number of concurrent exercises at one witness. */
const EXERCISES_MAX = 64;

export class Flood {
  readonly #world: World;
  readonly #dice: Dice;
  readonly #session: string;
  #writes = 0;
  /** Exercises without an answer. */
  #exercises = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#dice = new Dice(world.options.seed, `flood ${name}`);
    this.#session = `flood ${name}`;
  }

  /** `clients` ask the witness at once. */
  ask(at: string, clients: number): void {
    const process = this.#world.process(at);
    for (let i = 0; i < clients && process.witness !== null; i++) {
      // When the clients exceed the limit, each sends the request that stays pending longest.
      const request = clients > WAITING_MAX ? READ : this.#request();
      const isExercise = request.kind === "exercise";
      if (isExercise) this.#exercises++;
      const id = this.#world.request(process, request, () => {
        if (isExercise) this.#exercises--;
      });
      if (!isExercise && this.#dice.chance(0.5))
        this.#world.agenda.in(this.#dice.between(0, TIMEOUT_MS), () => this.#world.abandon(process, id));
    }
  }

  #request(): AdminRequest | ExerciseRequest {
    const [group, by, reason] = [NAME, TEXT, TEXT];
    // One session for all, since the session table is small and other clients' sessions must not be evicted.
    const session = { id: this.#session, sequence: this.#writes + 1 };
    const kinds = [
      "status",
      "status",
      "status",
      "explain",
      "plan",
      "members",
      "hold",
      "named",
      "transfer",
    ] as const;
    const kind = this.#dice.pick(kinds);
    switch (kind) {
      case "status":
        return READ;
      case "explain":
        return { kind, group: this.#group() };
      case "plan":
        return { kind, group: this.#group(), to: siteId("b") };
      case "members":
        return { kind };
      case "hold":
        return { kind, group, by, reason };
      case "named":
        this.#writes++;
        return { kind: "switchover", group, to: siteId(NAME), by, reason, session };
      case "transfer":
        if (this.#exercises < EXERCISES_MAX && this.#dice.chance(0.2))
          return { kind: "exercise", data: EXERCISE };
        return { kind, to: witnessId(NAME) };
    }
  }

  #group(): string {
    return this.#world.options.config.groups[0]?.id ?? "";
  }
}
