/** People who watch the leader's dashboard during `npm run bench -- scale`, and what they cost it. */
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { WITNESSES } from "../../e2e/harness/document.js";
import type { Scene } from "./scene.js";

export interface ViewerFigures {
  readonly viewers: number;
  /** While they watched a cluster at rest; those during a loss are counted with the loss. */
  readonly electionsAtRest: number;
  /** How often work for them held the event loop, at the witnesses that still run. */
  readonly slices: number;
  readonly longestSliceMs: number;
  readonly busySeconds: number;
  /** The same three for the time in which the thread ran on a core: the rest is waiting for one. */
  readonly longestSliceCpuMs: number;
  readonly cpuSeconds: number;
  /** The longest that an open stream brought nothing; a page calls its data old after 6 s. */
  readonly longestSilenceSeconds: number;
}

/** Every fourth looks at a group of its own, the others at the overview. They follow the lead to another witness. */
export class Viewers {
  readonly #scene: Scene;
  readonly #watching: Promise<void>[];
  #isOver = false;
  #longestSilenceMs = 0;
  #elections = 0;
  /** By viewer: the last event that had an overview. */
  readonly #latest = new Map<number, string>();

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#watching = Array.from({ length: scene.options.viewers }, (_, at) =>
      this.#watch(at, at % 4 === 0 ? `?group=${scene.groups[at % scene.groups.length]}` : ""),
    );
  }

  /** Counts the elections while `work` runs. */
  async atRest<T>(work: () => Promise<T>): Promise<T> {
    const termAt = async (id: string): Promise<number> => {
      const filter = { groups: this.#scene.groups.slice(0, 1) };
      const answer = await this.#scene.cluster.ask(id, { kind: "status", linearizable: false, filter });
      return answer.kind === "status" ? answer.status.raft.term : Number.NaN;
    };
    // A busy follower may not yet know of a transfer that the benchmark itself has just asked for.
    const term = async (): Promise<number> => Math.max(...(await Promise.all(WITNESSES.map(termAt))));
    const before = await term();
    const result = await work();
    this.#elections += (await term()) - before;
    return result;
  }

  /** Whether every viewer has got this text in its latest overview. */
  allSee(text: string): boolean {
    return this.#watching.every((_, at) => this.#latest.get(at)?.includes(text) === true);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#watching);
  }

  async end(): Promise<ViewerFigures> {
    await this.stop();
    const { cluster, metricsOf } = this.#scene;
    const running = WITNESSES.filter((id) => cluster.isRunning(id));
    const texts = await Promise.all(
      running.map(async (id) => (await fetch(`http://${metricsOf(id)}/metrics`)).text()),
    );
    const all = (name: string): number[] =>
      texts.map((text) => Number(text.split(`\npointsman_dashboard_${name} `)[1]?.split("\n")[0] ?? 0));
    const sum = (name: string): number => all(name).reduce((total, value) => total + value);
    const slices = sum("slice_seconds_count");
    return {
      viewers: this.#watching.length,
      electionsAtRest: this.#elections,
      slices,
      longestSliceMs: 1000 * Math.max(...all("longest_slice_seconds")),
      busySeconds: sum("slice_seconds_sum"),
      longestSliceCpuMs: 1000 * Math.max(...all("longest_slice_cpu_seconds")),
      cpuSeconds: sum("slice_cpu_seconds_sum"),
      longestSilenceSeconds: this.#longestSilenceMs / 1000,
    };
  }

  async #watch(viewer: number, query: string): Promise<void> {
    const { progress, dashboardOf } = this.#scene;
    while (!this.#isOver) {
      const { leader } = progress;
      let isOpen = true;
      let heardMs: number | null = null;
      const stream = get(
        `http://${dashboardOf(leader ?? "w-c")}/api/events${query}`,
        { agent: false },
        (answer) => {
          let unread = "";
          answer.setEncoding("utf8").on("data", (text: string) => {
            const events = (unread + text).split("\n\n");
            unread = events.pop() ?? "";
            const latest = events.findLast((event) => event.includes('"overview":'));
            if (latest !== undefined) this.#latest.set(viewer, latest);
            this.#longestSilenceMs = Math.max(
              this.#longestSilenceMs,
              performance.now() - (heardMs ?? performance.now()),
            );
            heardMs = performance.now();
          });
        },
      );
      stream
        .on("error", () => {})
        .on("close", () => {
          isOpen = false;
        });
      do await sleep(250);
      while (isOpen && !this.#isOver && progress.leader === leader);
      stream.destroy();
    }
  }
}
