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

/** Pings once. Never rejects. `ping` itself times the silence, so its slow start on a busy witness does not count. */
function probeIcmp({ host }: IcmpProbe, { timeoutMs, signal, lookup }: ProbeOptions): Promise<ProbeResult> {
  const stage = (): string => `no address for ${host}`;
  return attempt({ where: host, timeoutMs: timeoutMs + 2 * START_MS, signal, stage }, (self) =>
    resolve(self, host, lookup, (address) => {
      const ended = new AbortController();
      self.onEnd(() => ended.abort());
      void runCommand({
        command: ["ping", "-n", "-c", "1", "-W", String(timeoutMs / 1000), address],
        // The configuration supplies only an address, so no list of allowed programs is needed.
        configured: null,
        env: baseEnvironment({ LC_ALL: "C" }),
        timeoutMs: timeoutMs + START_MS,
        signal: ended.signal,
        leftovers: "kill",
      }).then(self.guard((result) => self.end(evaluate(result, host))));
    }),
  );
}

function evaluate(
  { exitCode, output, spawnError, durationMs, timedOut }: CommandResult,
  host: string,
): ProbeResult {
  if (exitCode === 0) {
    const rttMs = Number(/\btime=(\d+(?:\.\d+)?) ms/.exec(output)?.[1] ?? durationMs);
    return { kind: "ok", rttMs, text: `echo reply from ${host}` };
  }
  if (spawnError?.code === "ENOENT")
    return { kind: "failed", text: "ping is not installed: install iputils-ping" };
  // The exit code is 1 also when the packet never left this machine; only a complaint tells that apart.
  const complaint = spawnError?.message ?? /^ping: (.*)/m.exec(output)?.[1];
  const isSilence =
    complaint === undefined ? /packets transmitted/.test(output) : /unreachable|no route/i.test(complaint);
  if (isSilence) return { kind: "ambiguous", text: `no echo reply from ${host}` };
  const why = oneLine(complaint ?? (timedOut ? "ping timed out" : output));
  const remedy = /EPERM|socket/i.test(why) ? "; give the witness the capability CAP_NET_RAW" : "";
  return { kind: "failed", text: `cannot ping ${host}: ${why}${remedy}` };
}

export const icmp: CheckDriver<IcmpProbe> = { run: probeIcmp };
