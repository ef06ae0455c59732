/** The initial configuration and agent files, from the answers to `pointsman init`. Pure. */
import { isIP, isIPv6 } from "node:net";
import { Document, isScalar, visit } from "yaml";
import { AGENT_PORT } from "../../config/agent-listen.js";
import { formatHostPort, hostPortOf } from "../../io/net/host-port.js";
import { type Answers, EMBEDDED, movesAddress } from "./questions.js";

export const TSIG_FILE = "/etc/pointsman/tsig.key";

export interface FirstFiles {
  readonly configuration: string;
  /** An agent has the name of its site. */
  readonly agents: readonly { readonly name: string; readonly host: string; readonly text: string }[];
  /** The records that delegate the name to the witnesses in the parent zone; empty unless they serve the name. */
  readonly delegation: readonly string[];
}

/** A witness is named after its site, and the tie-breaker after none of them. */
export function witnessName(site: string | undefined, sites: readonly string[]): string {
  const spare = sites.length === 2 ? ["c", "third", "tie"] : [..."cdefghijklmnopqrstuvwxyz"];
  return `w-${site ?? spare.find((name) => !sites.includes(name))}`;
}

export function firstFiles(answers: Answers): FirstFiles {
  const { cluster, sites, services, move } = answers;
  const witnesses = answers.witnesses.map((host, at) => ({
    id: witnessName(sites[at], sites),
    site: sites[at],
    host,
    nameServer: isIP(host) === 0 ? host : `ns${at + 1}.${move}`,
    address: (port: number) => formatHostPort({ host, port }),
  }));
  const isEmbedded = !movesAddress(answers) && answers.nameServer === EMBEDDED;
  const glue = witnesses.filter(({ host }) => isIP(host) !== 0);
  const zone = {
    nameServers: witnesses.map(({ nameServer }) => nameServer),
    contact: `hostmaster@${move}`,
    records: Object.fromEntries(glue.map(({ nameServer, host }) => [nameServer, { [typeOf(host)]: host }])),
  };
  const configuration = toYaml(
    "The same file goes to every witness. Raise `version` with each change; docs/reference/configuration.md explains the keys.",
    {
      cluster,
      version: 1,
      tls: {},
      witnesses: Object.fromEntries(
        witnesses.map(({ id, site, address }) => [
          id,
          {
            site,
            peer: address(7400),
            admin: address(7401),
            metrics: address(7402),
            dashboard: address(7403),
            dns: isEmbedded ? address(53) : undefined,
          },
        ]),
      ),
      sites,
      dns: isEmbedded ? { zones: { [move]: zone } } : undefined,
      groups: { [cluster]: groupOf(answers) },
    },
  );
  const agents = (movesAddress(answers) ? services : []).map(({ host }, at) => ({
    name: sites[at] ?? "",
    host,
    text: toYaml(
      `The agent on the host that serves at site ${sites[at]}; docs/reference/agent-file.md explains the keys.`,
      {
        cluster,
        site: sites[at],
        listen: formatHostPort({ host, port: AGENT_PORT }),
        tls: {},
        witnesses: Object.fromEntries(witnesses.map(({ id, address }) => [id, address(7400)])),
        groups: { [cluster]: { addresses: { address: move, interface: answers.interface } } },
      },
    ),
  }));
  const delegation = [
    ...witnesses.map(({ nameServer }) => `${move}. NS ${nameServer}.`),
    ...glue.map(({ nameServer, host }) => `${nameServer}. ${typeOf(host)} ${host}`),
  ];
  return { configuration, agents, delegation: isEmbedded ? delegation : [] };
}

function groupOf(answers: Answers): object {
  const { services, addresses, move, nameServer: server, zone } = answers;
  const sites = Object.fromEntries(
    services.map(({ kind, target }, at) => {
      const address = movesAddress(answers) ? undefined : addresses?.[at];
      const targets = { service: { [kind]: target, confirm: "300ms" } };
      return [answers.sites[at], { targets, records: address && { [move]: { [typeOf(address)]: address } } }];
    }),
  );
  const client = clientOf(answers);
  if (movesAddress(answers)) return { sites, client, fence: "agent" };
  const key = { name: "pointsman", algorithm: "hmac-sha256", secretFile: TSIG_FILE };
  return {
    sites,
    client,
    fence: "none",
    route: [server === EMBEDDED ? { embedded: move } : { rfc2136: { zone, server, key } }],
  };
}

/** The first site's check, sent to the name or address that moves. */
export function clientOf({ services: [{ target }], move }: Pick<Answers, "services" | "move">): object {
  const [host = move] = move.split("/");
  if (!target.includes("://"))
    return { tcp: formatHostPort({ host, port: Number(target.split(":").at(-1)) }) };
  const url = new URL(target);
  url.hostname = isIPv6(host) ? `[${host}]` : host;
  // Certificates seldom name a virtual address, and only the operator knows which name they all share.
  return url.protocol === "https:" && isIP(host) !== 0
    ? { tcp: formatHostPort(hostPortOf(url)) }
    : { http: url.href };
}

function typeOf(address: string): string {
  return isIPv6(address) ? "AAAA" : "A";
}

/** Collections that hold only scalars go on one line, as in the examples. */
export function toYaml(comment: string, value: object): string {
  const document = new Document(value);
  document.commentBefore = ` ${comment}`;
  visit(document, {
    Map: (_, map) => {
      map.flow = map.items.every((pair) => isScalar(pair.value));
    },
    Seq: (_, list) => {
      list.flow = list.items.every(isScalar);
    },
  });
  return document.toString({ lineWidth: 120 });
}
