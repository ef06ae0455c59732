/** The registry of databases that an agent runs. They are not in the log, so they have no specs. */
import type { Database, DatabasePlace } from "./contract.js";
import { Mysql } from "./mysql/driver.js";
import { Patroni } from "./patroni/driver.js";
import { Postgresql } from "./postgresql/driver.js";
import { Redis } from "./redis/driver.js";

const DATABASE_DRIVERS = {
  postgresql: Postgresql,
  patroni: Patroni,
  mysql: Mysql<"mysql">,
  mariadb: Mysql<"mariadb">,
  redis: Redis,
  valkey: Redis,
};

/** The settings of each kind. */
export type DatabaseKinds = {
  readonly [K in keyof typeof DATABASE_DRIVERS]: ConstructorParameters<(typeof DATABASE_DRIVERS)[K]>[0];
};

/** The database of one group on this host. */
export type DatabaseConfig = DatabaseKinds[keyof DatabaseKinds];

export function openDatabase<K extends keyof DatabaseKinds>(
  config: DatabaseKinds[K] & { readonly kind: K },
  place: DatabasePlace,
): Database {
  const drivers: {
    readonly [Kind in keyof DatabaseKinds]: new (
      config: DatabaseKinds[Kind],
      place: DatabasePlace,
    ) => Database;
  } = DATABASE_DRIVERS;
  return new drivers[config.kind](config, place);
}
