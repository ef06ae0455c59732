/** Reads ufw's rules from `ufw status verbose`, which spells out the ports of application profiles. */
import { ask, decidingRule, type Firewall, portWord, type Rule, sourcesOf } from "./rules.js";

/** Null: it is not active. */
export async function readUfw(): Promise<Firewall | null> {
  return ufwOf((await ask("ufw", "status", "verbose")) ?? "");
}

export function ufwOf(status: string): Firewall | null {
  const policy = /^Default: (\w+) \(incoming\)/m.exec(status)?.[1];
  if (policy === undefined) return null;
  const rules = status.split("\n").flatMap(ruleOf);
  return {
    name: "ufw",
    async blockOf(inbound, peers) {
      const rule = decidingRule(rules, inbound, peers);
      if (rule?.allows ?? policy === "allow") return null;
      const word = portWord(inbound, ":");
      // A new rule goes last, unless it differs from an old one only in its action, which it then replaces.
      const isReplaced = rule?.device === undefined && `${rule?.ports}/${rule?.protocol}` === word;
      const commands = sourcesOf(inbound, peers).map((source) =>
        source === undefined
          ? `ufw ${rule === undefined || isReplaced ? "" : "prepend "}allow ${word}`
          : `ufw ${rule === undefined ? "" : "prepend "}allow from ${source} to any port ${inbound.port} proto tcp`,
      );
      return { command: commands.join(" && ") };
    },
  };
}

/** From a line such as `10.1.0.10 80,443/tcp (WWW Full) on eth0  ALLOW IN  10.0.0.0/8  # comment`. */
function ruleOf(line: string): Rule[] {
  const [columns = ""] = line.split("#");
  const [to = "", action, from = ""] = columns.split(/ (ALLOW|LIMIT|DENY|REJECT) IN /);
  if (action === undefined) return [];
  const allows = action === "ALLOW" || action === "LIMIT";
  const [target = ""] = to.split(/ \(| on /);
  const [source = ""] = from.trim().split(/ |\/(?=[a-z])/);
  // A refusal for one address, or for one port of the sender, may not concern us.
  if (!allows && (/\.|:.*:/.test(target) || /\(v6\)/.test(to))) return [];
  return [
    {
      allows,
      protocol: /\/([a-z]+)\b/.exec(`${target} ${from}`)?.[1],
      ports: /(?:^| )(\d+(?::\d+)?(?:,\d+(?::\d+)?)*)(?:\/[a-z]+)?$/.exec(target.trim())?.[1],
      source: source === "Anywhere" ? undefined : source,
      device: / on (\S+)/.exec(to)?.[1],
    },
  ];
}
