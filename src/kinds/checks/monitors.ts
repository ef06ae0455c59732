/**
 * Shared by the checks that ask a monitoring server about the target.
 *
 * Only a clear answer counts. A server that is down, slow or without data says nothing of the target, so that is
 * `failed`, and never a reason to move.
 */

import type { ProbeResult } from "../../core/model/observation.js";
import { protectSecret } from "../../io/log/redact.js";
import { Deadline } from "../../io/net/deadline.js";
import { resolveSecret, SecretError } from "../../io/secrets/secret.js";
import type { ProbeOptions } from "./attempt.js";
import { decode } from "./http/decode.js";
import { HttpProber } from "./http/driver.js";
import { type ProbeResponse, quote } from "./http/response.js";
import type { HttpProbe } from "./http/spec.js";
import { type Monitor, secretOfMonitor } from "./spec.js";

/** Gets a path below the server's root. */
export type Get = (path: string, parameters: URLSearchParams) => Promise<ProbeResponse | ProbeResult>;

/** All requests share the one timeout. */
export function getFrom(
  spec: Monitor & { readonly kind: string },
  { timeoutMs, signal, lookup, onTls }: ProbeOptions,
): Get {
  const http = new HttpProber(lookup, onTls);
  const deadline = Deadline.in(timeoutMs);
  return async (path, parameters) => {
    const headers = await headersOf(spec);
    if ("kind" in headers) return headers;
    if (signal.aborted) return noOpinion("this witness is stopping");
    const request: HttpProbe = {
      kind: "http",
      url: `${spec.url.replace(/\/+$/, "")}${path}?${parameters}`,
      method: "GET",
      headers,
      // The body of an error says what is wrong with the query.
      expectStatus: [[200, 599]],
      expectBody: null,
      tls: spec.tls,
    };
    let got: ProbeResponse | undefined;
    const { text } = await http.run(request, Math.ceil(deadline.leftMs), signal, async (answer) => {
      // A proxy may compress only long answers, such as those of a failure.
      const decoded = await decode(answer.bytes, answer.coding);
      got = { ...answer, ...decoded, cut: answer.cut || decoded?.cut === true };
      return noOpinion("");
    });
    if (got === undefined) return noOpinion(`${spec.kind} gave no answer: ${text}`);
    return got.status === 401 || got.status === 403 ? refusedLogin(spec, got) : got;
  };
}

/** The secret is read each time, so it can be replaced without a restart. */
async function headersOf(spec: Monitor): Promise<Monitor["headers"] | ProbeResult> {
  const needed = secretOfMonitor(spec);
  if (needed === null) return spec.headers;
  try {
    const { bytes } = await resolveSecret(needed.ref, process.env, needed.form, "start");
    const user = spec.login?.user ?? null;
    if (user === null) return [...spec.headers, ["authorization", `Bearer ${bytes}`]];
    const encoded = Buffer.from(`${user}:${bytes}`).toString("base64");
    for (const form of [`${user}:${bytes}`, encoded]) protectSecret(form, JSON.stringify([user, needed.ref]));
    return [...spec.headers, ["authorization", `Basic ${encoded}`]];
  } catch (error) {
    if (!(error instanceof SecretError)) throw error;
    return { kind: "failed", text: `cannot log in: ${error.message}` };
  }
}

function refusedLogin({ login }: Monitor, { status, where, bytes }: ProbeResponse): ProbeResult {
  if (login === undefined)
    return noOpinion(
      `${where} asks for a login (HTTP ${status}): set \`secretFile\`, and \`user\` if it holds a password. It said ${quote(bytes.toString())}`,
    );
  const { user, secret } = login;
  const what = user === null ? "the token" : `the password of ${user}`;
  const place = secret.kind === "file" ? secret.path : `$${secret.name}`;
  return noOpinion(`${where} refused ${what} (HTTP ${status}): check ${place}, and the account's rights`);
}

export function invalidResponse(product: string, { status, where, bytes }: ProbeResponse): ProbeResult {
  return noOpinion(
    `HTTP ${status} from ${where} is not a valid ${product} answer: ${quote(bytes.toString())}`,
  );
}

export function noOpinion(text: string): ProbeResult {
  return { kind: "failed", text, ran: true };
}
