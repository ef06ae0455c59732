/** The keys of a `dns` check. */

import { isIP } from "node:net";
import { z } from "zod";
import { oneOrMore, report } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { dnsName, hostPort, leaf, Malformed, Refused, TEXT, text, word } from "../../../schema/values.js";
import { addressOf, type CheckConfig } from "../config.js";
import { type DnsProbe, QUESTION_TYPES } from "./spec.js";

const schema = describe(
  z
    .strictObject({
      server: describe(hostPort(53), "A resolver or an authoritative server."),
      name: describe(
        leaf(
          "a domain name such as www.example.com",
          (value) =>
            value === "."
              ? value
              : (dnsName.safeParse(value).data ??
                new Malformed(
                  "is not a domain name",
                  'Write a full name such as www.example.com, or "." for the root.',
                )),
          TEXT,
        ),
        "The name to look up.",
      ),
      type: optional(word(QUESTION_TYPES), "The record type to ask for.", { default: "A" }),
      expect: optional(oneOrMore(text("a value of the record")), "Values that the answer must contain.", {
        defaultText: "any value",
      }),
    })
    .superRefine(({ type = "A", expect = [] }, context) => {
      for (const [at, value] of expect.entries()) {
        const remedy = impossibleAnswer(type, value);
        if (remedy !== null)
          report(context, new Refused(`cannot be an answer of type ${type}`, remedy), ["expect", at]);
      }
    }),
  "Up when the [name server](reference/checks.md#grpc-and-dns) answers a query.",
);

/** The remedy for a value that no answer of that type can hold, or null. */
function impossibleAnswer(type: (typeof QUESTION_TYPES)[number], value: string): string | null {
  switch (type) {
    case "A":
      return isIP(value) === 4 ? null : "Write an IPv4 address such as 192.0.2.10, or give another `type`.";
    case "AAAA":
      return isIP(value) === 6 && !value.includes("%") ? null : 'Write an address such as "2001:db8::10".';
    case "CNAME":
    case "NS":
      return dnsName.safeParse(value).success ? null : "Write a full domain name such as a.example.net.";
    case "SOA":
      return "Leave `expect` out: an SOA record changes with every update of its zone.";
    case "TXT":
      return null;
  }
}

export const dns: CheckConfig<DnsProbe, typeof schema> = {
  schema,
  build: ({ server, name, type = "A", expect = [] }) => ({
    kind: "dns",
    ...addressOf(server),
    name,
    type,
    expect,
  }),
};
