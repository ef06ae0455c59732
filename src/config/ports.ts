/** Ports as people write them: `443`, `443/udp` or `8000-8099`. Pure. */
import type { ReportedPorts } from "../core/model/agents/agent.js";
import { REPORTED_PORTS_MAX } from "../io/limits/peers.js";
import type { Port, PortFence, PortRange } from "./host-config.js";

export type { Port };

/** Null: it is neither a port nor a range. */
export function readRange(text: string): PortRange | null {
  const [, first, last = first, protocol] = /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp))?$/.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last)];
  const isValid = from >= 1 && from <= to && to <= 65_535;
  return isValid ? { protocol: protocol === "udp" ? "udp" : "tcp", from, to } : null;
}

/** Skips what it cannot read, which a later release may have sent. */
export function rangesIn(words: readonly string[] = []): PortRange[] {
  return words.flatMap((word) => readRange(word) ?? []);
}

export function rangeOf({ protocol, port }: Port): PortRange {
  return { protocol, from: port, to: port };
}

export function formatRange({ protocol, from, to }: PortRange): string {
  return `${from === to ? from : `${from}-${to}`}${protocol === "udp" ? "/udp" : ""}`;
}

export function formatPort(port: Port): string {
  return formatRange(rangeOf(port));
}

/** Sorted, and each once, as in "80, 443, 443/udp". */
export function formatRanges(ranges: readonly PortRange[]): string {
  return [...new Set(inOrder(ranges).map(formatRange))].join(", ");
}

export function inOrder(ranges: readonly PortRange[]): PortRange[] {
  return ranges.toSorted((one, other) => one.from - other.from || one.protocol.localeCompare(other.protocol));
}

export function covers(ranges: readonly PortRange[], { protocol, port }: Port): boolean {
  return ranges.some((one) => one.protocol === protocol && one.from <= port && port <= one.to);
}

export function overlaps(ranges: readonly PortRange[], { protocol, from, to }: PortRange): boolean {
  return ranges.some((one) => one.protocol === protocol && one.from <= to && from <= one.to);
}

/** Those under `tcp` and `udp`: a check or a person has named them. */
export function namedPorts({ ports, assumed = [] }: PortFence): PortRange[] {
  return ports.filter((one) => !overlaps(assumed, one));
}

/** Undefined if the fence is too long for a report. */
export function reportedPorts(fence: PortFence): ReportedPorts | undefined {
  const { assumed = [], open = [], allow } = fence;
  const report = {
    named: namedPorts(fence).map(formatRange),
    assumed: assumed.map(formatRange),
    open: open.map(formatRange),
    allow,
  };
  return Object.values(report).flat().length <= REPORTED_PORTS_MAX ? report : undefined;
}
