/**
 * Providers and webhooks whose certificate only the file of the configuration vouches for.
 */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { startHttpsServer } from "../../support/https-server.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { actuatorOf, configure, order } from "./fixture.js";

stoppedClock();

test("PowerDNS, a webhook that moves traffic and one that is notified of it each have a caFile", async (context) => {
  /** The last change sent to PowerDNS, as PowerDNS returns it. */
  let told = JSON.stringify({ rrsets: [] });
  const { url, caFile } = await startHttpsServer(context, async (request, answer) => {
    const body = await text(request);
    if (request.method === "PATCH") {
      answer.statusCode = 204;
      told = body;
    }
    answer.end(told);
  });
  process.env["CA_FILE_KEY"] = "an-api-key-of-some-length";
  const moves = async (trust: string): Promise<(string | undefined)[]> => {
    const config = configure(`
    route:
      - powerdns: { zone: example.com, url: "${url}", secretEnv: CA_FILE_KEY${trust} }
      - webhook: { url: "${url}/move"${trust} }
    announce: [{ webhook: "${url}/told"${trust} }]
`);
    const { actuator } = actuatorOf(context, config);
    const [route, announce] = [
      await actuator.run(order(config, "route")),
      await actuator.run(order(config, "announce")),
    ];
    return [route.code, ...(route.detail.match(/: (done|failed)/g) ?? []), announce.code];
  };
  assert.deepEqual(await moves(`, caFile: ${caFile}`), ["ok", ": done", ": done", "ok"]);
  assert.deepEqual(await moves(""), ["api_tls", ": failed", ": failed", "webhook_tls"]);
});
