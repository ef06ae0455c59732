/**
 * The ending `patience`: things happen to the primary of a healthy cluster, one at a time. The group must stay, and
 * page nobody, while waiting helps (S5), and must move once it does not (S4).
 */
import type { ServiceState } from "../src/core/model/agents/service-change.js";
import type { GroupState } from "../src/core/model/state.js";
import { BLOCKED } from "../src/core/model/status/diagnose.js";
import { operate } from "./data-rounds.js";
import { demand, type Scene } from "./demand.js";
import { Dice } from "./dice.js";
import { type ClusterShape, FIRST_GROUPS, SMALL_CLUSTER } from "./document.js";
import { PATIENCE_ROUNDS, type PatienceRound, type Plan } from "./fault-plan.js";
import { drawFault, faultTargetsOf } from "./faults/draw.js";
import type { Fault } from "./faults/faults.js";
import { Violation } from "./violation.js";
import { leads } from "./world.js";

const NEEDLESS = "S5 NoNeedlessFailover";
const OVERDUE = "S4 NoOverdueFailover";

const [GROUP = ""] = FIRST_GROUPS;
/** The promises, written down apart from the code that keeps them. Unit: ms. */
const WAITS_MS = { restart: 90_000, stop: 10_000, silence: 10_000 };
/** For detection, an election and the decision. Unit: ms. */
const SLACK_MS = 7000;
const CONFIRM_MS = 2000;
/** Longer than a hold-down, and than a failure is remembered. Unit: ms. */
const CALM_MS = 11_000;

export const PATIENT_CLUSTER: ClusterShape = {
  ...SMALL_CLUSTER,
  agents: 1,
  tickMs: 50,
  oneCheck: true,
  confirmMs: CONFIRM_MS,
  lateMs: 2000,
  notify: true,
};

/** A short storm, and then a few rounds. */
export function drawPatiencePlan(seed: number): Plan {
  const dice = new Dice(seed, "patience plan");
  const cluster: ClusterShape = {
    ...PATIENT_CLUSTER,
    sites: dice.pick([2, 2, 3]),
    ...(dice.chance(0.5) && { client: true, allowsWitnesses: true }),
    ...(dice.chance(0.6) && { dataLoss: dice.pick([100_000, 100_000, "none"] as const) }),
    ...(dice.chance(0.5) && { stopMs: 20_000 }),
    ...(dice.chance(0.25) && { groups: 2, together: dice.pick(["chain", "with"] as const) }),
  };
  const [targets, stormMs] = [faultTargetsOf(cluster, dice), 12_000];
  const kinds = ["unit", "unit", "service", "isolate", "crash", "agent_restart"] as const;
  const faults = Array.from({ length: dice.between(0, 6) }, () => drawFault(dice, targets, kinds, stormMs));
  return {
    format: 1,
    seed,
    cluster,
    loss: 0,
    delayMs: dice.pick([
      [1, 2],
      [5, 15],
    ]),
    diskMs: [0, 5],
    stormMs,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    ending: { kind: "patience", rounds: dice.shuffled(PATIENCE_ROUNDS).slice(0, 3) },
  };
}

export class PatienceRounds {
  readonly #scene: Scene;
  readonly #shape: ClusterShape;
  readonly #dice: Dice;
  /** The group as the round found it, and when. */
  #before = { site: "", epoch: 0, atMs: 0 };
  #ends: (() => void)[] = [];

  constructor(scene: Scene, shape: ClusterShape) {
    this.#scene = scene;
    this.#shape = shape;
    this.#dice = new Dice(scene.world.options.seed, "patience rounds");
  }

  play(rounds: readonly PatienceRound[]): void {
    const { world, hosts, play } = this.#scene;
    play.heal(new Set(world.processes.map(({ id }) => id)));
    play.disturb();
    world.network.strayShare = 0;
    world.run(1500);
    for (const process of world.processes) world.start(process);
    for (const host of hosts.all) host.start();
    operate(this.#scene);
    for (const round of rounds) {
      this.#settle();
      this.#rounds[round]();
      this.#end();
    }
    this.#settle();
  }

  readonly #rounds: Readonly<Record<PatienceRound, () => void>> = {
    restart: () => {
      this.#unit("restarting");
      this.#staysQuietly(this.#dice.between(1000, 25_000));
      this.#end();
      this.#staysQuietly(SLACK_MS);
    },
    deployment: () => {
      for (const state of ["restarting", "stopped", "restarting"] as const) {
        this.#unit(state);
        this.#staysQuietly(this.#dice.between(1000, WAITS_MS.stop - 1000));
      }
      this.#end();
      this.#staysQuietly(SLACK_MS);
    },
    "endless restart": () => {
      this.#unit("restarting");
      this.#staysQuietly(this.#dice.between(5000, 60_000));
      // A new leader must not begin the wait again.
      const leader = this.#scene.world.processes.find(leads)?.id ?? "";
      const restart = this.#scene.play.inflict({ atMs: 0, kind: "crash", witness: leader });
      this.#stays(2000);
      restart();
      this.#stays(WAITS_MS.restart - 2000 - this.#ageMs);
      this.#movesBy(WAITS_MS.restart + SLACK_MS);
    },
    "lying agent": () => {
      for (let turn = 0; !this.#hasMoved && this.#ageMs < WAITS_MS.restart + SLACK_MS; turn++) {
        this.#unit(turn % 2 === 0 ? "stopped" : "restarting");
        this.#scene.world.runUntil(() => this.#hasMoved, 4000);
        // The service answers now and then, just for long enough to count as up.
        if (turn % 5 === 4 && !this.#hasMoved) {
          this.#end();
          this.#scene.world.run(1500);
        }
      }
      this.#movesBy(WAITS_MS.restart + 2 * SLACK_MS);
    },
    stop: () => {
      this.#unit("stopped");
      this.#staysQuietly(WAITS_MS.stop - 500);
      this.#movesBy(WAITS_MS.stop + SLACK_MS);
    },
    crash: () => {
      this.#unit("crashed");
      if (this.#isLossy) this.#stays(CONFIRM_MS);
      this.#movesBy(this.#isLossy ? CONFIRM_MS + SLACK_MS : CONFIRM_MS / 2);
    },
    "restart and lost agent": () => {
      this.#unit("restarting");
      this.#staysQuietly(12_000);
      this.#inflict({ atMs: 0, kind: "agent_crash", agent: `${this.#before.site}-1` });
      this.#movesBy(this.#ageMs + SLACK_MS);
    },
    "slow site": () => {
      this.#inflict({
        atMs: 0,
        kind: "service",
        target: `${GROUP}/${this.#before.site}/web`,
        state: "sluggish",
      });
      this.#staysQuietly(20_000);
    },
    blip: () => {
      if (!this.#isLossy) return;
      this.#isolate();
      this.#stays(this.#dice.between(1500, WAITS_MS.silence - 500));
      this.#end();
      this.#stays(CALM_MS);
    },
    "lost site": () => {
      this.#isolate();
      if (this.#isLossy) this.#stays(WAITS_MS.silence - 500);
      this.#movesBy(this.#isLossy ? WAITS_MS.silence + SLACK_MS : SLACK_MS / 2);
    },
    "late return": () => {
      // Otherwise the fence is over when the wait for a silent primary is.
      if (!this.#isLossy || this.#shape.stopMs === undefined) return;
      this.#isolate();
      this.#movesBy(WAITS_MS.silence + SLACK_MS);
      this.#end();
      this.#settle(this.#before.site);
    },
  };

  get #isLossy(): boolean {
    return typeof this.#shape.dataLoss === "number";
  }

  get #group(): GroupState | undefined {
    const states = this.#scene.world.processes.flatMap(({ witness }) => witness?.state ?? []);
    return states.sort((a, b) => b.appliedIndex - a.appliedIndex)[0]?.groups[GROUP];
  }

  get #ageMs(): number {
    return this.#scene.world.agenda.nowMs - this.#before.atMs;
  }

  get #hasMoved(): boolean {
    return this.#group?.lastEpoch !== this.#before.epoch;
  }

  /** Replaces the last one. */
  #unit(state: ServiceState): void {
    const end = this.#scene.play.inflict({
      atMs: 0,
      kind: "unit",
      agent: `${this.#before.site}-1`,
      group: GROUP,
      state,
      isTrue: true,
    });
    this.#end();
    this.#ends.push(end);
  }

  #isolate(): void {
    const { site } = this.#before;
    for (const place of [`site ${site}`, `w-${site}`]) this.#inflict({ atMs: 0, kind: "isolate", place });
  }

  #inflict(fault: Fault): void {
    this.#ends.push(this.#scene.play.inflict(fault));
  }

  #end(): void {
    for (const end of this.#ends.splice(0)) end();
  }

  #stays(forMs: number, isPaged = (): boolean => false): void {
    if (!this.#scene.world.runUntil(() => this.#hasMoved || isPaged(), forMs)) return;
    const { plan, notedCode, notServed } = this.#group ?? {};
    const what = this.#hasMoved ? `moves: ${plan?.reason}` : `pages: ${notedCode ?? notServed?.text}`;
    throw new Violation(NEEDLESS, `after ${this.#ageMs} ms, ${GROUP} ${what}`);
  }

  #staysQuietly(forMs: number): void {
    this.#stays(
      forMs,
      () => this.#group?.notServed !== undefined || BLOCKED.has(this.#group?.notedCode ?? null),
    );
  }

  /** `ageMs`: from the start of the round. */
  #movesBy(ageMs: number): void {
    if (!this.#scene.world.runUntil(() => this.#hasMoved, Math.max(1, ageMs - this.#ageMs)))
      throw new Violation(OVERDUE, `${GROUP} is still at ${this.#before.site} after ${this.#ageMs} ms`);
  }

  /** Waits until the group has long been served and ready. `site`: where it must be then. */
  #settle(site?: string): void {
    const { world, hosts } = this.#scene;
    let sinceMs = world.agenda.nowMs;
    demand(world, "S6 EveryPlanEnds", 90_000, `${GROUP} is served and ready`, () => {
      const { plan, ticket, notServed, notReady, failedSites } = this.#group ?? {};
      const isServed = plan?.status === "done" && hosts.open(GROUP)[0] === ticket?.site && !notServed;
      const areFollowing = hosts
        .databases(GROUP)
        .every((one) => one.site === ticket?.site || one.following === ticket?.site);
      if (!isServed || !areFollowing || notReady || failedSites?.length) sinceMs = world.agenda.nowMs;
      return world.agenda.nowMs - sinceMs >= CALM_MS;
    });
    const { ticket, lastEpoch = 0 } = this.#group ?? {};
    if (site !== undefined && ticket?.site !== site)
      throw new Violation(
        NEEDLESS,
        `${GROUP} has moved to ${ticket?.site}, although ${site} was back in time`,
      );
    this.#before = { site: ticket?.site ?? "", epoch: lastEpoch, atMs: world.agenda.nowMs };
  }
}
