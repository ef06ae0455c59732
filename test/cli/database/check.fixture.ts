/** A program for site b: `node check.fixture.js BLOCK` prints the faults of the server in that `postgresql` block. */
import { siteId } from "../../../src/core/base/ids.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";

const { schema, build } = DATABASE_CONFIGS.postgresql;
const place = { group: "shop", site: siteId("b"), stateDir: "/tmp/state", addresses: [], hasLease: "false" };
const database = openDatabase(build(schema.parse(JSON.parse(`${process.argv[2]}`))), place);
for (const { code, message } of await database.check(false)) console.log(`${code}: ${message}`);
await database.close();
