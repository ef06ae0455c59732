/**
 * How a cluster begins: who may take part in the first election, and that there is only one first election while
 * anything of it is left.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { witnessId } from "../../../../src/core/base/ids.js";
import { nextBelow, randomState } from "../../../../src/core/base/random.js";
import { Bootstrap, type BootstrapMessage } from "../../../../src/core/witness/members/bootstrap.js";
import { scaled } from "../../../support/scale.js";

const NAMES = ["w-a", "w-b", "w-c"].map((id) => witnessId(id));
const [A, B, C] = NAMES as [(typeof NAMES)[0], (typeof NAMES)[0], (typeof NAMES)[0]];

/** One witness with its disk, as far as the bootstrap goes. */
class Player {
  readonly at: number;
  disk: string;
  bootstrap: Bootstrap;
  founders: readonly string[] | null = null;

  constructor(at: number) {
    this.at = at;
    this.disk = `${at}.0`;
    this.bootstrap = this.#blank();
  }

  get name(): (typeof NAMES)[0] {
    return NAMES[this.at] ?? A;
  }

  #blank(): Bootstrap {
    return new Bootstrap({ witness: this.name, disk: this.disk }, NAMES);
  }

  wipe(count: number): void {
    this.disk = `${this.at}.${count}`;
    this.founders = null;
    this.bootstrap = this.#blank();
  }

  call(): BootstrapMessage {
    const disks = (this.founders ?? []).map((disk, i) => ({ witness: NAMES[i] ?? A, disk }));
    return this.founders === null ? this.bootstrap.message(true) : { kind: "muster", founded: true, disks };
  }

  hear(from: Player["name"], disk: string, call: BootstrapMessage): void {
    if (this.founders !== null) return;
    this.bootstrap.onMessage(from, disk, call);
    this.founders = this.bootstrap.founders(true, call);
  }
}

test("whatever is lost, doubled, late or emptied: a second list elects nobody while one disk that elected by the first is left", () => {
  const reached = { elected: 0, again: 0 };
  for (let seed = 0; seed < scaled(600); seed++) {
    const random = randomState(seed, "muster");
    const players = [0, 1, 2].map((at) => new Player(at));
    const mail: { readonly from: Player["name"]; readonly disk: string; readonly call: BootstrapMessage }[] =
      [];
    const elections: { readonly list: string; readonly disks: readonly string[] }[] = [];
    for (let turn = 1; turn < 400; turn++) {
      const player = players[nextBelow(random, 3)];
      assert.ok(player);
      const what = nextBelow(random, 100);
      if (what < 2) player.wipe(turn);
      else if (what < 30) mail.push({ from: player.name, disk: player.disk, call: player.call() });
      else if (what < 90) {
        // The newest mostly, now and then one of long ago; each may come again.
        const letter = mail[mail.length - 1 - nextBelow(random, nextBelow(random, 10) === 0 ? 200 : 6)];
        if (letter !== undefined && letter.from !== player.name)
          player.hear(letter.from, letter.disk, letter.call);
      } else if (player.founders !== null) {
        const list = player.founders.join();
        const voters = players.filter(({ founders }) => founders?.join() === list);
        if (voters.length < 2) continue;
        const alive = players.map(({ disk }) => disk);
        for (const former of elections.filter((each) => each.list !== list)) {
          reached.again++;
          assert.ok(
            !former.disks.some((disk) => alive.includes(disk)),
            `seed ${seed}: ${former.list}, then ${list}`,
          );
        }
        elections.push({ list, disks: voters.map(({ disk }) => disk) });
        reached.elected++;
      }
    }
  }
  assert.ok(reached.elected > scaled(100) && reached.again > scaled(10), JSON.stringify(reached));
});

test("a cluster of one begins at once, unless its disk has a past", () => {
  const bootstrap = new Bootstrap({ witness: A, disk: "d" }, [A]);
  assert.deepEqual(bootstrap.founders(true, null), ["d"]);
  assert.equal(bootstrap.founders(false, null), null);
});

test("who waits for the others says for whom, or what is wrong with their configurations", () => {
  const bootstrap = new Bootstrap({ witness: A, disk: "1" }, NAMES);
  assert.match(bootstrap.whyNotVoting(), /has not begun \(it waits for w-b, w-c\)/);
  bootstrap.onMessage(B, "2", {
    kind: "muster",
    founded: false,
    disks: [
      { witness: A, disk: "1" },
      { witness: B, disk: "2" },
    ],
  });
  assert.match(bootstrap.whyNotVoting(), /\(it waits for w-c\)/);
  const otherOrder = [C, A].map((witness) => ({ witness, disk: "x" }));
  bootstrap.onMessage(C, "3", { kind: "muster", founded: false, disks: otherOrder });
  assert.match(bootstrap.whyNotVoting(), /the configuration of w-c lists different witnesses/);
  bootstrap.onMessage(B, "2", { kind: "muster", founded: true, disks: [] });
  assert.match(
    bootstrap.whyNotVoting(),
    /w-b belongs to a cluster that began without this disk.*members replace w-a/,
  );
});
