/**
 * The `Exercise` stream: no-op entries go through full replication, and each is answered when it is applied. The
 * responses from one event loop turn are batched into one message, because a message costs as much as many responses.
 *
 * Backpressure bounds both directions: while `OUTSTANDING_MAX` requests are pending, or the client is not reading
 * responses, the stream is paused and HTTP/2 flow control holds the client back. A refusal is a response and does not
 * end the stream. When the stream ends, the signal cancels pending requests in the backend.
 */

import { setMaxListeners } from "node:events";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { type AdminResponse, type ExerciseRequest, type Refusal, refuse } from "../../core/model/admin.js";
import { type GrpcStatus, internalStatus, toGrpcStatus } from "../../protocol/admin/grpc-status.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";
import type { StreamHooks } from "./watch.js";

/** Maximum number of pending requests per stream. */
const OUTSTANDING_MAX = 256;
/** Largest `data`. Unit: bytes. */
const DATA_BYTES_MAX = 16 * 1024;

/** Executes exercise requests. */
export interface ExerciseBackend {
  request(request: ExerciseRequest, signal: AbortSignal): Promise<AdminResponse>;
}

/** A running exercise, which the server ends on shutdown. */
export interface Exercise {
  /** Ends the stream with a refusal; pending requests stay unanswered. */
  end(refusal: Refusal): void;
}

/** Serves one exercise until either side ends it; no hook is called before this returns. */
export function serveExercise(
  call: ServerDuplexStream<WireObject, WireObject>,
  backend: ExerciseBackend,
  hooks: StreamHooks,
): Exercise {
  const gone = new AbortController();
  // Each request listens until it is answered.
  setMaxListeners(OUTSTANDING_MAX + 1, gone.signal);
  let outstanding = 0;
  /** Received but not started: one message may hold more requests than the window. */
  let backlog: unknown[] = [];
  let answers: WireObject[] = [];
  let blocked = false;
  let halfClosed = false;
  let ended = false;

  function stop(): void {
    if (ended) return;
    ended = true;
    gone.abort();
    hooks.onEnd();
  }

  function fail(error: GrpcStatus): void {
    if (ended) return;
    stop();
    call.emit("error", error);
  }

  function answer(tag: unknown, response: AdminResponse): void {
    outstanding -= 1;
    if (ended) return;
    // A microtask queued now runs after the other responses of this turn have been added.
    if (answers.length === 0) queueMicrotask(flush);
    answers.push({ tag, ...outcomeOf(response) });
  }

  function flush(): void {
    if (ended) return;
    blocked = !call.write({ answers });
    answers = [];
    proceed();
  }

  /** Resumes reading when there is room, and ends the stream once every request is answered. */
  function proceed(): void {
    while (!ended && outstanding < OUTSTANDING_MAX) {
      const [next] = backlog.splice(0, 1);
      if (next === undefined) break;
      begin(next as WireObject);
    }
    if (ended) return;
    if (halfClosed && outstanding === 0 && answers.length === 0) {
      stop();
      call.end();
    } else if (blocked || outstanding >= OUTSTANDING_MAX) call.pause();
    else if (call.isPaused()) call.resume();
  }

  function onRequests({ requests }: WireObject): void {
    if (Array.isArray(requests)) backlog = backlog.concat(requests);
    proceed();
  }

  function begin({ tag, data }: WireObject): void {
    outstanding += 1;
    if (!(data instanceof Uint8Array) || data.length > DATA_BYTES_MAX) {
      answer(tag, tooLarge(data instanceof Uint8Array ? data.length : 0));
      return;
    }
    const text = Buffer.from(data.buffer, data.byteOffset, data.length).toString("base64");
    backend.request({ kind: "exercise", data: text }, gone.signal).then(
      (response) => answer(tag, response),
      (error: unknown) => {
        hooks.onFault(error);
        fail(internalStatus());
      },
    );
  }

  call.on("data", onRequests);
  call.on("drain", () => {
    blocked = false;
    proceed();
  });
  call.once("end", () => {
    halfClosed = true;
    proceed();
  });
  call.once("cancelled", stop);
  call.once("close", stop);
  call.once("error", stop);
  return { end: (refusal) => fail(toGrpcStatus(refusal)) };
}

function outcomeOf(response: AdminResponse): WireObject {
  switch (response.kind) {
    case "accepted":
      return { index: response.index };
    case "refused": {
      const { code, message, leader } = response;
      return { refused: leader === null ? { code, message } : { code, message, leader } };
    }
    default:
      throw new Error(`an exercise was answered with ${response.kind}`);
  }
}

function tooLarge(bytes: number): Refusal {
  return refuse("invalid", `data has ${bytes} bytes: give at most ${DATA_BYTES_MAX}`);
}
