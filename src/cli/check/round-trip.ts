/**
 * The round trip to an address, measured by the TCP handshake: one packet there and one back, no permission needed.
 */
import { performance } from "node:perf_hooks";
import { dial } from "../../io/net/dial.js";
import { parseAddress } from "../../protocol/transport/address.js";

const SAMPLES = 5;
const TIMEOUT_MS = 2_000;

/** The median of a few handshakes in ms, or why none succeeded. `address` is `host:port`. */
export async function measureConnectRtt(address: string): Promise<number | { readonly problem: string }> {
  const rtts: number[] = [];
  let problem = "no answer";
  for (let sample = 0; sample < SAMPLES; sample++) {
    const result = await handshake(address);
    if (typeof result === "number") rtts.push(result);
    else {
      problem = result;
      if (rtts.length === 0) break;
    }
  }
  const median = rtts.sort((a, b) => a - b)[Math.floor(rtts.length / 2)];
  return median === undefined ? { problem } : Math.round(median * 1000) / 1000;
}

function handshake(address: string): Promise<number | string> {
  const to = parseAddress(address, "peer");
  return new Promise((resolve) => {
    const begun = performance.now();
    const timer = setTimeout(() => {
      stop();
      resolve(`no answer within ${TIMEOUT_MS} ms`);
    }, TIMEOUT_MS);
    const stop = dial({ to, timeoutMs: TIMEOUT_MS }, (result) => {
      clearTimeout(timer);
      if (result instanceof Error) resolve((result as NodeJS.ErrnoException).code ?? result.message);
      else {
        result.destroy();
        resolve(performance.now() - begun);
      }
    });
  });
}

/** The addresses that accept a connection. */
export async function answering(addresses: readonly string[]): Promise<string[]> {
  const times = await Promise.all(addresses.map(measureConnectRtt));
  return addresses.filter((_, at) => typeof times[at] === "number");
}
