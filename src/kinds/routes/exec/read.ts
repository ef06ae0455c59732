/** Runs the `read` command of an `exec` route, and says which site its value belongs to. */
import type { SiteId } from "../../../core/base/ids.js";
import { oneLine } from "../../../io/log/printable.js";
import { describeFailure, runHookForOutput } from "../../hook.js";
import type { StepContext } from "../../step-context.js";
import type { ReadableRoute } from "./spec.js";

/** A move may need minutes, and `timeout` allows for that; a read does not. Unit: ms. */
const READ_MS_MAX = 20_000;
/** Unit: characters. */
const VALUE_SHOWN_MAX = 80;

export interface Reading {
  /** `foreign`: a value of no site. */
  readonly kind: "site" | "nothing" | "foreign" | "failed";
  readonly site: SiteId | null;
  /** One sentence without a full stop. */
  readonly text: string;
}

export interface ReadContext extends Pick<StepContext, "group" | "witness" | "signal"> {
  readonly config: { readonly cluster: string };
}

/** The command is not given the expected value, and gets the same input whoever asks. Never rejects. */
export async function readValue(
  { read: { command }, values = [], timeoutMs }: ReadableRoute,
  { config: { cluster }, group, witness, signal }: ReadContext,
  leftMs = READ_MS_MAX,
): Promise<Reading> {
  const { outcome, stdout } = await runHookForOutput(
    { command, timeoutMs },
    {
      facts: { cluster, group: group.id, kind: "read", witness },
      environment: {
        POINTSMAN_CLUSTER: cluster,
        POINTSMAN_GROUP: group.id,
        POINTSMAN_KIND: "read",
        POINTSMAN_WITNESS: witness,
      },
      whose: "every witness",
      deadlineMs: Math.min(Math.round(leftMs), READ_MS_MAX),
      signal,
    },
  );
  if (outcome.kind !== "done")
    return { kind: "failed", site: null, text: `the route cannot be read: ${describeFailure(outcome)}` };
  const value = stdout.trim();
  if (value === "") return { kind: "nothing", site: null, text: `${command[0]} reads no value` };
  const site = values.find((one) => one.value === value)?.site ?? null;
  const text = `${command[0]} reads "${oneLine(value, VALUE_SHOWN_MAX)}"`;
  return site === null
    ? { kind: "foreign", site, text: `${text}, which is not in \`values\`` }
    : { kind: "site", site, text: `${text}, the value of site ${site}` };
}
