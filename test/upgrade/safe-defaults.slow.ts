/**
 * Clusters of the latest release that rely on its unsafe defaults are upgraded by `apt install`, and every host is
 * rebooted, under a client. Then the changelog's steps make them safe.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse, stringify } from "yaml";
import { act } from "../e2e/harness/act.js";
import { MACHINES, NAME, NAME_SERVER, VIP, ZONE } from "../e2e/harness/lab/addresses.js";
import { packagedDeb, releasedDeb } from "../e2e/harness/lab/debs.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import { DB_UNIT, sql } from "../e2e/harness/lab/live-services.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import type { Terminal } from "../e2e/harness/lab/terminal.js";
import { invitationOf } from "../e2e/harness/lab/transcript.js";
import { until } from "../support/until.js";
import { LATEST, skipWithoutHistory } from "./released.js";

const OPTIONS = { skip: skipLab() || skipWithoutHistory(LATEST), timeout: 900_000 };
const SLOWLY = { everyMs: 500, timeoutMs: 120_000 };
const THREE_LOGS = /(?:\b(?:complete|leads)\b.*){3}/s;
const WITNESSES = ["a", "b", "c"] as const;
const addressOf = (site: "a" | "b") => MACHINES[`web-${site}`][0];

async function upgrade(host: Machine): Promise<void> {
  host.write("/root/pointsman.deb", packagedDeb());
  // Between two releases, both packages have one version.
  await host.run("apt install --yes --reinstall --allow-downgrades /root/pointsman.deb 2>&1");
  host.hasRelease = false;
  await host.run("pointsman enable --help | grep despite-warnings");
}

/** Agrees to every offer, and accepts every default. `secret`: typed when a password is asked for. */
function agreeing(host: Machine, line: string, secret = (): string => ""): Terminal {
  const terminal: Terminal = host.type(line, (prompt) => {
    if (prompt !== "> ") return prompt.includes("[y/N]") ? "y" : undefined;
    const question = terminal.output.split("\n").at(-2) ?? "";
    return question.startsWith("Password") ? secret() : question.includes("[no]") ? "yes" : "";
  });
  return terminal;
}

async function invite(at: Machine, words: string, guest: Machine, secret?: () => string): Promise<void> {
  const waiting = agreeing(at, `pointsman invite ${words}`);
  await agreeing(guest, await invitationOf(waiting), secret).succeeds();
  await waiting.succeeds();
}

/** Only the required keys of the release. */
function plainFile(): string {
  const site = (id: "a" | "b") => ({
    targets: { web: { http: `http://${addressOf(id)}/health`, confirm: "3s" } },
    records: { [NAME]: { A: addressOf(id) } },
  });
  const witness = (id: (typeof WITNESSES)[number]) => [
    `w-${id}`,
    { ...(id !== "c" && { site: id }), peer: `${MACHINES[id][0]}:7400`, admin: `${MACHINES[id][0]}:7401` },
  ];
  const key = { name: "pointsman", secretFile: "/etc/pointsman/tsig.key" };
  return stringify({
    cluster: "shop",
    version: 1,
    witnesses: Object.fromEntries(WITNESSES.map(witness)),
    sites: ["a", "b"],
    groups: {
      shop: {
        sites: { a: site("a"), b: site("b") },
        route: [{ rfc2136: { zone: ZONE, server: NAME_SERVER, key } }],
      },
    },
  });
}

test(
  `files of ${LATEST.version} without tls and fence survive the upgrade, and are made safe`,
  OPTIONS,
  (t) =>
    Lab.with(
      { service: NAME, machines: WITNESSES, deb: releasedDeb(), ttl: 1, everyMs: 200 },
      async (lab) => {
        const witnesses = WITNESSES.map((name) => lab.machine(name));
        const [c, standby] = [lab.machine("c"), lab.machine("web-b")];
        const asStranger = () => standby.run(`pointsman hold shop --reason x -a ${MACHINES.c[0]}:7401 2>&1`);
        const askStandby = () =>
          lab.machine("web-a").run(`timeout 2 bash -c 'exec 3<>/dev/tcp/${addressOf("b")}/80'`);
        const change = async (keys: object, group: object = {}): Promise<string> => {
          const document = parse(await c.run("pointsman config show"));
          Object.assign(document.groups.shop, group);
          c.write("/root/pointsman.yaml", stringify({ ...document, ...keys }));
          return c.run("pointsman config apply /root/pointsman.yaml --yes 2>&1");
        };
        const restartAll = async (): Promise<void> => {
          for (const host of witnesses) {
            await host.run(`systemctl restart pointsman@w-${host.name}`);
            await host.shows("members", THREE_LOGS);
          }
        };

        await act(t, "the release runs on the files", async () => {
          for (const host of witnesses) {
            host.write("/etc/pointsman/pointsman.yaml", plainFile());
            await host.run(`install -o pointsman -m 600 /root/tsig.key /etc/pointsman
          systemctl enable --now pointsman@w-${host.name}`);
          }
          await c.shows("status", /ready: would fail over to b/);
        });
        await act(t, "each host is upgraded and then rebooted, and no client notices", async () => {
          for (const host of [...witnesses, standby, lab.machine("web-a")]) {
            await upgrade(host);
            await c.shows("members", THREE_LOGS);
          }
          for (const host of [...witnesses, standby]) {
            await host.reboot();
            await c.shows("members", THREE_LOGS);
          }
          await c.shows("status", /ready: would fail over to b/);
          await lab.undisturbed("a");
        });
        await act(t, "status names both remedies, and commands still edit the text as it is", async () => {
          await c.shows("status", /no TLS.*pointsman tls init.*no `fence`.*pointsman invite agent shop/s);
          await c.run("pointsman enable shop --approve --yes; pointsman enable shop --yes");
          await c.shows("status", /no `fence`/);
          assert.doesNotMatch(await c.run("pointsman status"), /edited/);
          await assert.rejects(change({}), /groups.shop.fence: is missing/);
          await assert.rejects(change({}, { fence: "none" }), /runs without TLS.*mode: prefer/);
          await asStranger();
          await c.run("pointsman resume shop");
          await askStandby();
        });
        await act(t, "TLS is switched on, and shuts a stranger out", async () => {
          const printed = await c.run("cd /root; pointsman tls init pointsman.yaml 2>&1");
          lab.deploy(c, printed.match(/^.*\bssh root@.*/gm) ?? assert.fail(printed));
          for (const tls of [{ mode: "prefer" }, {}]) {
            await change({ tls }, { fence: "none" });
            await restartAll();
          }
          await assert.rejects(asStranger(), /wants TLS/);
        });
        await act(t, "agents are added, and shut the standby", async () => {
          for (const site of ["a", "b"])
            await invite(
              c,
              `agent shop --site ${site} --dir /root/pointsman-tls`,
              lab.machine(`web-${site}`),
            );
          await c.shows("status", /fenced by agent.*ready: would fail over to b/s);
          await assert.rejects(askStandby());
          await c.shows("status --check", /^POINTSMAN OK/);
          assert.doesNotMatch(await c.run("pointsman status"), /^!/m);
          await lab.undisturbed("a");
        });
      },
    ),
);

test(`a guided database of ${LATEST.version} survives the upgrade, and is made safe`, OPTIONS, (t) =>
  Lab.with({ service: VIP, machines: ["c"], deb: releasedDeb(), everyMs: 200 }, async (lab) => {
    const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
    const debians = ["postgresql.service", "postgresql@.service"];
    const isWhole = async (at: Machine, to: string): Promise<void> => {
      await at.shows("members", THREE_LOGS);
      await until(
        `${to} could take over`,
        async () => {
          const { groups } = JSON.parse(await at.run("pointsman status --json || :"));
          const targets = groups[0].sites.flatMap((site: { targets: object[] }) => site.targets);
          return targets.every(({ verdict }: { verdict: string }) => verdict === "up");
        },
        SLOWLY,
      );
    };

    await act(t, "the release's guided setup manages PostgreSQL", async () => {
      for (const host of [a, b]) {
        await host.addUnits(
          Object.fromEntries(
            debians.map((unit) => [unit, readFileSync(`/lib/systemd/system/${unit}`, "utf8")]),
          ),
        );
        await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
          pg_createcluster 15 main -- -N
          echo "listen_addresses = 'localhost,${addressOf(host === a ? "a" : "b")},${VIP}'" >> /etc/postgresql/15/main/postgresql.conf
          echo 'host postgres app 10.9.0.0/16 trust' >> /etc/postgresql/15/main/pg_hba.conf
          systemctl enable --now ${DB_UNIT}`);
      }
      await sql(
        a,
        `CREATE USER app; CREATE TABLE visits (at timestamptz);
        CREATE FUNCTION visit() RETURNS text SECURITY DEFINER LANGUAGE sql AS
          $$ INSERT INTO visits VALUES (now()) RETURNING substr(pg_read_file('/etc/hostname'), 5, 1) $$;`,
      );
      const sites = `--serving ${addressOf("a")} --standby ${addressOf("b")}`;
      const here = `--cluster shop --site none --host ${MACHINES.c[0]}`;
      await agreeing(c, `pointsman init ${VIP}/24 --check 5432 ${sites} --loss none ${here}`).succeeds();
      for (const what of ["witness", "agent"])
        for (const host of [a, b])
          await invite(c, `${what} --site ${host.name.at(-1)}`, host, () =>
            a.read("/etc/pointsman/shop.secret").trim(),
          );
      await until("it is enabled", () => c.run("pointsman enable shop --yes"), SLOWLY);
      await c.shows("status", /ready: would fail over to b/);
    });
    const customer = lab.addCustomer("shop", `postgresql://app@${VIP}`);
    await customer.servedBy("a");
    await act(t, "each host is upgraded, and no client notices", async () => {
      for (const host of [c, b, a]) {
        await upgrade(host);
        await isWhole(c, "b");
      }
      await c.shows("status", /ready: would fail over to b/);
      await customer.undisturbed("a");
    });
    await act(t, "each host is rebooted, which moves the database there and back", async () => {
      for (const [host, primary] of [
        [a, "b"],
        [b, "a"],
        [c, "a"],
      ] as const) {
        await host.reboot();
        await isWhole(host, primary === "a" ? "b" : "a");
        await (host === c ? customer.undisturbed(primary) : customer.servedBy(primary));
      }
    });
    await act(t, "the changelog's step closes the addresses that the release has opened", async () => {
      const reaches = (host: Machine): Promise<string> =>
        c.run(`timeout 2 bash -c 'exec 3<>/dev/tcp/${MACHINES[host.name][1]}/5432'`);
      await c.shows("status", /an earlier `join` opened every address/);
      await c.run("pointsman hold shop --reason narrowing");
      for (const host of [b, a]) {
        await reaches(host);
        const found = await host.run("pointsman agent check || :");
        await host.run(/under a hold, run `([^`]+)`/.exec(found)?.[1] ?? assert.fail(found));
        await isWhole(c, "b");
        await assert.rejects(reaches(host), /refused/);
      }
      await c.run("pointsman resume shop");
      await c.shows("status --check", /^POINTSMAN OK/);
      await c.shows("status", /primary a/);
      await customer.servedBy("a");
    });
    await act(t, "only the reboots have moved it, and no acknowledged write is lost", async () => {
      const sites = customer.visits().flatMap(({ site }) => site ?? []);
      assert.equal(sites.filter((site, at) => site !== sites[at - 1]).join(""), "aba");
      assert.ok(Number(await sql(a, "SELECT count(*) FROM visits")) >= sites.length);
    });
  }),
);
