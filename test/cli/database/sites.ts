/** Two hosts with systemd and a database, on which the guided setup runs without a cluster. */
import assert from "node:assert/strict";
import { join, relative } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Authority, createAuthority } from "../../../src/io/tls/issue.js";
import { LAB_DATABASES, type LabDatabase } from "../../e2e/harness/lab/databases.js";
import { Terminal } from "../../e2e/harness/lab/terminal.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../e2e/harness/tickets/systemd.js";
import { scratchDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { THIS } from "../../upgrade/packages.js";

const installed = (file: URL): string => join(INSTALLED, relative(THIS, fileURLToPath(file)));
export const PROGRAM = installed(new URL("./take.fixture.js", import.meta.url));
export const CHECK = installed(new URL("./check.fixture.js", import.meta.url));
export const AGENT = installed(new URL("./agent.fixture.js", import.meta.url));
export const SECRET = "/etc/pointsman/shop.secret";

export class Site extends Systemd {
  name = "";
  /** Variables for take.fixture.ts, as a shell writes them. */
  variables = "";

  /** Gives it the folder from which the fixture issues certificates, as `invite` would. */
  trust({ key, cert }: Authority): void {
    this.write("/root/ca/ca.key", key);
    this.write("/root/ca/ca.crt", cert);
  }

  /** A question beyond the answers gets Ctrl-D. */
  take(port: number, ...answers: string[]): Promise<string> {
    const line = `${this.variables} node ${PROGRAM} ${this.name} ${port}`;
    const answer = (prompt: string): string | undefined =>
      prompt === "> " ? (answers.shift() ?? "\x04") : undefined;
    return new Terminal(this.entering, line, answer).succeeds();
  }
}

export function newAuthority(): Promise<Authority> {
  return createAuthority("shop", { fromWallMs: Date.now() - 1000, days: 3653 });
}

type Body = (a: Site, b: Site, database: LabDatabase) => Promise<void>;

async function withSites(t: TestContext, database: LabDatabase, body: Body): Promise<void> {
  const [directory, net] = [scratchDirectory(t, "take"), NetLab.create({ sites: 2, carriers: 1 })];
  const sites: Site[] = [];
  const authority = await newAuthority();
  const boot = async (name: string, number: number): Promise<Site> => {
    const host = await Host.boot(net, number, join(directory, name));
    host.install(THIS);
    const site = Object.assign(new Site(host), { name });
    sites.push(site);
    await site.boot();
    site.trust(authority);
    await database.install(site, name === "a");
    return site;
  };
  try {
    await body(await boot("a", 1), await boot("b", 2), database);
  } finally {
    for (const site of sites) site.powerOff();
    net.destroy();
  }
}

export function scene(product: string, name: string, body: Body): void {
  const database = LAB_DATABASES[product] ?? assert.fail(product);
  const skip = skipWithoutSystemd() || skipWithout(database.program);
  test(`${product}: ${name}`, { skip, timeout: 600_000 }, (t) => withSites(t, database, body));
}

export function blockIn(output: string): Record<string, unknown> {
  return Object.values<Record<string, unknown>>(JSON.parse(/^\{.*/m.exec(output)?.[0] ?? "{}"))[0] ?? {};
}
