/**
 * Shared by the checks that ask a monitoring server about the target.
 *
 * Only a clear answer counts. A server that is down, slow or without data says nothing of the target, so that is
 * `failed`, and never a reason to move.
 */

import type { ProbeResult } from "../../core/model/observation.js";
import { Deadline } from "../../io/net/deadline.js";
import type { ProbeOptions } from "./attempt.js";
import { decode } from "./http/decode.js";
import { HttpProber } from "./http/driver.js";
import { type Answer, quote } from "./http/response.js";
import type { HttpProbe } from "./http/spec.js";
import type { Monitor } from "./spec.js";

/** Gets a path below the server's root. */
export type Get = (path: string, parameters: URLSearchParams) => Promise<Answer | ProbeResult>;

/** All requests share the one timeout. */
export function getFrom(
  spec: Monitor & { readonly kind: string },
  { timeoutMs, signal, lookup }: ProbeOptions,
): Get {
  const http = new HttpProber(lookup);
  const deadline = Deadline.in(timeoutMs);
  return async (path, parameters) => {
    const request: HttpProbe = {
      kind: "http",
      url: `${spec.url.replace(/\/+$/, "")}${path}?${parameters}`,
      method: "GET",
      headers: spec.headers,
      // The body of an error says what is wrong with the query.
      expectStatus: [[200, 599]],
      expectBody: null,
      tls: spec.tls,
    };
    let got: Answer | undefined;
    const { text } = await http.run(request, Math.ceil(deadline.leftMs), signal, async (answer) => {
      // A proxy may compress only long answers, such as those of a failure.
      const decoded = await decode(answer.bytes, answer.coding);
      got = { ...answer, ...decoded, cut: answer.cut || decoded?.cut === true };
      return noOpinion("");
    });
    return got ?? noOpinion(`${spec.kind} gave no answer: ${text}`);
  };
}

export function invalidResponse(product: string, { status, where, bytes }: Answer): ProbeResult {
  return noOpinion(
    `HTTP ${status} from ${where} is not a valid ${product} answer: ${quote(bytes.toString())}`,
  );
}

export function noOpinion(text: string): ProbeResult {
  return { kind: "failed", text, ran: true };
}
