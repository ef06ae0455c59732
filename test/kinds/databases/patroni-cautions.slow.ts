/** What the check finds in Patroni's file, dynamic configuration and environment. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { BIN, startNodes } from "./patroni.fixture.js";
import { asPostgres, BINS, exec, skipWithoutServer } from "./postgresql.fixture.js";

const skip = skipWithoutServer(BINS[15]) || skipWithout(`${BIN}/patroni`) || skipWithout("etcd");

test("each risky setting of Patroni gets a caution", { skip }, async (t) => {
  process.env["PATRONI_RESTAPI_PASSWORD"] = "sesame";
  t.after(() => delete process.env["PATRONI_RESTAPI_PASSWORD"]);
  const { a } = await startNodes(t, ["a", "b"]);
  await a.control("pause");
  await a.eventually("is paused", async () =>
    readFileSync(`${a.data}/patroni.dynamic.json`).includes("pause"),
  );
  const file = JSON.parse(readFileSync(a.file, "utf8"));
  const device = `${a.data}.watchdog`;
  await asPostgres("touch", device);
  file.postgresql.pgpass = undefined;
  file.postgresql.use_pg_rewind = true;
  writeFileSync(a.file, JSON.stringify({ ...file, citus: {}, consul: {}, watchdog: { device } }));

  const { schema, build } = DATABASE_CONFIGS.patroni;
  const hosts = { a: [file.postgresql.connect_address, `127.0.0.1:${await freePort()}`] };
  const passFile = await exec("sh", "-c", "echo ~postgres/pgpass");
  const place = { group: "shop", site: a.site, stateDir: `${a.data}.state`, addresses: [], hasLease: "true" };
  const database = openDatabase(
    build(schema.parse({ config: a.file, data: a.data, hosts, bin: BIN, passFile })),
    place,
  );
  const faults = await database.check(false).finally(() => database.close());
  const found = faults
    .flatMap(({ code, message }) => (code === "database_caution" ? message : []))
    .join("\n");
  for (const words of [
    `overwrites ${passFile}`,
    "patronictl resume",
    "`bootstrap`",
    "synchronous_mode=true",
    `move use_pg_rewind from ${a.file}`,
    "(PATRONI_RESTAPI_PASSWORD)",
    "Citus",
    "consul or a watchdog",
  ])
    assert.ok(found.includes(words), `${words} is not in:\n${found}`);
});
