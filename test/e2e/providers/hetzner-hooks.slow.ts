/** The example hooks for Hetzner, against small models of its two documented APIs. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { skipWithout } from "../../support/programs.js";
import { closedLab, put, SECRET } from "../harness/providers/lab.js";
import { type Sandbox, sandbox } from "../harness/providers/sandbox.js";
import { skipWithoutSystemd } from "../harness/tickets/systemd.js";

const options = { skip: skipWithoutSystemd() || skipWithout("curl", "jq") };

type Answer = readonly [status: number, body?: object];

interface Scene extends Sandbox {
  readonly requests: readonly string[];
  /** Answers that are given instead of the model's next ones. */
  readonly next: Answer[];
}

const refusal = (status: number, code: string): Answer => [status, { error: { code } }];

async function start(
  t: TestContext,
  name: string,
  [scheme, credential]: readonly [string, string],
  model: (request: string, body: string) => Answer,
): Promise<Scene> {
  const lab = closedLab(t);
  const requests: string[] = [];
  const next: Answer[] = [];
  const isExposed = (): boolean => {
    const list = `ps -ww -o args $(ip netns pids ${lab.namespace(1)})`;
    const { stdout } = spawnSync("sh", ["-c", list], { encoding: "utf8" });
    assert.match(stdout, /curl/);
    return stdout.includes(SECRET) || stdout.includes(credential);
  };
  const server = createServer(async (request, response) => {
    const line = `${request.method} ${request.url}`;
    requests.push(line);
    if (isExposed()) next.unshift(refusal(400, "the secret is on a command line"));
    const [status, body] =
      request.headers.authorization === `${scheme} ${credential}`
        ? (next.shift() ?? model(line, await text(request)))
        : refusal(401, "unauthorized");
    response.writeHead(status).end(JSON.stringify(body));
  }).listen(0, lab.managementHost);
  t.after(() => server.close());
  await once(server, "listening");
  const url = `http://${lab.managementHost}:${(server.address() as AddressInfo).port}`;
  return { ...(await sandbox(t, lab, name, url)), requests, next };
}

test("hetzner-robot can repeat a move, and its checks do not get the witness blocked", options, async (t) => {
  const [address, a, b] = ["192.0.2.1", "192.0.2.10", "192.0.2.20"];
  const login = `#ws+user:${SECRET} "\\${"long".repeat(20)}`;
  let active: string | null = null;
  const scene = await start(t, "hetzner-robot", ["Basic", btoa(login)], (request, body) => {
    if (request === `GET /ip/${a}`) return [200, { ip: { ip: a } }];
    if (request === `POST /failover/${address}`) {
      const wanted = new URLSearchParams(body).get("active_server_ip");
      if (wanted === active) return refusal(409, "FAILOVER_ALREADY_ROUTED");
      active = wanted;
    } else if (request !== `GET /failover/${address}`) return refusal(404, "NOT_FOUND");
    return [200, { failover: { ip: address, server_ip: a, active_server_ip: active } }];
  });
  const { ok, fails, folder, requests, next } = scene;
  await fails(/cannot read/, `read ${address}`);
  put(join(folder, "hetzner-robot.login"), `wrong:${SECRET}\n`);
  for (const verb of ["rehearse", "read", "rehearse", "move"])
    await fails(/refused the login/, `${verb} ${address}`, { VALUE: a });
  assert.deepEqual(requests, [`GET /ip/${a}`, `POST /failover/${address}`]);

  put(join(folder, "hetzner-robot.login"), `${login}\n`);
  assert.equal(await ok(`read ${address}`), "");
  for (const VALUE of [a, b, b]) await ok(`move ${address}`, { VALUE });
  await ok(`rehearse ${address}`, { VALUE: a });
  assert.equal(await ok(`read ${address}`), b);
  await fails(/NOT_FOUND/, `rehearse ${address}`, { VALUE: "192.0.2.99" });
  next.push(refusal(409, "FAILOVER_LOCKED"), refusal(403, "RATE_LIMIT_EXCEEDED"), [503], [200, {}], [200]);
  assert.equal(await fails(/LOCKED/, `move ${address}`, { VALUE: a }), 75);
  for (const reason of [/RATE_LIMIT/, /503/, /no address/, /jq: error/])
    await fails(reason, `read ${address}`);
});

test("hetzner-cloud takes no refusal for a success, or for an unassigned address", options, async (t) => {
  let server: unknown = null;
  const { ok, fails, folder, next } = await start(t, "hetzner-cloud", ["Bearer", SECRET], (request, body) => {
    if (request === "GET /v1/servers/41") return [200, { server: { id: 41 } }];
    if (request === "GET /v1/floating_ips/7") return [200, { floating_ip: { id: 7, server } }];
    if (request !== "POST /v1/floating_ips/7/actions/assign") return refusal(404, "not_found");
    ({ server } = JSON.parse(body));
    return [201, { action: { status: "running", error: null } }];
  });
  put(join(folder, "hetzner-cloud.token"), `${SECRET}-old\n`);
  await fails(/unauthorized/, "read 7");
  put(join(folder, "hetzner-cloud.token"), `${SECRET}\n`);
  assert.equal(await ok("read 7"), "");
  await ok("move 7", { VALUE: 42 });
  await ok("rehearse 7", { VALUE: 41 });
  assert.equal(server, 42);
  assert.equal(await ok("read 7"), "42");
  await fails(/not_found/, "rehearse 7", { VALUE: 43 });
  next.push(refusal(423, "locked"), [201, { action: { error: { code: "action_failed" } } }], [200, {}]);
  assert.equal(await fails(/locked/, "move 7", { VALUE: 41 }), 75);
  await fails(/action_failed/, "move 7", { VALUE: 41 });
  await fails(/no address/, "read 7");
});
