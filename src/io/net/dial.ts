/**
 * Connects to a name that may have several addresses, following RFC 8305 ("Happy Eyeballs"): the first to answer wins.
 *
 * Node does this too, but abandons every address except the last after 250 ms, so a host behind a high-latency link, or
 * one lost packet, looks unreachable. Here an unanswered attempt continues while the next address is tried, and has all
 * of the caller's time.
 */
import { ADDRCONFIG, type LookupAddress, lookup as lookupByNode } from "node:dns";
import { connect, isIP, type LookupFunction, type Socket } from "node:net";
import { ADDRESSES_MAX } from "../limits/dns.js";
import type { HostPort } from "./host-port.js";

/** Delay before each further address is tried (RFC 8305, section 5). Unit: ms. */
const HEAD_START_MS = 250;

export interface DialOptions {
  /** A host, or the path of a unix socket. */
  readonly to: HostPort | { readonly path: string };
  /** Default: node's own. */
  readonly lookup?: LookupFunction;
  /**
   * How long the caller waits. The caller cancels the dial itself; this only determines how soon the last address must
   * be tried.
   */
  readonly timeoutMs: number;
}

/**
 * Calls `done` once, never before it returns: with a socket that is connected, which the caller then owns, or with the
 * error when every address has refused. Returns the function that cancels the dial without calling `done`.
 */
export function dial(
  { to, lookup, timeoutMs }: DialOptions,
  done: (end: Socket | Error) => void,
): () => void {
  const endAt = performance.now() + timeoutMs;
  const open = new Set<Socket>();
  const errors: Error[] = [];
  let waiting: (() => Socket)[] = [];
  let headStartMs = 0;
  let timer: NodeJS.Timeout | undefined;
  let isOver = false;

  const stop = (): void => {
    isOver = true;
    clearTimeout(timer);
    for (const socket of open) socket.destroy();
    open.clear();
  };
  const end = (result: Socket | Error): void => {
    if (isOver) return;
    if (!(result instanceof Error)) open.delete(result);
    stop();
    done(result);
  };
  const tryNext = (): void => {
    const start = waiting.shift();
    if (start === undefined) return;
    const socket = start();
    open.add(socket);
    socket.on("connect", () => end(socket));
    // This handler stays, because an abandoned socket may still emit errors.
    socket.on("error", (error) => {
      if (isOver) return;
      open.delete(socket);
      errors.push(error);
      clearTimeout(timer);
      if (waiting.length > 0) tryNext();
      else if (open.size === 0) end(joinErrors(errors));
    });
    if (waiting.length > 0) timer = setTimeout(tryNext, headStartMs);
  };
  const begin = (starts: (() => Socket)[]): void => {
    waiting = starts;
    headStartMs = Math.min(HEAD_START_MS, Math.max(0, endAt - performance.now()) / starts.length);
    tryNext();
  };

  if ("path" in to) begin([() => connect({ path: to.path })]);
  else if (isIP(to.host) !== 0) begin([() => connect({ ...to, noDelay: true })]);
  else
    (lookup ?? lookupByNode)(to.host, { all: true, hints: ADDRCONFIG }, (error, found) => {
      if (isOver) return;
      if (error !== null) end(error);
      else
        begin(
          alternate(found as LookupAddress[]).map((host) => () => connect({ ...to, host, noDelay: true })),
        );
    });
  return stop;
}

/**
 * In the resolver's order, but IPv6 and IPv4 alternating, so that if one family is unreachable the other is tried next.
 */
function alternate(addresses: readonly LookupAddress[]): string[] {
  const [first] = addresses;
  const one = addresses.filter(({ family }) => family === first?.family);
  const other = addresses.filter(({ family }) => family !== first?.family);
  const turns = one.length > other.length ? one : other;
  const all = turns.flatMap((_, at) => [one[at], other[at]]);
  return all.flatMap((found) => found?.address ?? []).slice(0, ADDRESSES_MAX);
}

/** A single error as it is; otherwise all of them, with the code of the first. */
function joinErrors(errors: readonly Error[]): Error {
  const [first] = errors;
  if (first !== undefined && errors.length === 1) return first;
  const { code } = first as NodeJS.ErrnoException;
  return Object.assign(new AggregateError(errors, errors.map(({ message }) => message).join("; ")), { code });
}
