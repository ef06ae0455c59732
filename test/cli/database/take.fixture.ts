/**
 * A program for a host: `node take.fixture.js SITE PORT [SECRET_FILE]` prints the block that `join` would write.
 * The CA is in /root/ca. With `BY_NAME` set, no address moves; `PRIVATE_LINK` stands for that flag.
 */
import { takeDatabase } from "../../../src/cli/database/take.js";
import { CliError } from "../../../src/cli/exit-codes.js";
import { Machine } from "../../../src/cli/setup/machine.js";
import { Prompter } from "../../../src/cli/setup/prompt.js";
import { terminal } from "../../../src/text/terminal.js";
import { localIssuer } from "./issuer.js";

const [site = "", port = "", secretFile] = process.argv.slice(2);
const hosts: Record<string, string> = { a: `10.0.1.1:${port}`, b: `10.0.2.1:${port}` };
const address = process.env["BY_NAME"] ? null : "10.50.0.10/24";
const wanted = { group: "shop", site, hosts, serving: "a", address, loss: "16MB" };
const issuer = process.env["PRIVATE_LINK"] ? null : localIssuer("/root/ca", site, `${hosts[site]}`);
const [machine, prompter] = [await Machine.open("agent", undefined), new Prompter()];
try {
  const talk = { machine, prompter, cli: terminal(), secretFile, issuer };
  console.log(JSON.stringify(await takeDatabase(wanted, talk)));
} catch (error) {
  if (!(error instanceof CliError)) throw error;
  console.error(error.message);
  process.exitCode = error.exit;
} finally {
  prompter.close();
}
