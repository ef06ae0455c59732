/** Finds what, in the rest of nginx's configuration, would defeat a switch of the agent's file. */
import { resolve } from "node:path";
import { BalancerError, type BalancerFinding, type Server } from "../contract.js";
import { atRisk, ineffective } from "../findings.js";
import { isAt } from "../tools.js";
import { type Directive, type Dump, flatten } from "./dump.js";

/** Balancing methods after which nginx refuses `backup`. */
const WITHOUT_BACKUP: readonly string[] = ["hash", "ip_hash", "random"];

interface Included {
  readonly file: string;
  readonly servers: readonly Server[];
}

/** Throws if nginx would refuse the file that the agent writes. */
export function upstreamFindings(
  dump: Dump,
  { file: path, servers }: Included,
  site: string | null,
): BalancerFinding[] {
  const file = resolve(path);
  const all = flatten(dump.main);
  const upstreams = all.filter(({ name }) => name === "upstream");
  const own = upstreams.filter(({ children }) => flatten(children).some((one) => one.file === file));
  if (own.length === 0) return [];
  for (const upstream of own) checkMethod(upstream, { file, servers });
  const wanted = servers.filter((server) => server.site === site);
  const findings = own.flatMap((upstream) =>
    openServers(upstream)
      .filter((line) => line.file !== file && !wanted.some((server) => isServer(server, line.args[0])))
      .map((line) =>
        ineffective(
          `upstream ${upstream.args[0]} also has \`server ${line.args[0]}\` in ${line.file}, which can get clients whichever site is primary: move it to \`servers\` in the agent's file, and reload nginx`,
        ),
      ),
  );
  const isUse = (pass: Directive): boolean => own.some((upstream) => isNamedBy(upstream, pass));
  // A variable may name any upstream.
  if (!all.filter(isPass).some((pass) => isUse(pass) || targetOf(pass).includes("$")))
    findings.push(
      ineffective(`nginx sends no client to upstream ${own[0]?.args[0]}: name it in \`proxy_pass\``),
    );
  // Another virtual server may well be meant for one site, so only those that use the upstream are searched.
  const passes = all
    .filter(({ name }) => name === "server")
    .map(({ children }) => flatten(children).filter(isPass))
    .filter((inServer) => inServer.some(isUse));
  for (const pass of passes.flat().filter((one) => !isUse(one))) {
    const upstream = upstreams.find((one) => isNamedBy(one, pass));
    const lines = upstream && openServers(upstream).filter((line) => !isAgentFile(dump.files.get(line.file)));
    const addresses = lines?.map(({ args }) => args[0]) ?? [targetOf(pass)];
    const port = pass.args[0]?.startsWith("https:") && upstream === undefined ? 443 : 80;
    const fixed = servers.find(
      (server) => server.site !== site && addresses.some((one) => isServer(server, one, port)),
    );
    if (fixed !== undefined)
      findings.push(
        atRisk(
          `\`${pass.name} ${targetOf(pass)}\` in ${pass.file} sends to site ${fixed.site} whichever site is primary: use upstream ${own[0]?.args[0]} there, or give it its own \`server\` block`,
        ),
      );
  }
  return findings;
}

/** The comment above the servers in the agent's file. */
export const NOTICE = "# The Pointsman agent writes this file, and undoes changes to it.\n";

/** Whether an agent wrote this text, for any group. */
export function isAgentFile(text = ""): boolean {
  return text.includes(NOTICE);
}

/** `nginx -T` tests only the present file, which may not have these parameters yet. */
function checkMethod({ args, children }: Directive, { file, servers }: Included): void {
  const first = flatten(children).find((one) => one.file === file || WITHOUT_BACKUP.includes(one.name));
  if (first?.file === file || !servers.some(({ parameters }) => parameters.includes("backup"))) return;
  throw new BalancerError(
    `upstream ${args[0]} uses \`${first?.name}\`, with which nginx refuses \`backup\`: remove \`backup\` from the agent's file`,
  );
}

function openServers({ children }: Directive): Directive[] {
  return flatten(children).filter(({ name, args }) => name === "server" && !args.includes("down", 1));
}

function isServer(server: Server, address = "", defaultPort = 80): boolean {
  return isAt(server, address) || isAt(server, `${address}:${defaultPort}`);
}

function isPass({ name }: Directive): boolean {
  return name.endsWith("_pass");
}

/** The upstream or address in `proxy_pass` and its relatives. */
function targetOf({ args: [url = ""] }: Directive): string {
  return url.replace(/^\w+:\/\//, "").replace(/(\/|\$(request_)?uri\b).*/, "");
}

function isNamedBy({ args }: Directive, pass: Directive): boolean {
  return args[0]?.toLowerCase() === targetOf(pass).toLowerCase();
}
