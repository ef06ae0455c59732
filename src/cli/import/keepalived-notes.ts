/** Names everything in keepalived.conf that the importer did not take, so that nothing is dropped silently. */

import { UNFILLED_TEMPLATE } from "../../schema/problem.js";
import { TEMPLATE_VARIABLE } from "../../schema/template.js";
import type { Statement } from "./keepalived-conf.js";

/** What to do instead, by keyword; the first match applies. */
const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/^include/, "Put the included text in its place, and import again."],
  [/^[@~]/, "Write out conditions and loops as they apply to one host, and import again."],
  [TEMPLATE_VARIABLE, `It ${UNFILLED_TEMPLATE[0]}: write the value, and import again.`],
  [
    /^(vrrp_script|(vrrp_)?track_|(MISC|FILE|BFD|UDP)_CHECK)/,
    "Keepalived goes on checking this, but its failure moves no site. Give the witnesses an `http`, `tcp` or `exec` check of the same service on each host, joined by `any`, or have a script send a `heartbeat`.",
  ],
  [/^host$/, "Only the real server's own address is checked: add a target for this one."],
  [/^(digest|regex)/, "The check accepts any body: add `expectBody`."],
  [
    /^(connect_timeout|retry|nb_get_retry|delay_loop|delay_before_retry)$/,
    "A target has one `interval`, `timeout` and `fall`, and got the largest valid value that applies to its servers: adjust them if needed.",
  ],
  [/^hysteresis$/, "A target has one threshold: adjust `atLeast`, and damp flapping with `rise` and `fall`."],
  [
    /^sorry_server$/,
    "The site is down when its pool is. If this server should keep it up, add it to the target.",
  ],
  [
    /^(bindto|bind_if|bind_port|fwmark)$/,
    "Witnesses probe from their own addresses: let those reach the servers.",
  ],
  [
    /^virtual_server/,
    "It names no address of an imported instance (ranges and firewall marks are not matched). If a site depends on its servers, add them to `targets`.",
  ],
  [
    /^use_(vmac|ipvlan)$/,
    "Keepalived creates that interface: keep the parent interface in the agents' files.",
  ],
  [
    /^(notify|quorum_)/,
    "Keepalived goes on running it. To act on a move between sites, add `promote`, `drain` or `notify`.",
  ],
];
const STAYS = "Keep this in keepalived.conf: it applies only to Keepalived.";

/** One note for each piece of advice. Values are not quoted, because they may be passwords. */
export function notesOn(conf: readonly Statement[]): string[] {
  const places = new Map<string, Set<string>>();
  const add = (place: string, text: string): void => {
    places.set(text, (places.get(text) ?? new Set<string>()).add(place));
  };
  const visit = (statement: Statement): void => {
    const { words, line, lastLine, block, taken, note } = statement;
    if (taken.size === 0) {
      const lines = line === lastLine ? `line ${line}` : `lines ${line}-${lastLine}`;
      const advice = note ?? adviceOn(statement) ?? STAYS;
      add(`${lines} (${titleOf(statement)})`, `not imported. ${advice}`);
      return;
    }
    if (note !== undefined) add(`line ${line} (${titleOf(statement)})`, note);
    const rest = words.find((_, at) => !taken.has(at));
    if (rest !== undefined) add(`line ${line} (${words[0]} … ${rest})`, `not imported. ${STAYS}`);
    block.forEach(visit);
  };
  conf.forEach(visit);
  return [...places].map(([text, all]) => `${[...all].join(", ").replace("l", "L")}: ${text}`);
}

/** The advice for a statement's keyword, if it has any of its own. */
export function adviceOn({ words: [keyword = ""] }: Statement): string | undefined {
  return ADVICE.find(([pattern]) => pattern.test(keyword))?.[1];
}

function titleOf({ words, block }: Statement): string {
  const [keyword = ""] = words;
  if (keyword === "track_script") return [keyword, ...block.map((item) => item.words[0])].join(" ");
  return /^(include|vrrp_|(real|virtual)_server)/.test(keyword) ? words.slice(0, 3).join(" ") : keyword;
}
