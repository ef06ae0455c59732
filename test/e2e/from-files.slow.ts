/** What `init --witnesses` prints, beside a live name: nothing is blocked before `enable`, and never again after it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FIRST_WORD_MS } from "../../src/core/agent/bypass.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, NAME } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";

const [A, B, C] = [MACHINES["web-a"][0], MACHINES["web-b"][0], MACHINES.c[0]];
const INIT = `pointsman init ${NAME} --witnesses ${A},${B},${C} --check /health --standby ${B} --key-file tsig.key --cluster shop --units worker`;
const WORKER = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target";

test(
  "agents from files block nothing until enable, and are new only once",
  { skip: skipLab(), timeout: 500_000 },
  (t) =>
    Lab.with({ service: NAME, machines: ["c"], everyMs: 100 }, async (lab) => {
      const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
      const client = lab.addClientMachine();
      /** Resolves with curl's exit code: 7 if the connection is refused, and 28 if it hangs. */
      const askStandby = (): Promise<number | null> =>
        new Promise((resolve) =>
          client.spawnClient("curl", ["-fsm", "2", B], { stdio: "ignore" }).on("close", resolve),
        );
      for (const host of [a, b]) {
        await host.addUnits({ "worker.service": WORKER });
        await host.run("systemctl enable --now worker");
      }
      const lines = (await c.run(`cd /root; ${INIT} </dev/null`)).match(/^.*\bssh root@.*/gm) ?? [];
      const linesOf = (agent: string): string[] => lines.filter((line) => line.includes(`agent-${agent}`));

      await act(
        t,
        "the agents start long before the witnesses, and the standby reboots meanwhile",
        async () => {
          lab.deploy(c, [...linesOf("a"), ...linesOf("b")]);
          await b.reboot();
          await until("the agent runs", () =>
            b.run("systemctl is-active pointsman-agent pointsman-fence nginx"),
          );
          await sleep(FIRST_WORD_MS + 3000);
          assert.equal(await askStandby(), 0);
          for (const host of [a, b]) await host.run("systemctl is-active worker");
        },
      );
      await act(t, "the cluster forms, and only observes", async () => {
        lab.deploy(
          c,
          lines.filter((line) => !line.includes("agent-")),
        );
        await c.shows("status", /served by a +OBSERVING.*would fail over to b/s);
        assert.equal(await askStandby(), 0);
        await lab.undisturbed("a");
      });
      await act(t, "enabling it shuts the standby", async () => {
        await until("it is enabled", () => c.run("pointsman enable shop --yes --despite-warnings"), {
          everyMs: 1000,
        });
        await until("the standby refuses", async () => (await askStandby()) === 7);
        await lab.undisturbed("a");
      });
      await act(t, "the standby loses its state and all contact, and its commands are repeated", async () => {
        const others = [A, C].map((host) => `ip route add blackhole ${host}`).join("; ");
        await b.run(
          `systemctl stop pointsman-agent pointsman@w-b; rm -r /var/lib/pointsman-agent /run/pointsman*`,
        );
        await b.run("systemctl disable pointsman-agent pointsman-fence pointsman@w-b");
        await b.reboot();
        await b.run(others);
        await until("the host serves, like a new one", async () => (await askStandby()) === 0);
        lab.deploy(c, linesOf("b"));
        await until("the standby refuses", async () => (await askStandby()) === 7, { timeoutMs: 30_000 });
      });
    }),
);
