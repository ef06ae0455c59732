/** Describes the differences between two servers in what replication does not carry. */
import type { SiteId } from "../../core/base/ids.js";
import { type HostFault, LOGIN_MISSING } from "../../core/model/status/readiness.js";
import { oneLine } from "../../io/log/printable.js";

const VALUE_MAX = 60;
/** Leaves room for the remedy in a fault's text. Unit: characters. */
const LIST_MAX = 220;

/** Joins as many of the items as fit into a message. */
export function listed(items: readonly string[]): string {
  const shown = items.filter((_, at) => at === 0 || items.slice(0, at + 1).join("; ").length <= LIST_MAX);
  const rest = items.length - shown.length;
  return `${oneLine(shown.join("; "), LIST_MAX)}${rest > 0 ? `; and ${rest} more` : ""}`;
}

/** A login that the primary admits, and this standby would refuse. */
export interface MissingLogin {
  /** The rule or account, as the `intended` key names it. It contains no secret. */
  readonly name: string;
  /** Why it would be refused, if this server has it too. */
  readonly why?: string;
}

/** The fault for the logins that only `site` admits. Those that are `intended` are only a caution. */
export function loginFaults(
  missing: readonly MissingLogin[],
  intended: readonly string[],
  site: SiteId,
  remedy: string,
): HostFault[] {
  const describe = (isIntended: boolean): string =>
    listed(
      missing
        .filter(({ name }) => intended.includes(name) === isIntended)
        .map(({ name, why }) => `\`${name}\`${why === undefined ? "" : ` (${why})`}`),
    );
  const [refused, accepted] = [describe(false), describe(true)];
  const faults: HostFault[] = [];
  if (refused !== "") {
    const message = `only site ${site} admits ${refused}: ${remedy}, or list it under \`intended\` in this agent's file`;
    faults.push({ code: LOGIN_MISSING, message, blocks: false });
  }
  if (accepted !== "") {
    const message = `as intended, only site ${site} admits ${accepted}`;
    faults.push({ code: "database_caution", message, blocks: false });
  }
  return faults;
}

/** The settings among `names` that both servers know, and that differ. None of them may be a secret. */
export function differingSettings(
  names: readonly string[],
  ours: Readonly<Record<string, string | undefined>>,
  theirs: Readonly<Record<string, string | undefined>>,
  site: SiteId,
): string[] {
  return names.flatMap((name) => {
    const [here, there] = [ours[name], theirs[name]];
    if (here === undefined || there === undefined || here === there) return [];
    if (Math.max(here.length, there.length) <= VALUE_MAX)
      return `${name} is ${here || "empty"} here and ${there || "empty"} at ${site}`;
    // Long values are mostly lists, which would look the same if they were cut.
    const parts = [onlyIn(here, there, "here"), onlyIn(there, here, `at ${site}`)].flat();
    return `${name} has ${parts.join(" and ") || `another order at ${site}`}`;
  });
}

function onlyIn(one: string, other: string, where: string): string[] {
  const items = one.split(/, */).filter((item) => item !== "" && !other.split(/, */).includes(item));
  return items.length === 0 ? [] : [`${oneLine(items.join(), VALUE_MAX)} only ${where}`];
}
