/** How an `exec` route is stored. */
import type { SiteId } from "../../../core/base/ids.js";
import { list, name, optional, positive, shape, since, text } from "../../../core/model/log/shape.js";
import { type LimitedRoute, limitFields, type RouteSpec } from "../spec.js";

/** A command of the operator's, with the environment and the JSON of every hook. */
export interface ExecRoute extends LimitedRoute {
  readonly kind: "exec";
  readonly command: readonly string[];
  /** As with a hook. */
  readonly rehearse?: readonly string[];
  /** One for each site of the group, all different. */
  readonly values?: readonly SiteValue[];
  /** A command that prints the current value. */
  readonly read?: { readonly command: readonly string[]; readonly everyMs: number };
}

interface SiteValue {
  readonly site: SiteId;
  readonly value: string;
}

export type ReadableRoute = ExecRoute & Required<Pick<ExecRoute, "read">>;

export function isReadable(route: { readonly kind: string }): route is ReadableRoute {
  return route.kind === "exec" && "read" in route;
}

/** How long a switch waits for a `read` that gives no value. Unit: ms. */
export const READ_TIMEOUT_MS = 3000;

export const exec: RouteSpec<ExecRoute> = {
  since: 0,
  fields: {
    command: list(text),
    rehearse: since(5, optional(list(text))),
    values: since(11, optional(list(shape<SiteValue>({ site: name, value: text })))),
    read: since(11, optional(shape<ReadableRoute["read"]>({ command: list(text), everyMs: positive }))),
    ...limitFields,
  },
  attemptMs: ({ timeoutMs, read }) =>
    timeoutMs + (read === undefined ? 0 : Math.min(timeoutMs, READ_TIMEOUT_MS)),
  servers: ({ command }) => [`program ${command[0]}`],
  hook: (route) => route,
  isCustom: true,
  canForget: false,
};
