/** The keys of a `mysql` or `mariadb` database. */
import { resolve } from "node:path";
import { z } from "zod";
import { report } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { filePath, Refused, word } from "../../../schema/values.js";
import { type DatabaseKindConfig, hostsKey, name, TLS_MODE, tlsSchema, unitKey } from "../config.js";
import type { MysqlConfig } from "./server.js";

const USER = "pointsman";

/** There is no `verify-ca`, because MariaDB checks either both the CA and the name, or neither. */
const tlsKey = tlsSchema
  .extend({
    mode: optional(
      word([TLS_MODE, "require"]),
      "`verify-full` checks the server's CA and its name in `hosts`, and `require` insists only on encryption.",
      { default: TLS_MODE },
    ),
    caFile: optional(filePath, "The CA certificates to trust (PEM), which `verify-full` needs."),
  })
  .superRefine(({ mode, caFile }, context) => {
    if (mode === "require" || caFile !== undefined) return;
    report(
      context,
      new Refused("lacks caFile", "Add it, or write `mode: require`.", { code: "missing", hide: true }),
    );
  });

function configOf<Kind extends string>(kind: Kind, text: string): DatabaseKindConfig<MysqlConfig<Kind>> {
  const keys = z.strictObject({
    data: describe(filePath, "The data directory. The server's programs run as its owner."),
    hosts: hostsKey(3306),
    secretFile: describe(filePath, "The file with the password of `user`."),
    unit: unitKey(kind, "none: the agent starts the server itself"),
    config: optional(filePath, "The server's option file, as in `--defaults-file`.", {
      defaultText: "the server's usual files",
    }),
    readOnlyFile: optional(
      filePath,
      "An option file that the server's own includes last. The agent writes it while it manages the server, so that every start is read-only.",
      { defaultText: "none: your own option file must do that" },
    ),
    bin: optional(filePath, "The directory of the server's programs.", { defaultText: "found in `PATH`" }),
    user: optional(
      name(/^\w{1,32}$/, "a user such as replicator"),
      "The account for the agent and for replication.",
      { default: USER },
    ),
    tls: optional(tlsKey, "TLS for replication, copies and the agent's logins at other sites.", {
      defaultText: "TLS where it is offered, without checking certificates",
    }),
  });
  return {
    schema: describe(keys, text),
    build: ({ data, unit = null, config = null, bin = null, user = USER, ...rest }: Written) => ({
      ...rest,
      kind,
      data: resolve(data),
      unit,
      config,
      bin,
      user,
    }),
  };
}

type Written = Partial<MysqlConfig> & Pick<MysqlConfig, "data" | "hosts" | "secretFile">;

export const mysql = configOf("mysql", "MySQL 8.4 or later, with GTID replication.");
export const mariadb = configOf("mariadb", "MariaDB 10.11 or later, with GTID replication.");
