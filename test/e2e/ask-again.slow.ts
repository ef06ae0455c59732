/**
 * The leader is killed right after it took a write, before anybody can know whether it is decided. The command
 * asks again by itself and ends with what is true: exit 0, and the write stands in the history once.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { type TestContext, test } from "node:test";
import { until } from "../support/until.js";
import { type Cluster, withCluster } from "./harness/cluster.js";
import { command, type Ended } from "./harness/command.js";
import { CALM_FAST, GROUP, WITNESSES } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

const ROUNDS = 2;
/** A leader whose followers stand still steps down after so long. The write needs only a few round trips of it. */
const TIMINGS = { ...CALM_FAST, electionMin: "4s", electionMax: "5s", viewTimeout: "12s" };

function pipeTo(address: string, socket: Socket): void {
  const [host = "", port = ""] = address.split(":");
  pipeline(socket, connect(Number(port), host), socket, () => undefined);
}

/** The leader has a write in its log that it cannot commit, since the others stand still; it is killed with it. */
async function loseLeaderWithWrite(t: TestContext, cluster: Cluster, reason: string): Promise<Ended> {
  // The command waits here, so its start may take any time.
  const gate = createServer().listen(0, "127.0.0.1");
  t.after(() => void gate.close());
  await once(gate, "listening");
  const words = ["hold", GROUP, "--reason", reason, "--by", "e2e", "--json", "--patience", "2m"];
  const ended = command([
    ...words,
    "-a",
    `127.0.0.1:${(gate.address() as AddressInfo).port}`,
    "--timeout",
    "40s",
  ]);
  const [first] = (await once(gate, "connection")) as [Socket];

  const leader = await cluster.leader();
  const others = WITNESSES.filter((id) => id !== leader);
  gate.on("connection", (socket) => pipeTo(cluster.place(others[0] ?? "").admin, socket));
  for (const id of others) cluster.signal(id, "SIGSTOP");
  const before = (await cluster.status(leader)).raft.lastIndex;
  pipeTo(cluster.place(leader).admin, first);
  const isTaken = async () => (await cluster.status(leader)).raft.lastIndex > before;
  await until("the leader took the write", isTaken, { everyMs: 5 });
  await cluster.kill(leader);
  for (const id of others) cluster.signal(id, "SIGCONT");
  await ended;
  await cluster.startWitness(leader);
  return ended;
}

test("a write whose leader is killed with it ends with its true outcome, and is applied once", {
  timeout: 600_000,
}, async (t) => {
  await withCluster(
    { machines: ON_LOOPBACK, embeddedDns: true, extra: { timings: TIMINGS } },
    async (cluster) => {
      await cluster.settled("w-c", "a");
      for (let round = 1; round <= ROUNDS; round++) {
        const reason = `round ${round} of the lost leader`;
        const { exit, stdout, stderr } = await loseLeaderWithWrite(t, cluster, reason);
        assert.equal(exit, 0, stderr);
        assert.match(stderr, /asking again/);
        const { index } = JSON.parse(stdout) as { index: number };
        const witness = await cluster.leader();
        const holds = (await cluster.history(witness)).filter(
          ({ kind, message }) => kind === "hold" && message.includes(reason),
        );
        assert.deepEqual(
          holds.map((record) => record.index),
          [index],
        );
        t.diagnostic(`round ${round}: index ${index}; ${stderr.trim().split("\n").join(" | ")}`);
      }
    },
  );
});
