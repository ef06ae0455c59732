/** How an `exec` route is stored. */
import { list, optional, since, text } from "../../../core/model/shape.js";
import { type LimitedRoute, limitFields, type RouteSpec } from "../spec.js";

/** A command of the operator's, with the environment and the JSON of every hook. */
export interface ExecRoute extends LimitedRoute {
  readonly kind: "exec";
  readonly command: readonly string[];
  /** As with a hook. */
  readonly rehearse?: readonly string[];
}

export const exec: RouteSpec<ExecRoute> = {
  since: 0,
  fields: { command: list(text), rehearse: since(5, optional(list(text))), ...limitFields },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ command }) => [`program ${command[0]}`],
  hook: (route) => route,
  isCustom: true,
  canForget: false,
};
