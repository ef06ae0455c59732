/** Sends a beat to every address, because a single witness could fail before relaying it. */
import { setTimeout as sleep } from "node:timers/promises";
import { Deadline } from "../io/net/deadline.js";
import { isRefusal } from "../protocol/admin/requests.js";
import { connectAny } from "./connect.js";
import { errorOfRefusal } from "./error.js";
import { Failures } from "./failures.js";
import type { Settings } from "./settings.js";

export interface BeatResult {
  /** The witnesses that accepted the beat; at least one. */
  readonly witnesses: readonly string[];
}

/** Maximum wait for the others once one witness has the beat: a dead site must not slow the sender. Unit: ms. */
const OTHERS_MS = 300;

/** Throws `AdminError` if no witness accepted it. */
export async function sendBeat(settings: Settings, name: string): Promise<BeatResult> {
  const { AdminClientError } = await import("./connection.js");
  const deadline = Deadline.in(settings.timeout);
  const failures = new Failures(settings.address);
  const witnesses = new Set<string>();
  const enough = new AbortController();
  const { signal } = enough;
  const send = async (address: string): Promise<void> => {
    const connection = await connectAny([address], deadline.leftMs, signal, settings);
    signal.addEventListener("abort", () => connection.close());
    const answer = await connection.beat(name, deadline.leftMs);
    if (isRefusal(answer)) return void failures.add(address, errorOfRefusal(answer));
    witnesses.add(answer.witness);
    sleep(OTHERS_MS, null, { signal }).then(
      () => enough.abort(),
      () => {},
    );
  };
  const sendOrNote = (address: string): Promise<void> =>
    send(address).catch((error: unknown) => {
      if (!(error instanceof AdminClientError)) throw error;
      failures.addSilence(address, error);
    });
  try {
    await Promise.all(settings.address.map(sendOrNote));
  } finally {
    enough.abort();
  }
  if (witnesses.size === 0) throw failures.worst();
  return { witnesses: [...witnesses].sort() };
}
