/** The package restarts a witness only while the majority can do without it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import { NAME } from "../e2e/harness/lab/addresses.js";
import { packagedDeb, releasedDeb } from "../e2e/harness/lab/debs.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import { commandsOf, play, transcriptsOf } from "../e2e/harness/lab/transcript.js";
import { until } from "../support/until.js";
import { LATEST, skipWithoutHistory } from "./released.js";

const [INIT = []] = transcriptsOf("start/first-cluster");
const OPTIONS = { skip: skipLab() || skipWithoutHistory(LATEST), timeout: 900_000 };
const ALL_COMPLETE = /(?:\b(?:complete|leads)\b.*){3}/s;

/** Resolves with what the package said if it left the witness running, and with null if it restarted it. */
async function upgrade(host: Machine): Promise<string | null> {
  const run = (): Promise<string> => host.run("systemctl show -P InvocationID 'pointsman@*'");
  const before = await run();
  host.write("/tmp/pointsman.deb", packagedDeb());
  const said = (await host.run("dpkg --install /tmp/pointsman.deb")).match(/^pointsman: .*/gm);
  assert.equal((await run()) !== before, said === null, said?.join("\n"));
  return said?.join("\n") ?? null;
}

test("an upgrade leaves a witness running that the majority needs, and says what to do", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"], deb: releasedDeb() }, async (lab) => {
    const [a, b, c] = [lab.machine("a"), lab.machine("b"), lab.machine("c")];
    await act(t, "the release runs three witnesses", async () => {
      const joins = `a# pointsman invite witness --site b
        b# sudo pointsman join …
        >
        a# pointsman invite witness
        c# sudo pointsman join …
        >`;
      await play(lab, [...INIT, ...commandsOf(joins)]);
      await a.shows("members", ALL_COMPLETE);
    });
    await act(t, "the tie-breaker is not while site b is off", async () => {
      b.switchOff();
      const said = (await upgrade(c)) ?? "";
      assert.match(
        said,
        /w-c.service was not restarted.*while w-b is down.*systemctl restart pointsman@w-c/s,
      );
    });
    await act(t, "nor is a witness that cannot tell", async () => {
      c.plug(false);
      assert.match((await upgrade(c)) ?? "", /no leader/);
      c.plug(true);
    });
    await act(t, "it is restarted once the others are back", async () => {
      await b.switchOn();
      await c.shows("members", ALL_COMPLETE);
      assert.equal(await upgrade(c), null);
      await c.shows("members", ALL_COMPLETE);
    });
    await act(t, "the only witness is restarted", async () => {
      for (const name of ["w-c", "w-b"]) {
        const remove = (): Promise<string> => a.run(`pointsman members remove ${name}`);
        await until(`${name} is removed`, remove, { everyMs: 1000 });
      }
      assert.equal(await upgrade(a), null);
      await a.shows("members", /leads/);
    });
  }),
);
