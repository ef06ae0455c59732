/** Real witnesses and agents with TLS: certificates are exchanged under load, revoked, and expire. */
import assert from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { TlsReport } from "../../src/core/model/access.js";
import { DAY_MS } from "../../src/io/tls/verify.js";
import { EXPIRED, TestAuthority } from "../support/certificates.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { command } from "./harness/command.js";
import { WITNESSES } from "./harness/document.js";
import { testimonies } from "./harness/testimony.js";
import { serviceKilled } from "./harness/tickets/acts.js";
import { FAKETIME, GROUP, skipTickets, withTickets } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { clockMs } from "./harness/tickets/watched.js";
import { Writers } from "./harness/writers.js";

/** A host that serves this much later has had its lease renewed. */
const PAST_LEASE_MS = 3500;

test("a cluster with TLS through the life of its certificates", {
  skip: skipTickets(),
  timeout: 600_000,
}, async (t) => {
  await withTickets({ ...TEST_OPTIONS, tls: true }, async (scene) => {
    const { cluster } = scene;
    const folder = cluster.tlsFolder;
    const shows = (id: string, what: string, holds: (report: TlsReport) => boolean): Promise<boolean> =>
      until(`${id}: ${what}`, async () => holds((await cluster.status(id)).tls as TlsReport), {
        everyMs: 300,
      });
    const warns = (id: string, words: RegExp): Promise<boolean> =>
      shows(id, String(words), ({ warnings }) => warnings.some(({ message }) => words.test(message)));
    const locally = async (id: string, ...words: string[]): Promise<string> => {
      const { exit, stdout, stderr } = await command([
        ...words,
        "--address",
        join(cluster.place(id).data, "admin.sock"),
      ]);
      assert.equal(exit, 0, stderr);
      return stdout;
    };
    assert.equal(await scene.calm(), "a");
    await scene.lead("w-a");

    await act(
      t,
      "all certificates are exchanged, one key too early and one set of a foreign authority first",
      async () => {
        const next = join(cluster.directory, "next");
        cpSync(folder, next, { recursive: true });
        assert.equal((await command(["tls", "renew", "--dir", next, "--days", "100"])).exit, 0);
        const writers = new Writers(cluster);
        try {
          cpSync(join(next, "w-b/witness.key"), join(folder, "w-b/witness.key"));
          await (await TestAuthority.create()).write(join(folder, "w-a"), "witness/w-a");
          await warns("w-b", /does not belong to the certificate/);
          await warns("w-a", /do not work with witness\/w-[bc]/);
          cpSync(next, folder, { recursive: true });
          for (const id of WITNESSES)
            await shows(
              id,
              "all five have new certificates",
              ({ certificates, warnings }) =>
                warnings.length === 0 &&
                certificates.filter(({ expiresWallMs }) => expiresWallMs < Date.now() + 100 * DAY_MS)
                  .length === 5,
            );
          await until("enough writes are acknowledged", () => writers.ledger.acknowledged > 20);
        } finally {
          await writers.stop();
        }
        assert.deepEqual(writers.ledger.compare(await testimonies(cluster, WITNESSES)), []);
        await locally(
          "w-b",
          "access",
          "revoke",
          "agent/a",
          "--older-than",
          join(folder, "agent-a/agent.crt"),
        );
        await scene.served("a", clockMs() + PAST_LEASE_MS);
        await shows("w-b", "all five are still connected", ({ certificates }) => certificates.length === 5);
        assert.equal(scene.overlapMs({ fromMs: 0, toMs: clockMs() }), 0, "two hosts served at once");
        await cluster.ask("w-a", { kind: "resume", group: GROUP, by: "e2e" });
      },
    );

    await act(
      t,
      "all certificates have expired and one clock is a year off: the service stays, and moves",
      async () => {
        const read = (name: string): string => readFileSync(join(folder, name), "utf8");
        const own = new TestAuthority({ domain: "e2e", key: read("ca.key"), cert: read("ca.crt") });
        // That of agent a must be later than its revocation.
        const justOver = { fromWallMs: Date.now() - 1000, days: 0 };
        for (const id of WITNESSES) await own.write(join(folder, id), `witness/${id}`, EXPIRED);
        for (const host of ["a", "b"])
          await own.write(join(folder, `agent-${host}`), `agent/${host}`, justOver);
        await cluster.stop("w-c");
        await cluster.startWitness("w-c", [], {
          LD_PRELOAD: FAKETIME,
          FAKETIME: "+360d",
          FAKETIME_DONT_FAKE_MONOTONIC: "1",
        });
        for (const id of WITNESSES)
          await shows(
            id,
            "all five have expired",
            ({ certificates }) =>
              certificates.filter(({ expiresWallMs }) => expiresWallMs < Date.now()).length === 5,
          );
        assert.match(
          await locally("w-b", "status"),
          /the certificate of \S+ expired on .*\[certificate_expires\]/,
        );
        assert.ok(
          (await cluster.logLines("w-c")).some(
            ({ level, code }) => level === "error" && code === "certificate_expires",
          ),
        );

        await scene.lead("w-a");
        await cluster.kill("w-a");
        await cluster.leader();
        await until(
          "a switchover at the local socket",
          () => locally("w-b", "switchover", GROUP, "--to", "b", "--by", "policy", "--wait"),
          { everyMs: 1000 },
        );
        await scene.served("b");
        assert.equal((await cluster.group("w-b")).plan?.by, "local at w-b (says: policy)");
        await cluster.startWitness("w-a");
        await scene.served("b", clockMs() + PAST_LEASE_MS);
        assert.equal((await serviceKilled(scene)).overlapMs, 0);
        assert.equal(await scene.calm(), "a");
      },
    );
  });
});
