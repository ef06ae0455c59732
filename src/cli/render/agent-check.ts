/** The output of `pointsman agent check`: one line per check, with a remedy where needed. */
import { formatProblem } from "../../schema/problem.js";
import { columns, indent } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";
import type { AgentCheck } from "../check/agent.js";

/** The lines of a check. */
export function renderAgentCheck(result: AgentCheck, paint: Paint): string {
  const check = printable(result);
  if (check.errors.length > 0)
    return [...check.errors.map((error) => `${paint.red("error")}  ${formatProblem(error)}`)].join("\n");
  const good = { text: "ok", paint: paint.green };
  const host = check.host.map(({ what, problem, isNeeded }) => {
    const mark = isNeeded ? { text: "FAILS", paint: paint.red } : { text: "warning", paint: paint.yellow };
    return [what, problem === null ? good : mark, problem ?? ""];
  });
  const witnesses = check.witnesses.map(({ witness, isUp, rttMs, trouble }) => [
    `witness ${witness}`,
    isUp ? good : { text: "FAILS", paint: paint.red },
    isUp ? `${(rttMs ?? 0).toFixed(1)} ms` : (trouble ?? "no answer"),
  ]);
  const groups = check.groups.flatMap(({ group, holds }) => [
    `group ${paint.bold(group)}: while site ${check.site} is primary, this host holds`,
    ...indent(holds, 2),
  ]);
  return [
    `agent ${paint.bold(check.agent ?? "")} of site ${check.site}`,
    ...columns([...host, ...witnesses]),
    ...groups,
    check.ok
      ? `${paint.green("ok")}  ${check.file}`
      : `${paint.red("not ready")}  ${check.file}: fix what is marked FAILS, and check again`,
  ].join("\n");
}
