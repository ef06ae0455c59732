/** The keys of a `postgresql` database. */
import { resolve } from "node:path";
import { z } from "zod";
import { describe, optional } from "../../../schema/describe.js";
import { filePath } from "../../../schema/values.js";
import { type DatabaseKindConfig, hostsKey, name, unitKey } from "../config.js";
import type { PostgresqlConfig } from "./installation.js";

const USER = "pointsman";

const schema = describe(
  z.strictObject({
    data: describe(filePath, "The data directory. PostgreSQL's programs run as its owner."),
    hosts: hostsKey(5432),
    unit: unitKey("postgresql@15-main", "none: the agent uses `pg_ctl`"),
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
  }),
  "PostgreSQL 15 or later, with streaming replication.",
);

export const postgresql: DatabaseKindConfig<PostgresqlConfig, typeof schema> = {
  schema,
  build: ({ data, hosts, unit = null, bin = null, user = USER, passFile = null }) => ({
    kind: "postgresql",
    data: resolve(data),
    hosts,
    unit,
    bin,
    user,
    passFile,
  }),
};
