/** From a check as it was written (probe-schema.ts) to its `ProbeSpec`, with all defaults filled in. */
import type { HttpProbe, ProbeSpec, ProbeTls, SingleProbe, VerifyProbe } from "../core/model/config.js";
import { type HostPort, readHostPort } from "../io/net/host-port.js";
import { DEFAULTS } from "../schema/defaults.js";
import type { ProbeSection, SingleSection, TlsSection } from "./probe-schema.js";

/** The long form of a kind that also has a short one; `Key` is one of the keys that only the long one has. */
type Long<Kind extends keyof ProbeSection, Key extends string> = Extract<
  NonNullable<ProbeSection[Kind]>,
  { [K in Key]?: unknown }
>;

/** The schema has seen to it that exactly one kind is there. */
export function buildProbe(target: ProbeSection): ProbeSpec {
  if (target.heartbeat !== undefined) return { kind: "heartbeat", name: target.heartbeat.name };
  const listedAs = (["any", "all", "of"] as const).find((key) => target[key] !== undefined);
  if (listedAs === undefined) return buildSingleProbe(target);
  const written: readonly (SingleSection & { readonly weight?: number | undefined })[] =
    target[listedAs] ?? [];
  const parts = written.map((part) => ({ probe: buildSingleProbe(part), weight: part.weight ?? 1 }));
  const atLeast = target.atLeast ?? (listedAs === "all" ? parts.length : 1);
  return { kind: "combined", listedAs, atLeast, parts };
}

function buildSingleProbe(target: SingleSection): SingleProbe {
  const { dns, icmp, prometheus, alertmanager } = target;
  if (target.exec !== undefined) {
    const exec: Long<"exec", "expectExit"> = target.exec;
    const [expectExit = 0, ...others] = new Set(exec.expectExit);
    // A single code stands in the log as it always did, so that older releases can read it.
    const also = others.length === 0 ? {} : { alsoExpectExit: others };
    return { kind: "exec", command: exec.command, expectExit, ...also };
  }
  if (target.grpc !== undefined) {
    const { address, service = "", tls }: Long<"grpc", "service"> = target.grpc;
    return { kind: "grpc", ...addressOf(address), service, tls: tls ? buildTls(tls) : null };
  }
  if (dns !== undefined) {
    const { server, name, type = "A", expect = [] } = dns;
    return { kind: "dns", ...addressOf(server), name, type, expect };
  }
  if (icmp !== undefined) return { kind: "icmp", host: icmp };
  if (prometheus !== undefined) {
    const { query, above = null, below = null, for: forMs = 0 } = prometheus;
    return { kind: "prometheus", ...buildMonitor(prometheus), query, above, below, forMs };
  }
  if (alertmanager !== undefined) {
    const { alert, labels = {} } = alertmanager;
    return { kind: "alertmanager", ...buildMonitor(alertmanager), alert, labels: Object.entries(labels) };
  }
  return buildNetProbe(target);
}

/** The kinds that `verify` has too. */
export function buildNetProbe(target: Pick<ProbeSection, "http" | "tcp">): VerifyProbe {
  if (target.http !== undefined) {
    const http: Long<"http", "method"> = target.http;
    return {
      kind: "http",
      url: http.url,
      method: http.method ?? DEFAULTS.http.method,
      headers: Object.entries(http.headers ?? {}),
      expectStatus: http.expectStatus ?? DEFAULTS.http.expectStatus,
      expectBody: buildBody(http.expectBody),
      tls: buildTls(http.tls),
    };
  }
  const { address, send, expect, tls }: Long<"tcp", "send"> = target.tcp ?? { address: "" };
  return {
    kind: "tcp",
    ...addressOf(address),
    ...(send === undefined ? {} : { send: send.endsWith("\n") ? send : `${send}\r\n` }),
    ...(expect === undefined ? {} : { expect }),
    ...(tls ? { tls: buildTls(tls) } : {}),
  };
}

function addressOf(written: string): HostPort {
  const address = readHostPort(written);
  return typeof address === "string" ? { host: "", port: 0 } : { host: address.host, port: address.port };
}

function buildTls(tls: TlsSection | undefined): ProbeTls {
  const { verify = true, caFile = null, serverName = null } = typeof tls === "object" ? tls : {};
  return { verify, caFile, serverName };
}

function buildMonitor(
  section: NonNullable<ProbeSection["prometheus" | "alertmanager"]>,
): Pick<HttpProbe, "url" | "headers" | "tls"> {
  return { url: section.url, headers: Object.entries(section.headers ?? {}), tls: buildTls(section.tls) };
}

function buildBody(body: Long<"http", "method">["expectBody"]): HttpProbe["expectBody"] {
  if (body === undefined) return null;
  if (body.contains !== undefined) return { kind: "contains", text: body.contains };
  if (body.matches !== undefined) return { kind: "matches", pattern: body.matches };
  return { kind: "json", path: body.json ?? "", equals: body.equals ?? null };
}
