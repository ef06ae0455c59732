/** The delegation in docs/guides/dns.md, with BIND as the provider's server and as the clients' resolver. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { scratchDirectory } from "../../support/directories.js";
import { nameServerBinary, startNameServer } from "../../support/name-servers.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";
import { type ClusterOptions, withCluster } from "../harness/cluster.js";
import { ADDRESS, GROUP, type SiteName, ZONE } from "../harness/document.js";
import { atProvider, closedLab, PROVIDER, put, witnessMachines } from "../harness/providers/lab.js";
import { inside, skipSites } from "../harness/sites.js";

test("the provider's long TTL does not keep a resolver at a lost site", {
  skip: skipSites("bind"),
}, async (t) => {
  const lab = closedLab(t);
  const page = readFileSync(join(THIS, "docs/guides/dns.md"), "utf8")
    .replaceAll("example.com", ZONE)
    .replace(/203\.0\.113\.(\d)/g, (_, site) => lab.address(Number(site)));
  const block = (start: string): string =>
    new RegExp(`^${start}[^\`]*`, "m").exec(page)?.[0] ?? assert.fail(start);
  const host = lab.address(PROVIDER);
  const records = [block("gtm +600")];
  const parent = await startNameServer("bind", {
    host,
    port: 53,
    argvPrefix: inside(lab, PROVIDER),
    records,
  });
  t.after(() => parent.close());

  const cwd = scratchDirectory(t);
  // With a root zone of its own, the resolver asks no server outside the lab.
  const root = [". SOA ns. ns. 1 600 600 600 600", ". NS ns.", `ns. A ${host}`, `${ZONE}. NS ns.`];
  put(join(cwd, "root"), `$TTL 600\n${root.join("\n")}\n`);
  const resolver = `options { directory "${cwd}"; listen-on { 127.0.0.1; }; listen-on-v6 { none; }; pid-file none;
    session-keyfile none; dnssec-validation no; }; controls { }; zone "." { type primary; file "root"; };`;
  const words = ["-g", "-n", "1", "-c", put(join(cwd, "named.conf"), resolver)];
  lab.spawn(PROVIDER, nameServerBinary("bind") ?? "named", words, { stdio: "ignore" });
  const resolves = async (site: SiteName): Promise<void> => {
    const answer = await until(
      `the resolver returns site ${site}`,
      async () => {
        const lines = await atProvider(lab, ["dig", "+noall", "+answer", "@127.0.0.1", `www.${ZONE}`]);
        return lines.endsWith(ADDRESS[site]) && lines;
      },
      { everyMs: 250 },
    );
    assert.match(answer, /\s\d{3}\s+IN\s+CNAME\s.*\n\S+\s+[0-5]\s+IN\s+A\s/);
  };

  const setup: ClusterOptions = {
    machines: witnessMachines(lab),
    groups: { [GROUP]: { route: [{ embedded: `gtm.${ZONE}` }], holdDown: "1s" } },
    names: { [GROUP]: `www.gtm.${ZONE}` },
    extra: parse(block("dns:")),
    beforeStart: async ({ configFile, witnesses }) => {
      const document = parse(readFileSync(configFile, "utf8"));
      for (const { id, machine } of witnesses) document.witnesses[id].dns = machine.host;
      put(configFile, stringify(document));
    },
  };
  await withCluster(setup, async (cluster) => {
    await cluster.settled("w-c", "a");
    await resolves("a");
    lab.isolate(1);
    await cluster.settled("w-c", "b");
    await resolves("b");
  });
});
