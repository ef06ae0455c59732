/** The program of the dashboard's thread: connects its port (http.ts) to the witness in the main thread. */
import { parentPort, workerData } from "node:worker_threads";
import { refusedConnections } from "../../io/listener/refusals.js";
import type { ServerCredentials } from "../../io/tls/acceptor.js";
import { serveHttp } from "./http.js";
import type { AskWitness, Settings, ToMain, ToWorker } from "./messages.js";
import type { Reading } from "./renderer.js";
import { Copy } from "./thread-copy.js";

/** Refused connections reach the metrics within this time. Unit: ms. */
const COUNT_MS = 1000;

const copy = new Copy<Reading>();
const tlsFiles: { current: ServerCredentials | null } = { current: null };
const waiting = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>();
let lastId = 0;

function post(message: ToMain): void {
  parentPort?.postMessage(message);
}

const ask: AskWitness = (name, ...args) =>
  new Promise((resolve, reject) => {
    post({ kind: "call", id: ++lastId, name, args });
    waiting.set(lastId, { resolve, reject });
  });

parentPort?.on("message", (message: ToWorker) => {
  switch (message.kind) {
    case "result":
      waiting.get(message.id)?.resolve(message.result);
      return void waiting.delete(message.id);
    case "error":
      waiting.get(message.id)?.reject(new Error(message.error));
      return void waiting.delete(message.id);
    case "change":
      // A change that fails leaves the copy wrong, so its error ends the thread.
      return copy.apply(message.change);
    case "credentials":
      tlsFiles.current = message.credentials;
      return;
    case "close":
      // In a worker this ends only the thread, and closes its sockets.
      process.exit();
  }
});

setInterval(() => {
  for (const connections of refusedConnections.values()) void ask("countRefused", connections);
  refusedConnections.clear();
}, COUNT_MS);

await serveHttp(workerData as Settings, { ask, copy, tlsFiles });
post({ kind: "listening" });
