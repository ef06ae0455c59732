/**
 * ICMP probe: one echo request by the system's `ping`, because Node.js has no ICMP sockets. A host never refuses an
 * echo request, so the only failure is silence.
 */

import type { ProbeResult } from "../../../core/model/observation.js";
import { baseEnvironment, type CommandResult, runCommand } from "../../../io/exec/run-command.js";
import { oneLine } from "../../../io/log/printable.js";
import { attempt, type ProbeOptions } from "../attempt.js";
import { resolve } from "../connect.js";
import type { CheckDriver } from "../driver.js";
import type { IcmpProbe } from "./spec.js";

/** How far `ping` may exceed its timeout, including its startup. Unit: ms. */
const START_MS = 1000;

/** The time allowed for starting a `ping` that has to be killed. Unit: ms. */
const KILLED_START_MS = 100;
/** The first iputils that takes a fraction for -W. Earlier ones read 0.5 as "for ever", and other pings refuse it. */
const FRACTIONS_SINCE = 20190324;

/** Whether this machine's `ping` takes a fraction; undefined until it has reported its version. */
let takesFractions: boolean | undefined;

/** Pings once. Never rejects. */
async function probeIcmp(
  { host }: IcmpProbe,
  { timeoutMs, signal, lookup }: ProbeOptions,
): Promise<ProbeResult> {
  if (takesFractions === undefined) {
    const { exitCode, output } = await ping(["-V"], timeoutMs + START_MS, signal);
    if (exitCode !== null)
      takesFractions = Number(/iputils[ -]s?(\d{8})/.exec(output)?.[1]) >= FRACTIONS_SINCE;
  }
  // Where it can, `ping` itself times the silence, so that its slow start on a busy witness does not count.
  const isKilled = takesFractions === false;
  const seconds = isKilled ? Math.ceil(timeoutMs / 1000) : timeoutMs / 1000;
  const limitMs = timeoutMs + (isKilled ? KILLED_START_MS : START_MS);
  const stage = (): string => `no address for ${host}`;
  return attempt({ where: host, timeoutMs: timeoutMs + 2 * START_MS, signal, stage }, (self) =>
    resolve(self, host, lookup, (address) => {
      const ended = new AbortController();
      self.onEnd(() => ended.abort());
      void ping(["-n", "-c", "1", "-W", String(seconds), address], limitMs, ended.signal).then(
        self.guard((result) => self.end(evaluate(result, host, isKilled))),
      );
    }),
  );
}

function ping(words: readonly string[], timeoutMs: number, signal: AbortSignal): Promise<CommandResult> {
  return runCommand({
    command: ["ping", ...words],
    // The configuration supplies only an address, so no list of allowed programs is needed.
    configured: null,
    env: baseEnvironment({ LC_ALL: "C" }),
    timeoutMs,
    signal,
    leftovers: "kill",
  });
}

function evaluate(
  { exitCode, output, spawnError, durationMs, timedOut }: CommandResult,
  host: string,
  isKilled: boolean,
): ProbeResult {
  if (exitCode === 0) {
    const rttMs = Number(/\btime=(\d+(?:\.\d+)?) ms/.exec(output)?.[1] ?? durationMs);
    return { kind: "ok", rttMs, text: `echo reply from ${host}` };
  }
  if (spawnError?.code === "ENOENT")
    return { kind: "failed", text: "ping is not installed: install iputils-ping (iputils on RHEL and SUSE)" };
  // The exit code is 1 also when the packet never left this machine; only a complaint tells that apart. Other
  // complaints, about IPv6 for example, do not keep `ping` from working.
  const unsent = /\b(?:connect|sendmsg|sendto|sending packet|local error): .*/i.exec(output)?.[0];
  // "Invalid argument" is a blackhole route, except from sendmsg, which follows a connect that found a route.
  const isSilence =
    unsent === undefined
      ? /packets transmitted/.test(output) || (isKilled && timedOut)
      : /unreachable|no route|host is down|(?<!sendmsg): invalid argument/i.test(unsent);
  if (isSilence) return { kind: "ambiguous", text: `no echo reply from ${host}` };
  const complaint = spawnError?.message ?? unsent ?? /^ping: (.*)/m.exec(output)?.[1];
  const why = oneLine(complaint ?? (timedOut ? "ping timed out" : output));
  const remedy = /EPERM|socket|are you root/i.test(why)
    ? "; give the witness the capability CAP_NET_RAW"
    : "";
  return { kind: "failed", text: `cannot ping ${host}: ${why}${remedy}` };
}

export const icmp: CheckDriver<IcmpProbe> = { run: probeIcmp };
