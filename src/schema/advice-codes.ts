/**
 * The warnings that a configuration can get: their codes, their form, and how one is reported.
 */
import type { Path } from "./problem.js";

/** The closed list of warnings, each with what it means; docs/reference/errors.md says more. */
export const ADVICE_CODES = {
  few_witnesses: "losing one witness stops every decision",
  even_witnesses: "the last witness adds no safety",
  site_holds_majority: "the loss of one site stops every decision, just when one is needed",
  single_peer_address: "the other witnesses have only one path to this one",
  peer_not_reachable: "the other witnesses would connect to their own machine instead of this one",
  no_tls: "whoever reaches a port of a witness can vote and move production: [switch TLS on](operate/tls.md)",
  tls_prefer: "connections without TLS are still accepted, so roles protect nothing",
  expired_refused:
    "when the certificates expire, or a clock is wrong, nothing fails over and sites with agents stop serving",
  certificate_expires:
    "with `--witness`, in `status` and in the log: a certificate or its CA expires soon, or has expired; [renew the certificate](operate/certificates.md#renew-certificates), or [replace the CA](operate/certificates.md#replace-the-ca)",
  certificate_hosts:
    "with `--witness`: the certificate lacks a host of this witness, so curl, grpcurl and Prometheus refuse it there",
  service_retired:
    "a receiver uses a service that its vendor is shutting down: [use its successor](guides/notifications.md#channels)",
  election_below_rtt: "the election timeout is short for the measured round trip",
  drift_below_chrony: "a time service may change a clock's rate by more than leases allow",
  view_timeout_tight: "a few lost messages are enough to discard a healthy witness's observations",
  lease_below_election: "a site may stop serving for a moment when the leader is lost",
  too_many_probes: "probing takes so much of a core that a witness may fall behind when a site is lost",
  much_memory: "a witness needs more memory than a small machine has",
  probe_timeout_over_interval: "the next probe is due before the last one may have ended",
  exec_probe_fast: "a process is started at a high rate",
  plugin_warning: "a service that only answers slowly counts neither as up nor as down",
  check_before_election:
    "the group may leave a site while [Patroni](guides/patroni.md) is still electing another leader there",
  duplicate_probe: "two targets are probed in the same way",
  false_alarm_extreme: "a silent target is marked down too early or too late",
  tls_unverified: "the probe accepts any certificate",
  slow_pattern: "on a long page the pattern takes too long, and the probe does not count",
  nothing_moves: "a switch moves no traffic",
  single_site_group: "there is no site to switch to",
  ttl_over_failover: "caches hold the old answer for longer than a failover takes",
  budget_never_spent: "the hold-down keeps switches so far apart that the budget never stops one",
  enterprise_ttl: "Cloudflare refuses every move unless the zone has an Enterprise plan",
  hold_down_below_ttl: "a second switch may come before caches know of the first",
  verify_below_ttl:
    "`verify.timeout` is not longer than the TTL, so a switch may end while resolvers still return the old records",
  no_resolvers: "nothing verifies what clients' resolvers return",
  unsigned_update: "anyone who can send from an allowed address may change the zone",
  cannot_compare:
    "the target cannot refuse an [outdated order](reference/routes.md#outdated-orders) by itself",
  edit_overwritten:
    "a move at Cloudflare overwrites a manual edit that is made after Pointsman has read the records",
  key_clear_text: "anyone who can intercept the connection can read the key and move the traffic",
  local_socket: "only the witness on the balancer's host can reach its unix socket, and any witness may lead",
  name_server_without_address: "the zone names a server without an address for it",
  secondaries_late:
    "with `--probe-rtt`: by default the primary notifies its secondaries late, so they send clients to the old site meanwhile",
  several_writers: "with `--probe-rtt`: PowerDNS servers that share a database do not lock each other out",
  underscore_in_name: "BIND refuses addresses at such a name unless it is told not to check names",
  type_at_some_sites: "some sites lack a record type, such as AAAA, that other sites have for the same name",
  below_wildcard: "a wildcard answers for a name that does not exist yet, so its first dynamic update fails",
  webhook_clear_text: "the announcement is sent unencrypted",
  command_cannot_start:
    "with `--witness`, and in the startup log: this machine cannot start the program, so the step or check fails",
  command_with_secret: "a command line seems to contain a secret",
} as const satisfies Record<string, string>;

export type AdviceCode = keyof typeof ADVICE_CODES;

/** One warning. */
export interface Advice {
  readonly code: AdviceCode;
  /** Place in the configuration. */
  readonly path: Path;
  readonly message: string;
  readonly remedy: string;
}

/** Reports one warning. */
export type Warn = (code: AdviceCode, path: Path, message: string, remedy: string) => void;
