/** Switches a backend through the runtime API of each HAProxy. */
import type { RouteDriver } from "../driver.js";
import { checkBalancers } from "./preflight.js";
import type { HaproxyRoute } from "./spec.js";
import { drainBalancer, reconcileBalancer, switchHaproxy, verifyBalancer } from "./steps.js";

export const haproxy: RouteDriver<HaproxyRoute> = {
  label: ({ backend }) => `backend ${backend} of HAProxy`,
  move: (route, _target, context) => switchHaproxy(route, context),
  preflight: async (route, context) => ({ states: [], findings: await checkBalancers(route, context) }),
  drain: drainBalancer,
  verify: (route, context) => verifyBalancer(route, context, context.group.verify.timeoutMs),
  repair: async (route, context) =>
    (await reconcileBalancer(route, context)).map(
      (socket) =>
        `${haproxy.label(route)} at ${socket} had lost the last switch, which was repeated: it sends to ${context.plan.to} again`,
    ),
};
