/** The keys of a `postgresql` database. */
import { resolve } from "node:path";
import { z } from "zod";
import { named, report } from "../../../schema/combine.js";
import { describe } from "../../../schema/describe.js";
import { repeated } from "../../../schema/problem.js";
import { filePath, hostPort, leaf, Refused, siteName, TEXT } from "../../../schema/values.js";
import type { DatabaseKindConfig } from "../config.js";
import type { PostgresqlConfig } from "./installation.js";

const USER = "pointsman";

function name(pattern: RegExp, what: string): z.ZodType<string, unknown> {
  const refused = new Refused("is not a valid name", `Write ${what}.`);
  return leaf(what, (value) => (typeof value === "string" && pattern.test(value) ? value : refused), TEXT);
}

const hosts = named("site", hostPort(5432), siteName).superRefine((sites, context) => {
  for (const [, address] of repeated(Object.values(sites))) {
    const remedy = "Write each server's own address, not the one that moves.";
    report(context, address, new Refused(`has ${address} twice`, remedy, { code: "duplicate", hide: true }));
  }
});

const schema = describe(
  z.strictObject({
    data: describe(filePath, "The data directory. PostgreSQL's programs run as its owner."),
    hosts: describe(hosts, "For each site, the address at which the other sites reach its server."),
    unit: describe(
      name(/^\w[\w@.:\\-]*$/, "a unit such as postgresql@15-main").optional(),
      "The systemd unit that runs the server.",
      { defaultText: "none: the agent uses `pg_ctl`" },
    ),
    bin: describe(filePath.optional(), "The directory of `pg_ctl` and the other programs.", {
      defaultText: "found by the data directory's version",
    }),
    user: describe(
      name(/^[a-z_][a-z0-9_]{0,62}$/, "a role in lower case, such as replicator").optional(),
      "The role for replication and rewind.",
      { default: USER },
    ),
    passFile: describe(filePath.optional(), "The password file for that role.", {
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
