/** The program of the dashboard's thread: it keeps a copy of the witness's last reading, and renders it when asked. */
import { parentPort } from "node:worker_threads";
import { type Change, Copy } from "./copy.js";
import { type FrameBytes, type Reading, Renderer, type Topic } from "./renderer.js";

/** `frame` comes after the last change of a reading, and is the first to use that reading. */
export type Task = { readonly kind: "frame" } | { readonly kind: "detail" | "move"; readonly topic: Topic };

/** By kind of task. */
export interface Results {
  /** `tookMs`: how long the thread worked on it. */
  readonly frame: FrameBytes & { readonly tookMs: number };
  readonly detail: ReturnType<Renderer["detail"]>;
  readonly move: ReturnType<Renderer["move"]>;
}

/** One for each task, in their order. */
export type Reply = { readonly result: Results[Task["kind"]] } | { readonly error: unknown };

const copy = new Copy<Reading>();
let reading: Reading;
const renderer = new Renderer(() => reading);

function reply(message: Reply, transfer: ArrayBuffer[] = []): void {
  parentPort?.postMessage(message, transfer);
}

function perform(task: Task): void {
  if (task.kind !== "frame") return reply({ result: renderer[task.kind](task.topic) });
  const fromMs = performance.now();
  reading = copy.finish();
  const { whole, changes } = renderer.frame();
  reply({ result: { whole, changes, tookMs: performance.now() - fromMs } }, [whole.buffer, changes.buffer]);
}

parentPort?.on("message", (message: Change | Task) => {
  // A change that fails leaves the copy wrong, so its error ends the thread.
  if ("path" in message) return copy.apply(message);
  try {
    perform(message);
  } catch (error) {
    reply({ error });
  }
});
