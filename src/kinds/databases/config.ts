/** How a kind of database is read from an agent's file, and the keys that the kinds share. */
import { z } from "zod";
import { named, report } from "../../schema/combine.js";
import { describe, optional } from "../../schema/describe.js";
import { repeated } from "../../schema/problem.js";
import {
  filePath,
  hostPort,
  Malformed,
  matching,
  Refused,
  siteName,
  TEXT,
  word,
} from "../../schema/values.js";

export interface DatabaseKindConfig<D, Schema extends z.ZodType = z.ZodType> {
  readonly schema: Schema;
  build(written: z.output<Schema>): D;
}

export function name(pattern: RegExp, what: string): z.ZodType<string, unknown> {
  return matching(what, pattern, new Malformed("is not a valid name", `Write ${what}.`), TEXT);
}

export function hostsKey(port: number): z.ZodType<Record<string, string>, unknown> {
  return describe(
    bySite(hostPort(port)),
    "For each site, the address at which the other sites reach its server.",
  );
}

export function bySite<T extends string | string[]>(
  addresses: z.ZodType<T, unknown>,
): z.ZodType<Record<string, T>, unknown> {
  return named("site", addresses, siteName).superRefine((sites, context) => {
    for (const [, address] of repeated(Object.values<string | string[]>(sites).flat())) {
      const remedy = "Write each server's own address, not the one that moves.";
      report(context, new Refused(`has ${address} twice`, remedy, { code: "duplicate", hide: true }));
    }
  });
}

export function unitKey(example: string, defaultText: string): z.ZodOptional<z.ZodType<string, unknown>> {
  const unit = name(/^\w[\w@.:\\-]*$/, `a unit such as ${example}`).optional();
  return describe(unit, "The systemd unit that runs the server.", { defaultText });
}

export const TLS_MODE = "verify-full";

/** The `tls` key: how this host connects to the other sites' servers. */
export const tlsSchema = z.strictObject({
  mode: optional(
    word([TLS_MODE, "verify-ca", "require"]),
    "`verify-full` checks the server's CA and its name in `hosts`, `verify-ca` only the CA, and `require` insists only on encryption.",
    { default: TLS_MODE },
  ),
  caFile: optional(filePath, "The CA certificates to trust (PEM).", {
    defaultText: "the database's default",
  }),
  certFile: optional(filePath, "This host's client certificate (PEM)."),
  keyFile: optional(filePath, "Its private key, without a passphrase."),
});
