/**
 * DNS probe: one question, with recursion desired, so that it suits resolvers and authoritative servers alike. Any
 * error code, an empty answer, and a missing value are definite.
 */

import type { ProbeResult } from "../../../core/model/observation.js";
import { DnsError } from "../../../io/dns/error.js";
import { type QueryAnswer, queryDns } from "../../../io/dns-client/query.js";
import { oneLine } from "../../../io/log/printable.js";
import { formatHostPort, normalHostName } from "../../../io/net/host-port.js";
import { attempt, type ProbeOptions } from "../attempt.js";
import { classify } from "../classify.js";
import { resolve } from "../connect.js";
import type { CheckDriver } from "../driver.js";
import type { DnsProbe } from "./spec.js";

/** Asks, over UDP first. Never rejects. */
function probeDns(spec: DnsProbe, options: ProbeOptions): Promise<ProbeResult> {
  const where = formatHostPort(spec);
  return attempt({ ...options, where, stage: () => `no DNS answer from ${where}` }, (self) =>
    resolve(self, spec.host, options.lookup, (host) => {
      const ended = new AbortController();
      self.onEnd(() => ended.abort());
      // The attempt's own timer comes first.
      const queryOptions = { timeoutMs: 2 * options.timeoutMs, recursion: true, signal: ended.signal };
      queryDns(formatHostPort({ host, port: spec.port }), spec.name, spec.type, queryOptions).then(
        self.guard((answer) => self.end(evaluate(spec, answer, where, self.elapsedMs()))),
        self.guard((error: unknown) => self.end(classifyDns(error, where, self.elapsedMs()))),
      );
    }),
  );
}

function evaluate(
  { name, type, expect }: DnsProbe,
  answer: QueryAnswer,
  where: string,
  rttMs: number,
): ProbeResult {
  const query = `${name} ${type} at ${where}`;
  if (answer.rcode !== "NOERROR") return { kind: "definite", rttMs, text: `${query}: ${answer.rcode}` };
  // The owner may differ from the name: a CNAME leads there.
  const values = answer.answers.filter((record) => record.type === type).map(({ value }) => value);
  if (values.length === 0) return { kind: "definite", rttMs, text: `${query}: no such record` };
  const text = `${query}: ${oneLine(values.join(", "), 120)}`;
  const found = new Set(values.map((value) => plainValue(type, value)));
  const missing = expect.find((value) => !found.has(plainValue(type, value)));
  return missing === undefined
    ? { kind: "ok", rttMs, text }
    : { kind: "definite", rttMs, text: `${text}, expected ${oneLine(missing, 80)}` };
}

/** One spelling for values that mean the same. */
function plainValue(type: DnsProbe["type"], value: string): string {
  if (type === "CNAME" || type === "NS") return normalHostName(value);
  return type === "AAAA" && URL.canParse(`http://[${value}]`) ? new URL(`http://[${value}]`).host : value;
}

function classifyDns(error: unknown, where: string, rttMs: number): ProbeResult {
  if (!(error instanceof DnsError)) return classify(error, where, rttMs);
  const { code, syscall } = (error.cause ?? {}) as Partial<NodeJS.ErrnoException>;
  // Connecting a UDP socket sends nothing, so only this machine can have forbidden it.
  if (code === "EACCES" && syscall === "connect") return classify({ code }, where, rttMs);
  if (error.cause instanceof Error && error.code !== "dns_malformed")
    return classify(error.cause, where, rttMs);
  const text = oneLine(error.message);
  return error.code === "dns_timeout" ? { kind: "ambiguous", text } : { kind: "definite", rttMs, text };
}

export const dns: CheckDriver<DnsProbe> = { run: probeDns };
