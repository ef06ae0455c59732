/** The codes of plan steps: the results from name servers, providers, balancers and hooks. */

import type { DnsErrorCode } from "../../io/dns/error.js";
import { BALANCER_CODES } from "../../kinds/balancers/contract.js";
import { DATABASE_CODES } from "../../kinds/databases/error.js";
import { type CodeTable, MAYBE, MEANING, REMEDY, rowsOf } from "./table.js";

/** Whether an update that was sent may have happened, and what the code means. */
const DNS: Readonly<Record<DnsErrorCode, readonly [maybe: string, meaning: string]>> = {
  dns_unreachable: ["no", "no connection to the name server"],
  dns_timeout: ["if it was sent (the message says so)", "no answer in time"],
  dns_closed: ["if it was sent", "the connection was closed too early"],
  dns_aborted: [
    "if it was sent (the message says so)",
    "the step was interrupted: its deadline passed or the witness lost leadership",
  ],
  dns_malformed: ["yes", "the answer is not valid DNS"],
  dns_unsigned_answer: ["yes", "the answer to a signed request is not signed"],
  dns_answer_not_authentic: ["yes", "the signature of the answer is wrong"],
  dns_not_authoritative: ["no", "the server is not authoritative for the zone"],
  dns_formerr: [
    "no",
    "the server could not read the request: is it a DNS server? Is there a middlebox in between?",
  ],
  dns_servfail: [
    "yes: forwarders give this answer when the primary is silent",
    "the server had an internal error: its own log says why",
  ],
  dns_nxdomain: ["no", "the records changed just after they were read; they are read again"],
  dns_nxrrset: ["no", "the records changed just after they were read; they are read again"],
  dns_yxdomain: ["no", "the records changed just after they were read; they are read again"],
  dns_yxrrset: ["no", "the records changed just after they were read; they are read again"],
  dns_notimp: ["no", "the server does not support dynamic updates: name the primary, or enable them"],
  dns_refused: [
    "no",
    "its policy forbids the request: allow the key to change the names and `_pointsman.NAME`",
  ],
  dns_notauth: ["no", "it is not primary for the zone, or does not let this key change it"],
  dns_notzone: ["no", "a record lies outside the zone"],
  dns_badsig: ["no", "the server has a different secret or algorithm for this key: compare both sides"],
  dns_badkey: ["no", "the server knows no key of that name and algorithm for the zone"],
  dns_badtime: [
    "only if the witness, not the server, rejected the timestamp",
    "the clocks of the witness and the name server differ by more than TSIG allows: correct the clock that is wrong",
  ],
  dns_badmode: ["no", "the key's definition at the server forbids this use"],
  dns_badtrunc: ["no", "the key's definition at the server forbids this use"],
  dns_badvers: ["no", "the server does not speak this version of EDNS"],
  dns_rcode: ["no", "a response code that this release does not know: look it up at IANA"],
};

export const STEPS: readonly CodeTable[] = [
  {
    heading: "Steps of a plan",
    text: `The outcome of a step is \`done\`, \`failed\` or \`unknown\`; its code is \`ok\` or one of these.
\`pointsman explain GROUP\` shows the message and the output.`,
    columns: [MEANING, REMEDY],
    rows: [
      [
        "deadline",
        "no outcome in time; it may have happened",
        "the step is retried; if that does not help, check what it is waiting for",
      ],
      [
        "leader_lost",
        "the leader was lost in each attempt; it may have happened",
        "check the new site, then switch over manually",
      ],
      [
        ["target_down", "target_unknown"],
        "the majority does not see the new site as up, its service did not start, or it gave a planned move no fresh answer",
        "`pointsman explain GROUP`",
      ],
      [
        "target_unfit",
        "precheck: the new site now fails a promotion check",
        "`pointsman explain GROUP`; `switchover --despite-checks` overrides this",
      ],
      [
        "stale_epoch",
        "the records have a higher epoch than this switch",
        "if the group is on hold, see [When a switch fails](incidents/failed-switch.md)",
      ],
      [
        "foreign_change",
        "the records match none that this group wrote: somebody else changed them",
        "see [When a switch fails](incidents/failed-switch.md)",
      ],
      [
        "cancelled",
        "the witness running the step lost leadership; it may have happened",
        "nothing: the next leader runs it again",
      ],
    ],
  },
  {
    heading: "Hooks and webhooks",
    isSub: true,
    text: `The exit code of a hook decides: 0 is done, 75 (\`EX_TEMPFAIL\`) asks to be run again, anything else is a failure.
If a webhook answers with a status other than 2xx, the code is \`webhook_\` and the status, such as \`webhook_503\`.`,
    columns: ["outcome", MEANING, REMEDY],
    rows: [
      [
        "hook_missing",
        "failed",
        "a command of this step or a later one cannot be started on the leader; nothing was changed",
        "fix the problem in the message on every witness",
      ],
      [
        "rehearsal_failed",
        "preflight check",
        "the hook's `rehearse` command did not exit with 0 in time",
        "the message has its last line of output; run it by hand on the host of that witness or agent",
      ],
      [
        "route_mismatch",
        "failed, or not ready",
        "the `read` of an `exec` route does not print the primary's value",
        "move the route back, switch over to where it points, or correct `values`",
      ],
      [
        "route_unreadable",
        "not ready",
        "the `read` of an `exec` route fails at the leader; switches go on unverified",
        "the message has its last line of output; run it by hand on that host",
      ],
      [
        "route_contested",
        "not ready",
        "the leader has had to move an `exec` route back more than once",
        "find out what else moves it; `pointsman hold` stops the repairs",
      ],
      [
        "hook_not_started",
        "failed",
        "the system could not start the command",
        "the message says why, with the system's code",
      ],
      [
        "hook_failed",
        "failed",
        "it exited with a code other than 0 or 75",
        "`pointsman history GROUP --details` shows its output",
      ],
      [
        "hook_tempfail",
        "unknown",
        "it asked to be run again",
        "if this persists, check what the hook is waiting for",
      ],
      [
        "hook_timeout",
        "unknown",
        "it did not end in time and was stopped with all its children",
        "raise its `timeout`, or find out why it hangs",
      ],
      ["hook_killed", "unknown", "a signal ended it", "check the kernel log (out of memory?)"],
      [
        "webhook_unreachable",
        "failed",
        "no connection to the webhook's host",
        "check the host, the name, the firewall",
      ],
      ["webhook_tls", "failed", "its certificate is not valid", "renew or correct the certificate"],
      [
        "webhook_timeout",
        "unknown",
        "it did not answer in time",
        "nothing: the receiver must accept the same order twice",
      ],
      ["webhook_broken", "unknown", "the connection was lost before the answer", "as above"],
    ],
  },
  {
    heading: "DNS exchanges and updates",
    isSub: true,
    text: "The second column is only a guide: if the outcome of the step is `unknown`, the update may have happened.",
    columns: [MAYBE, MEANING],
    rows: [
      ...(Object.keys(DNS) as DnsErrorCode[]).map((code) => [code, ...DNS[code]] as const),
      [
        "dns_invalid_request",
        "no",
        "records, names or servers of the group are not valid DNS: correct the configuration",
      ],
      [
        "dns_not_applied",
        "in part",
        "the server accepted the update but applied only part of it; a CNAME is ignored if the name has other records",
      ],
      [
        "dns_not_visible",
        "yes",
        "the server accepted the update and still shows the old state: it caches, or forwards updates",
      ],
      [
        "dns_contended",
        "see outcome",
        "the records kept changing between reading and writing: another program writes to them",
      ],
      [
        "dns_not_converged",
        "(verify)",
        "some servers do not return the new records yet: a zone transfer is pending, or the NS records list a dead server",
      ],
      [
        "dns_resolver_cached",
        "(verify)",
        "all authoritative servers agree; a listed resolver still returns the old records after their TTL: which server does it query?",
      ],
      [
        "route_bypassed",
        "(verify)",
        "a DNS record or a server of HAProxy that the switch does not change can send clients elsewhere; the message names it",
      ],
      [
        "address_not_serving",
        "(verify)",
        "the new site does not answer `verify.probe` at its new address: check firewall, certificate and virtual host",
      ],
    ],
  },
  {
    heading: "Balancers",
    isSub: true,
    columns: [MAYBE, MEANING],
    rows: [
      [
        "haproxy_unreachable",
        "no",
        "nothing listens at the stats socket: is HAProxy running, is the address right?",
      ],
      ["haproxy_timeout", "if it was connected", "no answer in time"],
      [
        "haproxy_no_answer",
        "if it was sent",
        "the connection was lost before the answer ended, or the server is not HAProxy",
      ],
      [
        "haproxy_refused",
        "in part",
        "the message has HAProxy's answer: check the socket (`level admin`) and the names",
      ],
      [
        "haproxy_no_server",
        "no",
        "the backend has no server of that name: haproxy.cfg and the configuration differ",
      ],
      [
        "route_repeated",
        "yes (log)",
        "a balancer, PowerDNS or an `exec` route had lost the last switch, and the leader repeated it",
      ],
      [
        "haproxy_not_ready",
        "yes",
        "the change was made or tried, but HAProxy sees no server of the new site alive",
      ],
    ],
  },
  {
    heading: "nginx and IPVS",
    isSub: true,
    columns: [MEANING],
    rows: rowsOf(BALANCER_CODES),
  },
  { heading: "Databases", isSub: true, columns: [MEANING], rows: rowsOf(DATABASE_CODES) },
  {
    heading: "APIs of providers (PowerDNS, Cloudflare, Route 53)",
    isSub: true,
    columns: [MAYBE, MEANING],
    rows: [
      ["api_unreachable", "no", "no connection: check the host, the name, the firewall"],
      ["api_timeout", "if it was connected", "no answer in time; the next attempt checks what was done"],
      [
        "api_broken",
        "if it was connected",
        "the connection was lost before the answer ended, or the answer is not HTTP",
      ],
      ["api_tls", "no", "the API's certificate is not valid"],
      ["api_denied", "no", "the key is wrong or may not change this zone"],
      ["api_not_found", "no", "it has no such zone: check id, name and URL"],
      ["api_rejected", "no", "it does not accept the request; the message has its answer"],
      [
        "api_busy",
        "if it was a change and the status is 5xx",
        "too many requests, or an error of the provider",
      ],
      ["api_changed", "no", "the records changed just after they were read; they are read again"],
      ["api_contended", "see outcome", "the records kept changing: another program writes to them"],
      [
        "serial_not_raised",
        "no",
        "secondaries would keep the old records, so a planned move does not begin; the message has the command that corrects it",
      ],
      ["api_pending", "yes", "Route 53 accepted the change, and not all of its name servers have it yet"],
      [
        "api_client_missing",
        "no",
        "`npm install @aws-sdk/client-route-53` where Pointsman is installed, at every witness",
      ],
    ],
  },
];
