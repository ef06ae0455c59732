/** The keys of a `redis` or `valkey` database. */
import { resolve } from "node:path";
import { z } from "zod";
import { describe, optional } from "../../../schema/describe.js";
import { filePath } from "../../../schema/values.js";
import { type DatabaseKindConfig, hostsKey, name, TLS_MODE, tlsSchema, unitKey } from "../config.js";
import type { RedisConfig } from "./server.js";

function kindConfig(kind: RedisConfig["kind"], description: string): DatabaseKindConfig<RedisConfig> {
  const file = `/etc/${kind}/${kind}.conf`;
  const schema = z.strictObject({
    data: describe(filePath, "The server's `dir`, which no other server may share."),
    hosts: hostsKey(6379),
    unit: unitKey(`${kind}-server`, "none: the agent starts the server as the owner of `data`"),
    bin: optional(filePath, `The directory of \`${kind}-server\`.`, { defaultText: "found in `PATH`" }),
    config: optional(filePath, "The server's file. The agent appends an `include` line.", { default: file }),
    user: optional(name(/^\S+$/, "a user such as pointsman"), "The agent's ACL user at every site.", {
      default: "default",
    }),
    secretFile: optional(filePath, "The file with that user's password.", { defaultText: "no password" }),
    tls: optional(
      tlsSchema,
      "TLS for the stream and all the agent's connections. `hosts` then names each `tls-port`.",
      {
        defaultText: "no TLS",
      },
    ),
  });
  return {
    schema: describe(schema, description),
    build: (written: z.output<typeof schema>) => {
      const {
        data,
        hosts,
        unit = null,
        bin = null,
        config = file,
        user = "default",
        secretFile = null,
        tls,
      } = written;
      return {
        kind,
        data: resolve(data),
        hosts,
        unit,
        bin,
        config: resolve(config),
        user,
        secretFile,
        ...(tls && { tls: { ...tls, mode: tls.mode ?? TLS_MODE } }),
      };
    },
  };
}

export const redis = kindConfig("redis", "Redis 7 or later, with an append-only file.");
export const valkey = kindConfig("valkey", "Valkey, with an append-only file.");
