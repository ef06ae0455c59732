/** The witnesses' name server answers from the replicated state, so recording the step is the move. */
import { done } from "../../../io/outcome.js";
import type { RouteDriver } from "../driver.js";
import type { EmbeddedRoute } from "./spec.js";

export const embedded: RouteDriver<EmbeddedRoute> = {
  label: ({ zone }) => `embedded zone ${zone}`,
  move: async ({ zone }, { site }) => done(`zone ${zone} points to ${site} as soon as this step is recorded`),
};
