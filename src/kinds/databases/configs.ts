/** How each kind of database is read. */
import type { DatabaseKindConfig } from "./config.js";
import type { DatabaseKinds } from "./drivers.js";
import { mariadb, mysql } from "./mysql/config.js";
import { patroni } from "./patroni/config.js";
import { postgresql } from "./postgresql/config.js";
import { redis, valkey } from "./redis/config.js";

export const DATABASE_CONFIGS: { readonly [K in keyof DatabaseKinds]: DatabaseKindConfig<DatabaseKinds[K]> } =
  { postgresql, patroni, mysql, mariadb, redis, valkey };
