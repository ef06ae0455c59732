/**
 * The edge of the sites, moved by real witnesses: HAProxy in front of both, and PowerDNS with the group's name, side by
 * side in one step. Sites, edge and clients have a network each, joined by a router. On the clients' network somebody
 * connects through HAProxy all the time and writes down who answered, and `dig` asks for the name.
 *
 * The client's own service is the one that is killed: what it sees is the failover itself.
 */
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { skipHaproxy, startHaproxy } from "../support/haproxy.js";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { skipPowerdns, startPowerdns } from "../support/powerdns.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { withCluster } from "./harness/cluster.js";
import { ADDRESS, GROUP, NAME, type SiteName, ZONE } from "./harness/document.js";
import { siteMachine } from "./harness/machine.js";
import { inside } from "./harness/sites.js";

const PLACE = { a: 1, b: 2, tieBreaker: 3, edge: 4, clients: 5 } as const;
/** Where the first service of a site listens; it is the one that HAProxy sends to. */
const WEB = 8101;
const CLIENT = fileURLToPath(new URL("./harness/web-client.js", import.meta.url));

test("HAProxy and PowerDNS are moved by a switchover and by a failover, and their clients see it", {
  skip: skipWithoutNetns() || skipHaproxy() || skipPowerdns(),
  timeout: 600_000,
}, async (t) => {
  const lab = NetLab.create({ sites: 5, management: true });
  t.after(() => lab.destroy());
  const edge = { host: lab.address(PLACE.edge), argvPrefix: inside(lab, PLACE.edge) };
  const powerdns = await startPowerdns({
    ...edge,
    zone: ZONE,
    apiHost: lab.managementAddress(PLACE.edge),
    ports: { dns: 53, api: 8081 },
  });
  t.after(() => powerdns.close());
  const servers = { a1: `${lab.address(PLACE.a)}:${WEB}`, b1: `${lab.address(PLACE.b)}:${WEB}` };
  const haproxy = await startHaproxy({ ...edge, servers });
  t.after(() => haproxy.close());

  /** A client; gives the sites in the order in which they answer it, each once a run. */
  const visit = (): string[] => {
    const sites: string[] = [];
    const client = lab.spawn(PLACE.clients, process.execPath, [CLIENT, `http://${haproxy.front}/`], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    assert.ok(client.stdout);
    createInterface({ input: client.stdout }).on("line", (site) => sites.push(site));
    return sites;
  };
  const seen = visit();
  const answeredBy = (site: SiteName, sites = seen): Promise<unknown> =>
    until(`a client is answered by site ${site}`, () => sites.at(-1) === site);
  const dig = (name: string, type: string): string =>
    lab.run(PLACE.clients, "dig", [`@${edge.host}`, "+short", "+tries=1", "+timeout=5", name, type]).trim();
  const named = async (site: SiteName, epoch: number): Promise<void> => {
    await until(`PowerDNS gives clients the address of site ${site}`, () => dig(NAME, "A") === ADDRESS[site]);
    assert.equal(dig(`_pointsman.${NAME}`, "TXT"), `"epoch=${epoch} site=${site} group=${GROUP}"`);
  };

  const group = {
    holdDown: "1s",
    route: [
      { haproxy: { socket: haproxy.socket, backend: "shop", servers: { a: "a1", b: "b1" }, drain: "1s" } },
      { powerdns: { zone: ZONE, url: powerdns.url, secretEnv: "PDNS_KEY", ttl: "1s" } },
    ],
    verify: { servers: powerdns.address },
  };
  const options = {
    machines: {
      "w-a": siteMachine(lab, PLACE.a),
      "w-b": siteMachine(lab, PLACE.b),
      "w-c": siteMachine(lab, PLACE.tieBreaker),
    },
    groups: { [GROUP]: group },
    environment: { PDNS_KEY: powerdns.key },
  };
  await withCluster(options, async (cluster) => {
    await act(t, "the first primary is chosen, and both point at it", async () => {
      await cluster.settled("w-c", "a");
      await answeredBy("a");
      await named("a", 1);
    });

    await act(t, "a switchover drains the old site and moves both", async () => {
      await cluster.calm("w-c");
      assert.equal(await cluster.switchover("w-c", "b", "the edge moves"), 2);
      const { plan } = await cluster.settled("w-c", "b");
      await answeredBy("b");
      await named("b", 2);
      const outcome = (step: string) => plan?.steps.find((one) => one.step === step)?.outcome;
      assert.match(outcome("drain")?.message ?? "", /sessions/);
      const detail = outcome("route")?.detail ?? "";
      assert.match(detail, /backend shop of HAProxy: done/);
      assert.match(detail, /zone example\.test by powerdns: done/);
    });

    await act(t, "the client's service dies: a failover moves both back", async () => {
      await cluster.calm("w-c");
      await cluster.kill("b/web");
      await answeredBy("a");
      await cluster.settled("w-c", "a");
      await named("a", 3);
    });

    await act(
      t,
      "between the switches HAProxy restarts and a late order changes PowerDNS: both are put right",
      async () => {
        await haproxy.restart();
        const records = (content: string) => [{ content, disabled: false }];
        const late = [
          { name: `${NAME}.`, type: "A", ttl: 1, changetype: "REPLACE", records: records(ADDRESS.b) },
          {
            name: `_pointsman.${NAME}.`,
            type: "TXT",
            ttl: 1,
            changetype: "REPLACE",
            records: records(`"epoch=2 site=b group=${GROUP}"`),
          },
        ];
        await powerdns.api("PATCH", `/zones/${ZONE}.`, { rrsets: late });
        await answeredBy("a", visit());
        await named("a", 3);
      },
    );
  });
  assert.deepEqual(seen, ["a", "b", "a"], "never back and forth");
});
