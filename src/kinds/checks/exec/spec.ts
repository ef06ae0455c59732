/** How an `exec` check is stored. */
import { count, list, optional, since, text } from "../../../core/model/log/shape.js";
import type { CheckSpec } from "../spec.js";

export interface ExecProbe {
  readonly kind: "exec";
  /** Program and arguments; no shell. */
  readonly command: readonly string[];
  /** The exit code of a target that is up. */
  readonly expectExit: number;
  /** Other exit codes that also mean up. Absent: none. */
  readonly alsoExpectExit?: readonly number[];
}

export const exec: CheckSpec<ExecProbe> = {
  since: 0,
  fields: { command: list(text), expectExit: count, alsoExpectExit: since(2, optional(list(count))) },
  describe: ({ command }) => `exec ${command.join(" ")}`,
  command: ({ command }) => command,
  mayOverlap: false,
  startsProcess: true,
};
