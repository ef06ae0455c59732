/**
 * How a cluster forms, and when a disk may vote.
 *
 * A blank disk cannot know whether it is new or was wiped. If it voted anyway, two witnesses that lost their disks
 * together would elect one of themselves and start a second cluster next to the first. So a disk neither votes nor
 * campaigns (it may follow) until it is a *founder*: it appears in a list of disks, one per configured witness, that
 * were all present and blank at the same time. Each blank witness sends the others the disks it knows of. The list is
 * complete for a witness that has received the identical list from every other witness. It is persisted before anything
 * depends on it, and from then on sent to anyone who asks: any disk it names is a founder too. A witness that joins
 * later may vote once the log binds its node to its disk.
 *
 * Why two clusters never form side by side: a founder never again sends a list as a blank disk. Suppose two lists
 * differ, and a majority of each has elected a leader. The majorities share a witness, and a disk becomes a founder
 * only once, so that witness had two disks: the first in list L, a later one in list M. The leader of L either asked
 * the first disk for its vote or was that disk. So it was a founder before the later disk was created, and could send M
 * only from a new disk of its own, created after its election. By then everyone who had elected it was a founder of L
 * and could not send that disk either, unless they were wiped too. So M can be complete only after the entire majority
 * of L has been lost, along with everything it decided.
 */
import { assert } from "../../base/assert.js";
import type { WitnessId } from "../../base/ids.js";

/** A witness on one disk. */
export interface Founder {
  readonly witness: WitnessId;
  /** The UUID of the disk. */
  readonly disk: string;
}

export interface BootstrapMessage {
  /** The wire name of a bootstrap message. */
  readonly kind: "muster";
  /**
   * If `founded`: the disks that founded the cluster, or empty if the sender joined later. Otherwise: the disks this
   * blank witness knows of, including its own, in configuration order.
   */
  readonly disks: readonly Founder[];
  readonly founded: boolean;
}

export class Bootstrap {
  readonly #self: Founder;
  readonly #names: readonly WitnessId[];
  readonly #disks = new Map<WitnessId, string>();
  /** The last list of each other witness. */
  readonly #lists = new Map<WitnessId, readonly Founder[]>();
  #begunWithout: WitnessId | null = null;

  /** `names`: the witnesses in the local configuration, in order. */
  constructor(self: Founder, names: readonly WitnessId[]) {
    assert(names.includes(self.witness), () => `${self.witness} is not in its configuration`);
    this.#self = self;
    this.#names = names;
    this.#disks.set(self.witness, self.disk);
  }

  /** What this witness sends to the others. `isBlank`: it has never been in any term and has no log. */
  message(isBlank: boolean): BootstrapMessage {
    return { kind: "muster", founded: false, disks: isBlank ? this.#known() : [this.#self] };
  }

  /** Handles a message that `from` sent from `disk`. Returns whether this witness has something new to send. */
  onMessage(from: WitnessId, disk: string, { founded, disks }: BootstrapMessage): boolean {
    if (!this.#names.includes(from) || from === this.#self.witness) return false;
    if (founded) {
      if (!this.#isFounder(disks)) this.#begunWithout = from;
      return false;
    }
    // It was wiped, or its operator stopped it and started over, so the cluster it belonged to is gone.
    if (this.#begunWithout === from) this.#begunWithout = null;
    const isNew = this.#disks.get(from) !== disk;
    this.#disks.set(from, disk);
    this.#lists.set(from, disks);
    return isNew;
  }

  /**
   * The disks that founded the cluster, in configuration order, once they are known. `message` is the one just
   * received. If the configuration has only one witness, they are known immediately.
   */
  founders(isBlank: boolean, message: BootstrapMessage | null): readonly string[] | null {
    if (message?.founded === true)
      return this.#isFounder(message.disks) ? message.disks.map(({ disk }) => disk) : null;
    const own = this.#known();
    const isComplete =
      own.length === this.#names.length &&
      this.#names.every((name) => name === this.#self.witness || sameDisks(this.#lists.get(name) ?? [], own));
    return isBlank && isComplete ? own.map(({ disk }) => disk) : null;
  }

  /** Why this disk may not vote yet, and what to do about it. */
  whyNotVoting(): string {
    const { witness } = this.#self;
    if (this.#begunWithout !== null) {
      return (
        `${this.#begunWithout} belongs to a cluster that began without this disk: ${witness} neither votes nor leads until it ` +
        `is a member; on any machine: pointsman members replace ${witness}, or members add ${witness} if it is new`
      );
    }
    const others = this.#names.filter((name) => name !== witness);
    const differing = others.filter((name) => !isPartOf(this.#lists.get(name) ?? [], this.#names));
    if (differing.length > 0) {
      return (
        `the configuration of ${differing.join(", ")} lists different witnesses than that of ${witness}, or lists them in another order: put ` +
        "the same file at every witness"
      );
    }
    const own = this.#known();
    const missing = others.filter((name) => !sameDisks(this.#lists.get(name) ?? [], own));
    const whom = missing.length > 0 ? `it waits for ${missing.join(", ")}` : "it is about to";
    return (
      `the cluster has not begun (${whom}): all configured witnesses must be up together once, with empty data directories; ` +
      "to begin without one, take it out of the configuration everywhere and add it later"
    );
  }

  /** Whether this disk is among these founders, and its configuration names the same witnesses. */
  #isFounder(disks: readonly Founder[]): boolean {
    const { witness, disk } = this.#self;
    return (
      sameNames(disks, this.#names) && disks.some((each) => each.witness === witness && each.disk === disk)
    );
  }

  #known(): readonly Founder[] {
    return this.#names.flatMap((witness) => {
      const disk = this.#disks.get(witness);
      return disk === undefined ? [] : [{ witness, disk }];
    });
  }
}

function sameNames(disks: readonly Founder[], names: readonly WitnessId[]): boolean {
  return disks.length === names.length && disks.every(({ witness }, at) => witness === names[at]);
}

function sameDisks(one: readonly Founder[], other: readonly Founder[]): boolean {
  return (
    one.length === other.length &&
    one.every(({ witness, disk }, at) => witness === other[at]?.witness && disk === other[at]?.disk)
  );
}

/** Whether the witnesses appear in `names`, in the same order. */
function isPartOf(disks: readonly Founder[], names: readonly WitnessId[]): boolean {
  const places = disks.map(({ witness }) => names.indexOf(witness));
  return places.every((place, at) => place >= 0 && (at === 0 || place > (places[at - 1] ?? 0)));
}
