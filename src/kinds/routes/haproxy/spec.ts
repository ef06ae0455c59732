/** How a `haproxy` route is stored. */
import type { SiteId } from "../../../core/base/ids.js";
import { list, name, shape, text } from "../../../core/model/log/shape.js";
import { type Drain, drain, type LimitedRoute, limitFields, type RouteSpec } from "../spec.js";

/** A backend of HAProxy, at one or more instances, each controlled through its runtime API. */
export interface HaproxyRoute extends LimitedRoute {
  readonly kind: "haproxy";
  /** `host:port`, or the absolute path of a unix socket, of each instance. */
  readonly sockets: readonly string[];
  readonly backend: string;
  /** Which servers of the backend are at which site; each site of the group has at least one. */
  readonly servers: readonly { readonly site: SiteId; readonly names: readonly string[] }[];
  readonly drain: Drain | null;
}

export const haproxy: RouteSpec<HaproxyRoute> = {
  since: 0,
  fields: {
    sockets: list(text),
    backend: text,
    servers: list(shape<HaproxyRoute["servers"][number]>({ site: name, names: list(text) })),
    drain,
    ...limitFields,
  },
  attemptMs: ({ timeoutMs }) => timeoutMs,
  servers: ({ sockets }) => sockets.map((socket) => `HAProxy ${socket}`),
  canForget: true,
};
