/**
 * A program for a host: `node agent.fixture.js SITE check|exposures|renew BLOCK` prints what the agent finds about the
 * server in that `database` block, or renews its certificate from the CA in /root/ca.
 */
import { buildDatabase, databaseSchema } from "../../../src/config/agent-database.js";
import { siteId } from "../../../src/core/base/ids.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";
import { renewCertificate } from "../../../src/kinds/databases/setup/renew.js";
import { localIssuer } from "./issuer.js";

const [site = "", verb, block = ""] = process.argv.slice(2);
const config = buildDatabase(databaseSchema.parse(JSON.parse(block)));
const place = { group: "shop", site: siteId(site), stateDir: "/tmp/state", addresses: [], hasLease: "false" };
const database = openDatabase(config, place);
if (verb === "renew")
  console.log(await renewCertificate(config, place, localIssuer("/root/ca", site, `${config.hosts[site]}`)));
if (verb === "check") for (const { message } of await database.check(null, true)) console.log(message);
if (verb === "exposures")
  for (const { fault, isOpenToAll } of (await database.exposures?.()) ?? [])
    console.log(`${isOpenToAll ? "fails" : "warning"}: ${fault.message}`);
await database.close();
