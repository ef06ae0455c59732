/** Runs checks that are written as in a configuration, and asserts how they end. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo, Server, Socket } from "node:net";
import { join } from "node:path";
import { after, type TestContext } from "node:test";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { targetOf } from "../../config/fixture.js";
import { TestAuthority } from "../../support/certificates.js";
import { until } from "../../support/until.js";

/** An answer may take long on a busy machine; silence is waited for briefly. Unit: ms. */
export const ANSWER_MS = 60_000;
const SILENCE_MS = 500;

const prober = createProber();
after(() => prober.close());

function run(check: string, timeoutMs = ANSWER_MS): Promise<ProbeResult> {
  return prober.run(targetOf(check).probe, timeoutMs);
}

export async function expectEnd(check: string, kind: ProbeResult["kind"], text: RegExp): Promise<void> {
  const result = await run(check);
  assert.equal(result.kind, kind, result.text);
  assert.match(result.text, text);
  assert.ok(!("blind" in result), JSON.stringify(result));
}

/** Asks until it ends so: a service may be starting, or this process may stand still during a short timeout. */
export async function awaitEnd(check: string, kind: ProbeResult["kind"], text: RegExp): Promise<void> {
  await until(`${check} is ${kind}`, async () => {
    const result = await run(check, kind === "ok" ? ANSWER_MS : SILENCE_MS);
    assert.deepEqual([result.kind, text.test(result.text)], [kind, true], result.text);
    return true;
  });
}

/** Gives its address. */
export async function listen(t: TestContext, server: Server): Promise<string> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Asks until the check passes, but says that it could not fail. */
export async function awaitBlind(check: string, why: RegExp): Promise<void> {
  const { probe } = targetOf(check);
  await until(`${check} is blind`, async () => {
    const result = await prober.run(probe, ANSWER_MS);
    assert.ok(result.kind === "ok", result.text);
    assert.match(result.blind ?? "", why);
    return true;
  });
}

/** Writes `ca.crt`, `server.crt` and `server.key` for 127.0.0.1 into the directory. */
export async function certify(directory: string): Promise<{ caFile: string; key: Buffer; cert: Buffer }> {
  const authority = await TestAuthority.create();
  const { key, cert } = await authority.issue("witness/service", undefined, { hosts: ["127.0.0.1"] });
  const files = { "ca.crt": authority.authority.cert, "server.crt": cert, "server.key": key };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return { caFile: join(directory, "ca.crt"), key: Buffer.from(key), cert: Buffer.from(cert) };
}
