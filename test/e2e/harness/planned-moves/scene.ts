/** Planned moves under load: the acts that every setup plays, and what must hold after each. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { siteId } from "../../../../src/core/base/ids.js";
import type { GroupReport } from "../../../../src/core/model/admin.js";
import type { Plan } from "../../../../src/core/model/state.js";
import { scaled } from "../../../support/scale.js";
import { until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";
import { act } from "../act.js";
import { DELAY_MS, other } from "../data/scene.js";
import { type Deployment, PLACES, type Written, withDeployment } from "../tickets/deployment.js";
import type { HostName, TicketsNetwork } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { addTo } from "./example-files.js";
import { Load } from "./load.js";
import { type LoadOptions, type Request, turnsOf, waitMs } from "./requests.js";

const MOVES = scaled(20, 2);

type HookedStep = "promote" | "route";

/** A witness's command that succeeds at once, except in `rollBack`, where it fails after that many seconds. */
export function failingHook(seconds: number): { readonly exec: readonly string[] } {
  const script = `test ! -e /run/fail-$POINTSMAN_STEP-$POINTSMAN_TO || { sleep ${seconds}; false; }`;
  return { exec: ["/bin/sh", "-c", script] };
}

export interface Setup {
  /** The service's port. */
  readonly port: number;
  /** Machines for proxies, which are numbered from 4. */
  readonly others: number;
  /** What is added to the cluster's configuration. */
  readonly cluster: (network: TicketsNetwork) => object;
  /** Starts service and proxies, and changes the agents' files. */
  readonly setUp: (on: Deployment) => Promise<void>;
  readonly load: (network: TicketsNetwork) => LoadOptions;
  /** A further judge of each act. `turns`: the sites in the order in which they served. */
  readonly check?: (requests: readonly Request[], turns: readonly HostName[]) => Promise<void> | void;
  /** Ends what would outlive the deployment. */
  readonly tearDown?: (on: Deployment) => Promise<void>;
}

export class MovesScene {
  readonly on: Deployment;
  primary: HostName = "a";
  readonly #t: TestContext;
  readonly #setup: Setup;

  constructor(t: TestContext, on: Deployment, setup: Setup) {
    this.on = on;
    this.#t = t;
    this.#setup = setup;
  }

  /** Runs `body` under load. No request may fail, and the sites must serve in turn, once for each of `moves`. */
  act(name: string, moves: number, body: (load: Load) => Promise<void>): Promise<void> {
    return act(this.#t, name, async () => {
      const first = this.primary;
      const load = await this.startLoad();
      await body(load);
      await load.served(this.primary);
      await load.finish();
      const requests = load.ofClients;
      const failed = requests.filter(({ error }) => error !== undefined);
      const longestMs = Math.max(...requests.map(waitMs));
      this.#t.diagnostic(
        `${name}: ${failed.length} of ${requests.length} failed, longest wait ${longestMs} ms`,
      );
      assert.deepEqual(failed.slice(0, 10), []);
      const turns = Array.from({ length: moves + 1 }, (_, at) => (at % 2 === 0 ? first : other(first)));
      assert.deepEqual(turnsOf(load.requests), turns);
      await this.#setup.check?.(load.requests, turns);
    });
  }

  /** Resolves when the group is ready, and the load is in full swing. */
  async startLoad(): Promise<Load> {
    await this.ready();
    await this.on.lead("c");
    const load = new Load(this.on.network, this.#setup.load(this.on.network));
    await Promise.all([load.served(this.primary, "slow"), load.served(this.primary, "probe")]);
    return load;
  }

  ready(): Promise<GroupReport> {
    return this.on.report(
      `the group is ready at ${this.primary}`,
      ({ group: { ticket, plan }, readiness }) =>
        ticket.site === this.primary && plan?.status === "done" && readiness?.state === "ready",
    );
  }

  /** Orders a switchover to the standby, and returns its epoch. */
  async beginMove(): Promise<number> {
    const before = (await this.ready()).group.ticket.epoch;
    const to = siteId(other(this.primary));
    const order = async (): Promise<number> => {
      // An earlier request may have been accepted without an answer.
      const plan = (await this.on.status("c")).groups[0]?.group.plan;
      if (plan != null && plan.epoch > before) return plan.epoch;
      const answer = await this.on.ask("c", {
        kind: "switchover",
        group: GROUP,
        to,
        by: "operator",
        reason: "test",
      });
      return (answer.kind === "accepted" && answer.epoch) || assert.fail(JSON.stringify(answer));
    };
    return until(`a switchover to ${to} is accepted`, order, { everyMs: 250 });
  }

  /** Waits until that plan or a later one is done. It must be of that kind. */
  async ended(epoch: number, kind: Plan["kind"]): Promise<Plan> {
    const look = async (): Promise<Plan> => {
      const plan = (await this.on.status(other(this.primary))).groups[0]?.group.plan;
      return plan?.status === "done" && plan.epoch >= epoch ? plan : assert.fail(JSON.stringify(plan));
    };
    const plan = await until(`the plan of epoch ${epoch} ends`, look, { everyMs: 200 });
    assert.equal(plan.kind, kind, JSON.stringify(plan));
    this.primary = plan.to as string as HostName;
    return plan;
  }

  /** Plays a switchover in which that step's `failingHook` fails. */
  async rollBack(step: HookedStep): Promise<void> {
    const files = PLACES.map((place) =>
      this.on.host(place).outside(`/run/fail-${step}-${other(this.primary)}`),
    );
    for (const file of files) writeFileSync(file, "");
    await this.ended(await this.beginMove(), "rollback");
    for (const file of files) rmSync(file);
  }
}

async function moveRepeatedly(scene: MovesScene, load: Load): Promise<void> {
  for (let count = 0; count < MOVES; count++) {
    await scene.ended(await scene.beginMove(), "switchover");
    await Promise.all([load.served(scene.primary), load.caughtUp()]);
  }
}

async function killLeader(scene: MovesScene, load: Load): Promise<void> {
  const epoch = await scene.beginMove();
  await load.paused();
  await scene.on.witness("c").powerOff();
  const { steps } = await scene.ended(epoch, "switchover");
  const leaderOf = (name: string): unknown => steps.find(({ step }) => step === name)?.by;
  assert.equal(leaderOf("precheck"), "w-c");
  assert.notEqual(leaderOf("route"), "w-c", "the leader was killed too late");
  await scene.on.witness("c").start();
}

/** Plays the common acts, and then `further`. */
export function playMoves(
  t: TestContext,
  setup: Setup,
  further?: (scene: MovesScene) => Promise<void>,
): Promise<void> {
  const edit = (document: Written, network: TicketsNetwork): void => {
    const promote = failingHook(0);
    // The client check that `init` wrote is for a virtual address without a proxy.
    const group = { stability: "1s", promote, steps: { promote: { limit: 1 } }, client: undefined };
    addTo(document, { groups: { [GROUP]: group } });
    addTo(document, setup.cluster(network));
  };
  const options = { root: THIS, delayMs: DELAY_MS, others: setup.others, service: setup, edit };
  return withDeployment(options, async (on) => {
    const scene = new MovesScene(t, on, setup);
    try {
      await scene.act(`${MOVES} planned moves`, MOVES, (load) => moveRepeatedly(scene, load));
      await scene.act("a rollback after the fence", 0, () => scene.rollBack("promote"));
      await scene.act("the leader is killed during the pause", 1, (load) => killLeader(scene, load));
      await further?.(scene);
    } finally {
      await setup.tearDown?.(on);
    }
  });
}
