/** The keys of a `patroni` database. */
import { resolve } from "node:path";
import { z } from "zod";
import { oneOrMore } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { filePath, hostPort } from "../../../schema/values.js";
import { bySite, type DatabaseKindConfig, unitKey } from "../config.js";
import { copyKey } from "../postgresql/config.js";
import type { PatroniConfig } from "./file.js";

const schema = describe(
  z.strictObject({
    config: describe(filePath, "Patroni's file on this host."),
    data: describe(filePath, "Its `postgresql.data_dir`. Patroni must run as the owner."),
    hosts: describe(
      bySite(oneOrMore(hostPort(5432))),
      "For each site, the `postgresql.connect_address` of every member.",
    ),
    unit: unitKey("patroni@15-main", "none: the agent runs `patroni`"),
    copy: copyKey,
    bin: optional(filePath, "The directory of `patroni` and `patronictl`.", {
      defaultText: "found in `PATH`",
    }),
    passFile: optional(filePath, "The password file for Patroni's replication role.", {
      defaultText: "the owner's `~/.pgpass`",
    }),
  }),
  "A member of this site's Patroni cluster, with PostgreSQL 15 or later.",
);

export const patroni: DatabaseKindConfig<PatroniConfig, typeof schema> = {
  schema,
  build: ({ config, data, hosts, copy, unit = null, bin = null, passFile = null }) => ({
    kind: "patroni",
    config: resolve(config),
    data: resolve(data),
    hosts,
    ...(copy && { copy }),
    unit,
    bin,
    passFile,
  }),
};
