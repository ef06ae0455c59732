/**
 * ICMP probe: one echo request by the system's `ping`, because Node.js has no ICMP sockets. A host never refuses an
 * echo request, so the only failure is silence.
 */
import type { IcmpProbe } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import { baseEnvironment, type CommandResult, runCommand } from "../exec/run-command.js";
import { oneLine } from "../log/printable.js";
import { attempt, type ProbeOptions } from "./attempt.js";
import { resolve } from "./connect.js";

/** Pings once. Never rejects. */
export function probeIcmp({ host }: IcmpProbe, options: ProbeOptions): Promise<ProbeResult> {
  return attempt({ ...options, where: host, stage: () => `no echo reply from ${host}` }, (self) =>
    resolve(self, host, options.lookup, (address) => {
      const ended = new AbortController();
      self.onEnd(() => ended.abort());
      void runCommand({
        command: ["ping", "-n", "-c", "1", "-W", String(Math.ceil(options.timeoutMs / 1000) + 1), address],
        // The configuration supplies only an address, so no list of allowed programs is needed.
        configured: null,
        env: baseEnvironment({ LC_ALL: "C" }),
        // The attempt's own timer comes first.
        timeoutMs: 2 * options.timeoutMs,
        signal: ended.signal,
        leftovers: "kill",
      }).then(self.guard((result) => self.end(judge(result, host))));
    }),
  );
}

function judge(
  { exitCode, output, spawnError, durationMs, timedOut }: CommandResult,
  host: string,
): ProbeResult {
  if (exitCode === 0) {
    const rttMs = Number(/\btime=(\d+(?:\.\d+)?) ms/.exec(output)?.[1] ?? durationMs);
    return { kind: "ok", rttMs, text: `echo reply from ${host}` };
  }
  // The exit code does not tell: BusyBox ends with 1 for a lost packet and for a missing permission.
  if (timedOut || /packets transmitted|unreachable|no route/i.test(output))
    return { kind: "ambiguous", text: `no echo reply from ${host}` };
  if (spawnError?.code === "ENOENT")
    return { kind: "failed", text: "ping is not installed: install iputils-ping" };
  const why = oneLine(spawnError?.message ?? output);
  const remedy = /EPERM|permi/i.test(why) ? "; give the witness the capability CAP_NET_RAW" : "";
  return { kind: "failed", text: `cannot ping ${host}: ${why}${remedy}` };
}
