/** Decides whether a server that would not listen is a fault or a caution, and words it. */
import { isIPv6 } from "node:net";
import { shortened } from "../../core/base/shortened.js";
import { LISTEN_CAUTION, NOT_LISTENING } from "../../core/model/status/readiness.js";
import type { GroupFault } from "../host/preflight-checks.js";
import type { Candidate } from "./candidates.js";
import { type BoundSocket, type Port, socketsAt } from "./sockets.js";

const NAMED_MAX = 2;
const DNS_PORT = 53;

/** How known servers are told to listen at every address, by the name of their process, unit or kind of database. */
const WILDCARDS: readonly (readonly [RegExp, string])[] = [
  [/^systemd$|\.socket$/, "give `ListenStream` only the port"],
  [/^patroni/, "set `postgresql.listen` to `*` and the port"],
  [/^(nginx|apache2|httpd)/, "give `listen` only the port"],
  [/^haproxy/, "give `bind` only the port"],
];

/** A database's list of addresses keeps strangers out, so it gets only the one that it lacks. */
const LISTS: readonly (readonly [RegExp, string])[] = [
  [/^post(gres|master)/, "listen_addresses"],
  [/^(mysql|mariadb)/, "bind-address"],
  [/^(redis|valkey)/, "bind"],
];

/** A candidate that no socket of its port would serve. */
export interface Finding extends Candidate {
  /** NAT or IPVS may send its clients to another socket. */
  readonly isRedirected: boolean;
}

/** A group gets one fault, and one caution for each doubt, because its report has room for only a few. */
export function faultsOf(findings: readonly Finding[], sockets: readonly BoundSocket[]): GroupFault[] {
  const alike = new Map<string, [Finding, ...Finding[]]>();
  for (const finding of findings) {
    const key = `${finding.resources.group} ${doubtAbout(finding)}`;
    const known = alike.get(key);
    if (known === undefined) alike.set(key, [finding]);
    else known.push(finding);
  }
  return [...alike.values()].map((all) => {
    const [first] = all;
    const own = socketsAt(first, sockets);
    const kind = first.isDatabase ? first.resources.database?.kind : undefined;
    const [program = kind ?? "a program"] = own.flatMap((one) => one.program ?? []).sort();
    const bound = listed(own.map(({ address }) => address));
    const refused = listed(all.filter(({ port }) => port === first.port).map(({ address }) => address));
    const others = listed(all.filter(({ port }) => port !== first.port).map(quoted));
    const finding = `${program} listens on ${quoted(first)} only at ${bound}, so clients would be refused at ${refused}${others && ` (likewise on ${others})`}`;
    const doubt = doubtAbout(first);
    const message =
      doubt === null
        ? `${finding}: ${remedyFor(kind ?? program, first.address, own)}; then restart it. Or list the port under \`intended\` in this agent's file`
        : `${finding}, ${doubt}`;
    const code = doubt === null ? NOT_LISTENING : LISTEN_CAUTION;
    return { group: first.resources.group, code, message, blocks: false };
  });
}

/** Why the finding is only a caution; null: it is a fault. */
function doubtAbout({ resources, protocol, port, changer, isUsed, isRedirected }: Finding): string | null {
  if (resources.intended?.includes(nameOf(port))) return "as intended";
  if (changer !== null) return `unless ${changer} changes that`;
  if (isRedirected) return "unless NAT or IPVS redirects them";
  // Such servers, like BIND and ntpd, often bind each address separately, and watch for new ones.
  if (protocol === "udp" || port === DNS_PORT) return "unless it binds new addresses by itself";
  return isUsed ? null : "if they use that port there";
}

function remedyFor(program: string, address: string, own: readonly BoundSocket[]): string {
  const version = isIPv6(address) ? 6 : 4;
  // Such a wildcard can only be that of the other family.
  if (own.some((one) => one.address === "0.0.0.0" || one.address === "::"))
    return `let it listen on IPv${version} too`;
  const list = LISTS.find(([name]) => name.test(program))?.[1];
  if (list !== undefined)
    return `add that address to \`${list}\`, and set net.ipv${version}.ip_nonlocal_bind=1`;
  const wildcard = WILDCARDS.find(([name]) => name.test(program))?.[1] ?? "bind it to all addresses";
  return `${wildcard}, or add that address and set net.ipv${version}.ip_nonlocal_bind=1`;
}

/** As `intended` lists it. */
function nameOf(port: number): string {
  return `port ${port}`;
}

function quoted({ port }: Port): string {
  return `\`${nameOf(port)}\``;
}

/** Loopback addresses, which say the least, come last. */
function listed(names: readonly string[]): string {
  const rank = (name: string): number => Number(/^127\.|^::1$/.test(name));
  const sorted = [...new Set(names)].sort().sort((one, other) => rank(one) - rank(other));
  return shortened(sorted, NAMED_MAX);
}

/** For the groups whose listeners cannot be read. */
export function uncheckedCautions(candidates: readonly Candidate[]): GroupFault[] {
  const message =
    "cannot tell whether the servers would listen at the address that moves, because `ss -lntu` fails: install iproute2";
  const groups = new Set(candidates.map(({ resources }) => resources.group));
  return [...groups].map((group) => ({ group, code: LISTEN_CAUTION, message, blocks: false }));
}
