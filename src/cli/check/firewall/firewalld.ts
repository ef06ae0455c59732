/** Reads firewalld's zones from `firewall-cmd`: those in effect, and the saved ones that a reload or a boot brings. */
import { isIPv6 } from "node:net";
import { ask, decidingRule, type Firewall, type Inbound, portWord, type Rule, sourcesOf } from "./rules.js";

/** The words of each setting, such as `ports`. Each rich rule is one word of `rule`. */
type Settings = ReadonlyMap<string, readonly string[]>;
type Zones = ReadonlyMap<string, Settings>;

/** Null: it is not running. `run` takes the options of `firewall-cmd`. */
export async function readFirewalld(
  run = (...options: string[]): Promise<string | null> => ask("firewall-cmd", ...options),
): Promise<Firewall | null> {
  const usual = (await run("--get-default-zone"))?.trim();
  if (usual === undefined) return null;
  const [now, saved] = await Promise.all([run("--list-all-zones"), run("--permanent", "--list-all-zones")]);
  if (now === null || saved === null) return null;
  const [zones, savedZones] = [sectionsOf(now), sectionsOf(saved)];
  const services = new Map<string, Promise<string | null>>();

  async function serviceRules(name: string): Promise<Rule[]> {
    if (!services.has(name)) services.set(name, run(`--info-service=${name}`));
    const service = sectionsOf((await services.get(name)) ?? "").get(name);
    // One that cannot be read may have any port.
    return service === undefined ? [{ allows: true }] : portRules(service, "includes");
  }

  async function portRules(settings: Settings, servicesKey: string): Promise<Rule[]> {
    const ports = (settings.get("ports") ?? []).map((word) => word.split("/"));
    return [
      ...ports.map(([range, protocol]) => ({ allows: true, ports: range, protocol })),
      ...(settings.get("protocols") ?? []).map((protocol) => ({ allows: true, protocol })),
      ...(await Promise.all((settings.get(servicesKey) ?? []).map(serviceRules))).flat(),
    ];
  }

  async function richRules(line: string): Promise<Rule[]> {
    if (!/ accept\b/.test(line) || / icmp-type /.test(line)) return [];
    const source = / source (?:address|ipset|mac)="([^"]+)"/.exec(line)?.[1];
    const service = / service name="([^"]+)"/.exec(line)?.[1];
    const ports = / port port="([^"]+)"/.exec(line)?.[1];
    const protocol = / protocol(?: value)?="([^"]+)"/.exec(line)?.[1];
    const rules = service === undefined ? [{ allows: true, ports, protocol }] : await serviceRules(service);
    return rules.map((rule) => ({ ...rule, source }));
  }

  async function zoneRules(zone: Settings): Promise<Rule[]> {
    if (zone.get("target")?.[0] === "ACCEPT") return [{ allows: true }];
    const rich = await Promise.all((zone.get("rule") ?? []).map(richRules));
    return [...(await portRules(zone, "services")), ...rich.flat()];
  }

  /** `bound`: the zones of the interfaces. Any other zone applies only to its sources. */
  async function rulesOf(all: Zones, bound: readonly string[]): Promise<Rule[]> {
    const rules = [...all].map(async ([name, zone]) => {
      if (bound.includes(name)) return zoneRules(zone);
      const sources = zone.get("sources") ?? [];
      if (sources.length === 0) return [];
      return (await zoneRules(zone)).flatMap((rule) =>
        sources.map((source) => ({ ...rule, source: rule.source ?? source })),
      );
    });
    return (await Promise.all(rules)).flat();
  }

  /** The first is the one to open the port in. NetworkManager binds interfaces, so the saved zones do not show that. */
  function zonesOf({ device }: Inbound): string[] {
    const bound = [...zones]
      .filter(([, zone]) => zone.get("interfaces")?.some((one) => one === (device ?? one)))
      .map(([name]) => name);
    return device === undefined || bound.length === 0 ? [usual ?? "", ...bound] : bound;
  }

  return {
    name: "firewalld",
    async blockOf(inbound, peers) {
      const bound = zonesOf(inbound);
      const isOpen = async (all: Zones): Promise<boolean> =>
        decidingRule(await rulesOf(all, bound), inbound, peers) !== undefined;
      const options = sourcesOf(inbound, peers).map((source) =>
        source === undefined
          ? `--add-port=${portWord(inbound, "-")}`
          : `--add-rich-rule='rule family=${isIPv6(source) ? "ipv6" : "ipv4"} source address=${source} port port=${inbound.port} protocol=tcp accept'`,
      );
      const add = `firewall-cmd --zone=${bound[0]} ${options.join(" ")}`;
      // Not by a reload, which drops new connections for a moment, and forgets unsaved rules.
      if (!(await isOpen(zones))) return { command: `${add} && ${add} --permanent` };
      return (await isOpen(savedZones)) ? null : { command: `${add} --permanent`, isLater: true };
    },
  };
}

/** Each section is a name, and indented lines of the form `key: words`, or `rule …`. */
function sectionsOf(listing: string): Zones {
  const sections = listing.split(/\n(?=\S)/).map((section): [string, Settings] => {
    const [title = "", ...lines] = section.split("\n").map((line) => line.trim());
    const settings = new Map([["rule", lines.filter((line) => line.startsWith("rule "))]]);
    for (const [key = "", ...words] of lines.map((line) => line.split(/\s+/)))
      if (key.endsWith(":")) settings.set(key.slice(0, -1), words);
    return [title.split(" ")[0] ?? "", settings];
  });
  return new Map(sections);
}
