/** How a channel that runs a command is stored. */
import { list, text } from "../../../core/model/log/shape.js";
import type { NotifierSpec } from "../spec.js";

export interface ExecChannel {
  readonly kind: "exec";
  readonly command: readonly string[];
}

export const exec: NotifierSpec<ExecChannel> = {
  since: 5,
  fields: { command: list(text) },
  command: ({ command }) => command,
};
