/** Asks whether two sites may serve at once, and what else writes. The answers decide the group's fence. */
import { usageError } from "../exit-codes.js";
import type { Service } from "./guided-file.js";
import { type Prompter, parseYesOrNo } from "./prompt.js";
import { QUESTIONS, type ServiceOptions } from "./questions.js";
import { parseUnits, UNITS_QUESTION } from "./unit-list.js";

const STORES = "Does the service store anything, so that two sites must never serve at once?";

/** `given`: the units, unless they are to be asked for. Only a terminal is asked whether the service stores data. */
export async function askWrites(
  {
    options,
    prompter,
  }: { readonly options: ServiceOptions & { readonly agents?: string }; readonly prompter: Prompter },
  { move, data }: Service,
  given: string | undefined,
): Promise<{ readonly units: readonly string[]; readonly isStateless: boolean }> {
  const hasUnits = given !== undefined && given !== "none";
  const mayDoWithout = !move.includes("/") && data === undefined && !hasUnits && options.agents === undefined;
  const isStateless =
    options.stateless ??
    (mayDoWithout &&
      process.stdin.isTTY === true &&
      !(await prompter.ask({ ...QUESTIONS.stateless, text: STORES, parse: parseYesOrNo }, "yes")));
  const units = await prompter.ask(
    { ...QUESTIONS.units, text: UNITS_QUESTION, parse: parseUnits },
    "none",
    given ?? (isStateless || data !== undefined ? "none" : undefined),
  );
  if (isStateless && units.length > 0)
    throw usageError("--units needs agents, so leave out --stateless; nothing was written");
  return { units, isStateless };
}
