/** A program for a host: `node take.fixture.js SITE PORT [SECRET_FILE]` prints the block that `join` would write. */
import { takeDatabase } from "../../../src/cli/database/take.js";
import { CliError } from "../../../src/cli/exit-codes.js";
import { Machine } from "../../../src/cli/setup/machine.js";
import { Prompter } from "../../../src/cli/setup/prompt.js";
import { terminal } from "../../../src/text/terminal.js";

const [site = "", port = "", secretFile] = process.argv.slice(2);
const hosts = { a: `10.0.1.1:${port}`, b: `10.0.2.1:${port}` };
const wanted = { group: "shop", site, hosts, serving: "a", address: "10.50.0.10/24", loss: "16MB" };
const [machine, prompter] = [await Machine.open("agent", undefined), new Prompter()];
try {
  console.log(JSON.stringify(await takeDatabase(wanted, { machine, prompter, cli: terminal(), secretFile })));
} catch (error) {
  if (!(error instanceof CliError)) throw error;
  console.error(error.message);
  process.exitCode = error.exit;
} finally {
  prompter.close();
}
