/** The keys of a `postgresql` database. */

import { resolve } from "node:path";
import { z } from "zod";
import { byName } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { command, filePath, Malformed, matching, TEXT } from "../../../schema/values.js";
import { type DatabaseKindConfig, hostsKey, name, TLS_MODE, tlsSchema, unitKey } from "../config.js";
import { SECURITY_OPTION } from "./conninfo.js";
import type { PostgresqlConfig } from "./installation.js";
import type { Settings } from "./settings.js";

const USER = "pointsman";

const tlsKey = tlsSchema.extend({
  options: optional(
    byName(
      matching("text", /^.*$/, new Malformed("is not a line of text", "Put it in quotes."), TEXT),
      name(SECURITY_OPTION, "a security option of libpq, such as sslcrl or channel_binding"),
    ),
    "Further security options of libpq, such as `sslcrl`, `channel_binding` or `require_auth`. An empty value removes an adopted option.",
  ),
});

function securityOf({
  mode = TLS_MODE,
  caFile,
  certFile,
  keyFile,
  options,
}: z.output<typeof tlsKey>): Settings {
  return {
    sslmode: mode,
    ...(caFile && { sslrootcert: caFile }),
    ...(certFile && { sslcert: certFile }),
    ...(keyFile && { sslkey: keyFile }),
    ...options,
  };
}

export const copyKey: z.ZodOptional<z.ZodType<string[], unknown>> = describe(
  command.optional(),
  "The command that writes a fresh copy to `$PGDATA`, such as `[pgbackrest, --stanza=shop, restore]`.",
  { defaultText: "`pg_basebackup`" },
);

const schema = describe(
  z.strictObject({
    data: describe(filePath, "The data directory. PostgreSQL's programs run as its owner."),
    hosts: hostsKey(5432),
    unit: unitKey("postgresql@15-main", "none: the agent uses `pg_ctl`"),
    copy: copyKey,
    bin: optional(filePath, "The directory of `pg_ctl` and the other programs.", {
      defaultText: "found by the data directory's version",
    }),
    user: optional(
      name(/^[a-z_][a-z0-9_]{0,62}$/, "a role in lower case, such as replicator"),
      "The role for replication and rewind.",
      { default: USER },
    ),
    passFile: optional(filePath, "The password file for that role.", {
      defaultText: "the owner's `~/.pgpass`",
    }),
    tls: optional(tlsKey, "TLS for the stream and every other connection to another site.", {
      defaultText: "as in an adopted standby's `primary_conninfo`, or else `sslmode=prefer`",
    }),
  }),
  "PostgreSQL 15 or later, with streaming replication.",
);

export const postgresql: DatabaseKindConfig<PostgresqlConfig, typeof schema> = {
  schema,
  build: ({ data, hosts, copy, unit = null, bin = null, user = USER, passFile = null, tls }) => ({
    kind: "postgresql",
    data: resolve(data),
    hosts,
    ...(copy && { copy }),
    unit,
    bin,
    user,
    passFile,
    security: tls === undefined ? {} : securityOf(tls),
  }),
};
