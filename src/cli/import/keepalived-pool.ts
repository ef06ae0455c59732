/** Turns a `virtual_server` into one target, which is up while enough of its real servers are. */
import { isIP } from "node:net";
import { targetSchema } from "../../config/target-schema.js";
import { COMBINED_PARTS_MAX } from "../../io/limits/probes.js";
import { formatHostPort } from "../../io/net/host-port.js";
import { parseSection } from "../../schema/finding.js";
import type { Finding } from "../../schema/problem.js";
import { formatDuration } from "../../schema/values.js";
import { leaveOut, type Statement, settingOf, statementsOf, take } from "./keepalived-conf.js";

interface Check {
  readonly probe: object;
  /** Where its settings come from, beginning with the virtual server. */
  readonly scopes: readonly Statement[];
}

interface Server {
  readonly weight: number;
  readonly checks: readonly Check[];
}

/** Those that say most about a service come first. */
const CHECKERS = ["HTTP_GET", "SSL_GET", "DNS_CHECK", "SMTP_CHECK", "TCP_CHECK", "PING_CHECK"];

/** The target, or none if no server can be checked. `port` is for real servers that name none. */
export function targetOf(virtual: Statement, port: string | undefined): object[] {
  const members = statementsOf(virtual.block, "real_server").flatMap((real) => {
    const setting = settingOf([real], "weight");
    const weight = /^\d{1,10}$/.test(setting?.words[1] ?? "") ? Number(take(setting)) : 1;
    return weight > 0
      ? [{ real, weight }]
      : leaveOut(real, "Its weight is 0, so it gets no traffic. Add it to the target when it serves again.");
  });
  const servers: Server[] = [];
  for (const { real, weight } of members) {
    const checks =
      servers.length < COMBINED_PARTS_MAX
        ? checksOf(virtual, real, port, members.length === 1 ? COMBINED_PARTS_MAX : 1)
        : leaveOut(
            real,
            `A target holds at most ${COMBINED_PARTS_MAX} checks: check the balancer's hosts instead.`,
          );
    if (checks.length > 0) servers.push({ weight, checks });
  }
  if (servers.length === 0)
    return leaveOut(
      virtual,
      "It has no server in use that witnesses could check: add a check of the service to `targets`.",
    );
  const checks = servers.flatMap((server) => server.checks);
  const probes = checks.map(({ probe }) => probe);
  const plain = servers.length > 1 ? { any: probes } : probes.length > 1 ? { all: probes } : probes[0];
  const quorum = quorumOf(virtual, servers, weightOf(members) - weightOf(servers));
  const timing = timingOf(checks);
  virtual.note = `the site is down when this pool is. Witnesses probe its servers every ${timing.interval} with a timeout of ${timing.timeout}, and wait for at least 8 timeouts in a row: shorten both for a faster failover.`;
  return [{ ...(quorum ?? plain), ...timing }];
}

function weightOf(servers: readonly { readonly weight: number }[]): number {
  return servers.reduce((sum, { weight }) => sum + weight, 0);
}

/** Null: one server is enough. `unchecked` is the weight of the servers that were left out. */
function quorumOf(virtual: Statement, servers: readonly Server[], unchecked: number): object | null {
  const quorum = settingOf([virtual], "quorum");
  if (quorum === undefined) return null;
  const written = Number(take(quorum));
  // Keepalived, too, lowers a quorum that cannot be reached.
  const needed = Math.min(written - unchecked, weightOf(servers));
  if (needed < written)
    quorum.note = "lowered to fit the servers that were imported. Review `atLeast` if you add any.";
  if (servers.every(({ weight }) => weight >= needed)) return null;
  // Keepalived allows larger weights than a target does.
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
  const isLarge = servers.some(({ weight }) => weight > 255);
  const unit = isLarge ? servers.map(({ weight }) => weight).reduce(gcd) : 1;
  const atLeast = Math.ceil(needed / unit);
  const of = servers.map(({ checks, weight }) => ({
    ...checks[0]?.probe,
    weight: isLarge ? Math.min(weight / unit, atLeast) : weight,
  }));
  if (problemOf({ atLeast, of }) === null) return { atLeast, of };
  leaveOut(
    quorum,
    "One server keeps the site up. Write `atLeast` and `of`, with weights of up to 255 that can reach it.",
  );
  return null;
}

/** The most tolerant timing among the checks. Only the settings that have the chosen values are taken. */
function timingOf(checks: readonly Check[]): { interval: string; timeout: string; fall: number } {
  const largest = (
    keywords: string[][],
    isValid: (value: number) => boolean,
    fallback: (check: Check) => number,
  ): number => {
    const found = checks.flatMap((check) =>
      keywords.map((synonyms) => {
        const setting = settingOf(check.scopes, ...synonyms);
        const value = Number(setting?.words[1]);
        return isValid(value) ? { setting, value } : { value: fallback(check) };
      }),
    );
    const most = Math.max(...found.map(({ value }) => value));
    for (const { setting, value } of found) if (value === most) take(setting);
    return most;
  };
  const isTime = (seconds: number): boolean => seconds >= 0.02 && seconds <= 600;
  const duration = (seconds: number): string => formatDuration(Math.round(seconds * 1000));
  const timeout = largest([["connect_timeout"]], isTime, () => 5);
  // With Keepalived's default of a minute, a silent site would go unnoticed for eight.
  const interval = largest([["delay_loop"], ["delay_before_retry"]], isTime, () => 0) || timeout;
  const retries = largest(
    [["retry", "nb_get_retry"]],
    (count) => /^\d\d?$/.test(String(count)),
    ({ probe }) => ("dns" in probe ? 3 : 1),
  );
  return { interval: duration(interval), timeout: duration(timeout), fall: retries + 1 };
}

/** At most `limit` checks, all of which the server has to pass. */
function checksOf(
  virtual: Statement,
  real: Statement,
  virtualPort: string | undefined,
  limit: number,
): Check[] {
  const checks: Check[] = [];
  const add = (source: Statement, scopes: readonly Statement[]): void => {
    const checker = scopes.slice(2, 3);
    const host = take(settingOf(checker, "connect_ip")) ?? real.words[1] ?? "";
    const address = (): string => {
      const port = take(settingOf(checker, "connect_port")) ?? (Number(real.words[2]) || virtualPort);
      return formatHostPort({ host, port: Number(port) });
    };
    const probe = probeOf(source, scopes, host, address);
    if (/^(127\.|::1$|0\.0\.0\.0|fe80:)/i.test(host))
      real.note = "is checked at a local address. Write one at which the witnesses reach this server.";
    const problem = isIP(host) === 0 ? "It has no IP address: add the check by hand." : problemOf(probe);
    if (problem !== null) leaveOut(source, problem);
    else checks.push({ probe, scopes });
  };
  take(real, 3);
  for (const checker of CHECKERS.flatMap((keyword) => statementsOf(real.block, keyword))) {
    const before = checks.length;
    const isHttp = checker.words[0]?.endsWith("_GET");
    const sources = isHttp ? statementsOf(checker.block, "url") : [checker];
    for (const source of sources) {
      take(source, 1);
      if (checks.length < limit) add(source, [virtual, real, checker, ...(isHttp ? [source] : [])]);
      else leaveOut(source, "The target has no room for another check of this server: add a second target.");
    }
    if (checks.length > before) take(checker, 1);
    else leaveOut(checker, sources[0]?.note ?? "It has no `url`: add an `http` check.");
  }
  if (checks.length > 0) return checks;
  if ((settingOf([virtual], "protocol")?.words[1] ?? "TCP").toUpperCase() !== "TCP")
    return leaveOut(
      real,
      "It has no check that witnesses could run: add a `dns` or `exec` check to the target.",
    );
  real.note =
    "has no check that could be imported, so witnesses only connect to its port. Add a better check if you can.";
  add(real, [virtual, real]);
  return checks;
}

/** `source`: a checker, a `url`, or a real server without either. */
function probeOf(
  source: Statement,
  scopes: readonly Statement[],
  host: string,
  address: () => string,
): object {
  const own = (keyword: string): string | undefined => take(settingOf([source], keyword));
  switch (source.words[0]) {
    case "url":
      return { http: httpOf(source, scopes, address()) };
    case "PING_CHECK":
      return { icmp: host };
    case "DNS_CHECK":
      source.note = "an empty answer fails the imported check, so make sure that the record exists.";
      return {
        dns: { server: address(), name: own("name") ?? ".", type: own("type")?.toUpperCase() ?? "SOA" },
      };
    case "SMTP_CHECK":
      source.note = "the imported check waits for the greeting, but sends no HELO.";
      return { tcp: { address: address(), expect: "220" } };
    default:
      return { tcp: address() };
  }
}

function httpOf(url: Statement, scopes: readonly Statement[], address: string): object {
  const isTls = scopes[2]?.words[0] === "SSL_GET";
  const setting = settingOf([url], "path");
  const written = take(setting) ?? "";
  if (!/^\/[!-~]*$/.test(written))
    (setting ?? url).note =
      "the imported path begins with a slash and is percent-encoded. Make sure that the server answers it.";
  const name = take(settingOf(scopes, "virtualhost"));
  const sni = isTls && name !== undefined ? settingOf(scopes.slice(2, 3), "enable_sni") : undefined;
  const hasSni = sni?.words.length === 1;
  if (hasSni) take(sni);
  const codes = statementsOf(url.block, "status_code").flatMap((line) => {
    take(line, line.words.length);
    return line.words.slice(1);
  });
  // PCRE is not JavaScript's dialect, so only plain text without options carries over.
  const [regex, ...options] = url.block.filter(({ words }) => words[0]?.startsWith("regex"));
  const isPlain =
    options.length === 0 && regex?.block.length === 0 && /^regex [\w :,=/-]+$/.test(regex.words.join(" "));
  return {
    url: `${isTls ? "https" : "http"}://${address}${written.replace(/^\/?/, "/")}`,
    headers: name === undefined ? undefined : { Host: name },
    expectStatus: codes.length === 0 ? undefined : codes,
    expectBody: isPlain ? { contains: take(regex) } : undefined,
    // Keepalived checks no certificate.
    tls: isTls ? { verify: false, serverName: hasSni ? name : undefined } : undefined,
  };
}

/** Why `config check` would refuse the target, or null. */
function problemOf(target: object): string | null {
  const findings: Finding[] = [];
  parseSection(targetSchema, target, [], findings);
  const [first] = findings;
  return first === undefined
    ? null
    : `Add the check by hand: its \`${first.path.slice(0, 2).join(".")}\` ${first.message}. ${first.remedy}`;
}
