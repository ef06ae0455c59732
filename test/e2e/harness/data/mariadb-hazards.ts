/** What an upgrade leaves in and around MariaDB, and what must not come of it. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { until } from "../../../support/until.js";
import { ASYNC, type Case, on } from "./cases.js";
import type { Server } from "./kind.js";
import type { Instance } from "./mysql-instance.js";
import type { Act } from "./play.js";
import { rebuildFails } from "./standby-acts.js";

type Mariadb = Server & Instance;

/** `GRANT ALL` as 10.4 stored it. The server adds READ_ONLY ADMIN when it loads the row. */
const OLD_GRANT = { access: 2 ** 30 - 1, plugin: "mysql_native_password", authentication_string: "" };

const oldAccount: Act = async (scene, { primary, standby }) => {
  const [source, replica] = [scene.servers[primary] as Mariadb, scene.servers[standby] as Mariadb];
  await source.sql(
    `INSERT INTO mysql.global_priv VALUES ('localhost', 'veteran', '${JSON.stringify(OLD_GRANT)}'); FLUSH PRIVILEGES`,
  );
  const connection = await until("the replica has the account", () => replica.connect("veteran"));
  await connection
    .query("BEGIN; INSERT INTO shop.numbers VALUES (-1); ROLLBACK")
    .finally(() => connection.destroy());
  const found = await scene.checkAgents();
  assert.ok(
    found.includes("veteran"),
    `an account writes to a read-only server, and no check names it: ${found}`,
  );
  await source.sql("DROP USER veteran@localhost");
};

/** The client that loads a copy fails, as that of 11.8 does at a server with `skip_ssl`. */
const copyUnloadable: Act = async (scene, roles) => {
  const [host, old] = [scene.on.host(roles.primary), scene.servers[roles.primary] as Mariadb];
  const client = join(old.keys.bin, "mariadb");
  const script = `printf '#!/bin/sh\\necho "ERROR 2026 (HY000): TLS/SSL error" >&2; exit 1\\n' >"$0"
    chmod 755 "$0"; mount --bind "$0" "$1"`;
  await host.run(["sh", "-ec", script, "/run/failing-client", client]);
  await rebuildFails(scene, roles, {
    table: old.file("shop/numbers.ibd"),
    warning: /ERROR 2026/,
    repair: () => host.run(["umount", "--lazy", client]),
  });
};

export const MARIADB_HAZARDS: readonly Case[] = on("hazard", ASYNC, {
  "old-account-writes": oldAccount,
  "copy-unloadable": copyUnloadable,
});
