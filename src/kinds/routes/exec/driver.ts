/** Runs the operator's command with the facts of the step and the new site's records. Only it can compare epochs. */
import { runHook } from "../../hook.js";
import type { RouteDriver } from "../driver.js";
import type { ExecRoute } from "./spec.js";

export const exec: RouteDriver<ExecRoute> = {
  label: ({ command }) => `command ${command[0]}`,
  move: (route, { records }, context, { completed }) =>
    completed.once(context.key, route, () => runHook(route, context, { records })),
};
