/**
 * A cluster from `init`, with agents, changes its CA as docs/operate/certificates.md says, while a client keeps asking.
 */
import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { call, killStarted, run } from "../cli/command.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { PLACES, type Place, type Written, withDeployment } from "./harness/tickets/deployment.js";
import { HOSTS } from "./harness/tickets/network.js";
import { skipTickets } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

/** With the defaults, a busy machine alone could cause an election or a gap. */
function edit(document: Written): void {
  document.timings = { electionMin: "2s", electionMax: "3s", viewTimeout: "8s", lease: "5s" };
}

test(
  "the CA is replaced without a gap or an election, and its certificates are refused afterwards",
  { skip: skipTickets(), timeout: 600_000 },
  (t) =>
    withDeployment({ root: THIS, edit }, async (on) => {
      t.after(killStarted);
      const addresses = PLACES.flatMap((place) => ["-a", on.adminAddress(place)]);
      const login = [...addresses, "--identity", on.identityFile];
      const tls = async (words: string, exit = 0): Promise<string> => {
        const ended = await run(["tls", ...words.split(" "), "--dir", on.tlsFolder, ...login]);
        assert.equal(ended.exit, exit, ended.stdout + ended.stderr);
        return ended.stdout + ended.stderr;
      };
      const says = (words: RegExp, exit = 0): Promise<boolean> =>
        until(
          String(words),
          async () => {
            assert.match(await tls("check", exit), words);
            return true;
          },
          { everyMs: 1000 },
        );
      const copy = (...machines: string[]): void => {
        for (const name of machines)
          cpSync(join(on.tlsFolder, name), on.host(name.at(-1) as Place).outside("/etc/pointsman/tls"), {
            recursive: true,
          });
      };
      const standing = async (): Promise<unknown> => {
        const { raft, groups } = await on.status(await on.leader());
        return [raft.leader, raft.term, groups[0]?.group.ticket, on.shuts("a")];
      };
      const aside = (name: string): string => join(on.tlsFolder, "..", name);

      await on.ready();
      await run(["tls", "issue", "viewer", "ben", "--dir", on.tlsFolder]);
      writeFileSync(aside("token"), (await run(["access", "grant", "ci", ...login])).stdout);
      // A leader at the primary site hands over by itself, which would look like an election caused by the new CA.
      await on.leader(["b", "c"]);
      const before = await standing();
      const fromMs = clockMs();

      t.diagnostic(await tls("replace-ca trust"));
      for (const name of ["ca.crt", "viewer-ben.pem"]) cpSync(join(on.tlsFolder, name), aside(name));
      const ben = ["--identity", aside("viewer-ben.pem")];
      const watch = call(["watch", ...addresses, ...ben]);
      let isWatching = true;
      void watch.done.then(() => {
        isWatching = false;
      });
      copy("w-a", "agent-a", "w-c");
      assert.match(await tls("replace-ca issue", 1), /agent\/b does not trust the new CA/);
      copy("w-b", "agent-b");
      await says(/safe to run `pointsman tls replace-ca issue`/);

      await tls("replace-ca issue");
      // The primary's agent dials b while b has its old certificate, and keeps that connection until the last stage.
      copy("agent-a", "w-a", "w-b", "w-c");
      await says(/NOT safe.\n {2}! agent\/b still has its old certificate: copy its files\n$/, 1);
      await tls("replace-ca finish", 1);
      copy("agent-b");
      await says(/safe to run `pointsman tls replace-ca finish`.\n.*viewer\/ben has not used/);
      t.diagnostic(await tls("check"));
      assert.ok(isWatching, watch.stderr());

      await tls("replace-ca finish");
      copy("w-a", "w-b", "w-c", "agent-a", "agent-b");
      await says(/no machine trusts the old CA/);
      await until("the watch with the old certificate ends", () => !isWatching);
      for (const place of PLACES) {
        const status = ["status", "-a", on.adminAddress(place)];
        assert.match((await run([...status, ...ben])).stderr, /not signed by/);
        assert.equal(
          (await run([...status, "--token-file", aside("token"), "--ca-file", aside("ca.crt")])).exit,
          0,
        );
        await until(
          "the test's own old connection is refused",
          async () => (await on.ask(place, { kind: "status", linearizable: false })).kind === "refused",
        );
        on.disconnect(place);
      }

      // Longer than the handover of connections and a lease.
      await on.served("a", clockMs() + 10_000);
      await on.ready();
      assert.deepEqual(await standing(), before);
      assert.equal(await on.unansweredMs({ fromMs, toMs: clockMs() }), 0);
      for (const { log } of [
        ...HOSTS.map((host) => on.agent(host)),
        ...PLACES.map((place) => on.witness(place)),
      ])
        assert.doesNotMatch(readFileSync(log, "utf8"), /wrong_certificate|tls_files/);
    }),
);
