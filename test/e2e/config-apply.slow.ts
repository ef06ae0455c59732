/**
 * The configuration of a running cluster is changed with the command, as an operator would: real witnesses, a real
 * BIND, and no restart but the one that shows that the data directory is enough.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { Document } from "yaml";
import { AdminClient } from "../../src/index.js";
import { skipNameServer, startNameServer } from "../support/name-servers.js";
import { freePort } from "../support/ports.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { COMMAND, withCluster } from "./harness/cluster.js";
import { command, type Ended } from "./harness/command.js";
import { config, edited } from "./harness/config-file.js";
import { ADDRESS, GROUP, WITNESSES } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

const ZONE = "servers.test";
const NAME = `www.${ZONE}`;
const SECRET = "POINTSMAN_TEST_TSIG";
const SHOP = ["groups", GROUP];
const ROUTE = [...SHOP, "route", 0, "rfc2136"];

function ends({ exit, stdout, stderr }: Ended, expected: number, ...patterns: readonly RegExp[]): void {
  assert.equal(exit, expected, stdout + stderr);
  for (const pattern of patterns) assert.match(stdout + stderr, pattern);
}

test("the configuration is changed while the cluster runs", {
  skip: skipNameServer("bind"),
  timeout: 400_000,
}, async (t) => {
  const bind = await startNameServer("bind", { zone: ZONE, records: ["www A 203.0.113.9"] });
  t.after(() => bind.close());
  const { name, algorithm, secret } = bind.key;
  const rfc2136 = {
    zone: ZONE,
    server: bind.address,
    ttl: "10s",
    key: { name, algorithm, secretEnv: SECRET },
  };
  const options = {
    machines: ON_LOOPBACK,
    groups: { [GROUP]: { holdDown: "0s", stability: "300ms", route: [{ rfc2136 }] } },
    names: { [GROUP]: NAME },
    environment: { [SECRET]: secret.toString("base64") },
  };
  /** "TTL VALUE". */
  const dig = (owner: string, type: string): string =>
    execFileSync("dig", [`@${bind.host}`, "-p", String(bind.port), "+noall", "+answer", owner, type], {
      encoding: "utf8",
    })
      .trim()
      .replace(/^\S+\s+(\d+)\s+IN\s+\S+\s+/, "$1 ");

  await withCluster(options, async (cluster) => {
    await cluster.leader();
    let inForce = cluster.configFile;
    const attempt = async (
      edit: (document: Document) => void,
      ...words: readonly string[]
    ): Promise<Ended> => {
      const file = await edited(cluster, inForce, edit);
      const ended = await config(cluster, ["apply", file, "--yes", ...words]);
      if (ended.exit === 0) inForce = file;
      return ended;
    };
    const adoptRecords = (document: Document): void => document.setIn([...SHOP, "adoptRecords"], true);
    const localFile = join(cluster.directory, "pointsman-local.yaml");

    await act(t, "only the local socket takes a change", async () => {
      await until("it has a configuration", async () => (await config(cluster, ["show"])).exit === 0);
      const words = ["config", "apply", cluster.configFile, "--yes", "--address", cluster.place("w-a").admin];
      ends(await command(words), 1, /not_allowed/, /local socket/);
    });

    await act(t, "a record that stood there before is adopted", async () => {
      assert.match(dig(NAME, "A"), / 203\.0\.113\.9$/);
      ends(await attempt(adoptRecords), 0, /shop: adoptRecords none → true/, /version 2 is in force/);
      await cluster.settled("w-a", "a");
      assert.equal(dig(NAME, "A"), `10 ${ADDRESS.a}`);
    });

    await act(
      t,
      "a wrong port in a new check is told before it counts, with what each witness saw",
      async () => {
        const tcp = `127.0.0.1:${await freePort()}`;
        const ended = await attempt((document) =>
          document.setIn([...SHOP, "sites", "a", "targets", "cache"], { tcp }),
        );
        const saw = WITNESSES.map((id) => new RegExp(`${id}: .*refused`));
        ends(
          ended,
          1,
          /shop: one more check at a: cache \(tcp /,
          /FAILS {2}check shop\/a\/cache/,
          ...saw,
          /trial_failed/,
        );
        assert.equal((await cluster.status("w-a")).configVersion, 2);
      },
    );

    await act(t, "the primary site cannot be dropped, and a mistake in the file names its line", async () => {
      const moved = await attempt((document) => {
        document.addIn(["sites"], "c");
        document.setIn([...SHOP, "sites", "c"], document.getIn([...SHOP, "sites", "a"]));
        document.deleteIn([...SHOP, "sites", "a"]);
      });
      ends(moved, 1, /site a is the primary of shop: switch over to another site first/);
      ends(
        await attempt((document) => document.setIn([...SHOP, "holdDwn"], "1s")),
        78,
        /edit-\d+\.yaml:\d+:\d+: .*holdDwn/,
      );
    });

    await act(t, "a TTL and a record take effect at once, under an epoch of their own", async () => {
      const edit = (document: Document): void => {
        document.setIn([...ROUTE, "ttl"], "30s");
        document.setIn([...SHOP, "sites", "a", "records", NAME, "A"], "192.0.2.11");
      };
      ends(
        await attempt(edit, "--by", "anna", "--reason", "new address"),
        0,
        /ttl 10 s → 30 s/,
        /every witness uses this version/,
      );
      assert.deepEqual(
        [dig(NAME, "A"), dig(`_pointsman.${NAME}`, "TXT")],
        ["30 192.0.2.11", '30 "epoch=2 site=a group=shop"'],
      );
      const { ticket, lastEpoch } = await cluster.group("w-a");
      assert.deepEqual([ticket.epoch, lastEpoch], [1, 2]);
    });

    await act(t, "nothing outside the lists is run or sent, not even to try it", async () => {
      const [hooks, mark] = [join(cluster.directory, "hooks"), join(cluster.directory, "ran")];
      await mkdir(hooks);
      await writeFile(join(hooks, "check"), `#!/bin/sh\ntouch ${mark}\n`, { mode: 0o755 });
      const edit = (document: Document): void =>
        document.setIn([...SHOP, "sites", "b", "targets", "own"], {
          exec: [join(hooks, "check")],
          timeout: "5s",
          interval: "5s",
        });
      ends(
        await attempt(edit, "--despite-trial"),
        1,
        /config_forbidden/,
        /allow\.programs in .*pointsman-local\.yaml/,
      );
      const elsewhere = `127.0.0.1:${await freePort()}`;
      const sent = await attempt((document) => document.setIn([...ROUTE, "server"], elsewhere));
      ends(sent, 1, new RegExp(`\\$${SECRET} may not be sent to ${elsewhere}`));
      assert.equal(existsSync(mark), false);
      await writeFile(localFile, `allow: { programs: [${hooks}] }\n`);
      ends(await attempt(edit), 0, /ok {2}check shop\/b\/own/);
      assert.equal(existsSync(mark), true);
    });

    await act(t, "of two people at once the second is refused, and sees the first one's change", async () => {
      const [first, second] = await Promise.all(
        ["2s", "3s"].map(async (holdDown) => {
          // Longer than one message of the stream.
          const file = await edited(cluster, inForce, (document) => {
            document.setIn([...SHOP, "holdDown"], holdDown);
            document.comment = "x".repeat(200_000);
          });
          return readFile(file, "utf8");
        }),
      );
      const clientAt = (id: string) =>
        new AdminClient({ address: [`unix:${join(cluster.place(id).data, "admin.sock")}`] });
      const results = await Promise.allSettled([
        clientAt("w-a").applyConfig({ document: first ?? "", baseVersion: 4, by: "anna" }),
        clientAt("w-b").applyConfig({ document: second ?? "", baseVersion: 4, by: "ben" }),
      ]);
      const refused = results.flatMap((result) =>
        result.status === "rejected" ? [String(result.reason)] : [],
      );
      assert.equal(refused.length, 1, refused.join());
      assert.match(refused[0] ?? "", /made for version 4, but version 5 is in force, from (anna|ben)/);
    });

    await act(t, "history, diff and rollback", async () => {
      ends(
        await config(cluster, ["history"]),
        0,
        /version 3, .* by anna: new address\n {2}shop: at a, www.* → 192\.0\.2\.11/,
      );
      ends(await config(cluster, ["diff", inForce, "--exit-code"]), 1, /shop: holdDown \d s → 0 s/);
      ends(
        await config(cluster, ["rollback", "2", "--yes"]),
        0,
        /one check fewer at b: own/,
        /version 6 is in force/,
      );
      assert.equal(dig(NAME, "A"), `10 ${ADDRESS.a}`);
      const audit = (await cluster.history("w-c")).map(({ message }) => message).join("\n");
      assert.match(audit, /version 6 replaces 5, asked for by .*: back to version 2/);
    });

    await act(t, "a witness starts by its local file alone, leads, and fails over", async () => {
      const { data, machine } = cluster.place("w-c");
      const own = join(cluster.directory, "w-c-local.yaml");
      await writeFile(
        own,
        `cluster: e2e\nwitness: w-c\nallow:\n  secrets:\n    - { secretEnv: ${SECRET}, to: "${bind.address}" }\n`,
      );
      await cluster.stop("w-c");
      cluster.startProgram("w-c", machine, [COMMAND, "run", "--local", own, "--data", data]);
      await cluster.lead("w-c");
      await cluster.kill("a/web");
      const { plan } = await cluster.settled("w-c", "b");
      assert.equal(plan?.steps.find(({ step }) => step === "route")?.by, "w-c");
      assert.equal(dig(NAME, "A"), `10 ${ADDRESS.b}`);
    });

    await act(
      t,
      "a file that is only older causes no warning, and an edited one changes nothing",
      async () => {
        assert.equal((await cluster.status("w-b")).configDiffers, false);
        const shown = await config(cluster, ["show"]);
        assert.match(shown.stdout, /^version: 6$/m);
        await writeFile(
          cluster.configFile,
          shown.stdout.replace("version: 6", "version: 7").replace("viewTimeout: 8s", "viewTimeout: 9s"),
        );
        await cluster.stop("w-a");
        await cluster.startWitness("w-a");
        await cluster.lead("w-a");
        await until(
          "w-a says that its file was edited",
          async () => (await cluster.status("w-a")).configDiffers,
        );
        assert.equal((await cluster.status("w-a")).configVersion, 6);
      },
    );
  });
});
