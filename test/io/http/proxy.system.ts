/** Webhooks and their preflight check through tinyproxy, in a network of their own. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { selfSigned } from "../../support/https-server.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";

const skip = skipWithoutNetns() || skipWithout("tinyproxy");
/** Only the proxy's host has a route to it. */
const OUTSIDE = "192.0.2.1";
const SOURCE = new URL("../../../src/io/http", import.meta.url).href;

test("a host whose only way out is a proxy reaches webhooks, and its preflight check agrees", {
  skip,
}, async (t) => {
  const segment = Segment.create(2);
  t.after(() => segment.destroy());
  const directory = scratchDirectory(t);
  const [caFile, settings] = [join(directory, "ca.crt"), join(directory, "tinyproxy.conf")];
  const identity = await selfSigned([OUTSIDE]);
  writeFileSync(caFile, identity.cert);
  writeFileSync(
    settings,
    "Port 3128\nListen 10.77.0.2\nTimeout 60\nBasicAuth ann sesame\nConnectPort 443\nConnectPort 81\n",
  );
  segment.run(2, "ip", ["addr", "add", OUTSIDE, "dev", "lo"]);
  segment.spawn(2, "tinyproxy", ["-d", "-c", settings], { stdio: "ignore" });
  const servers = `const answer = (request, response) => request.resume().on("end", () => response.end());
    http.createServer(answer).listen(80);
    https.createServer(${JSON.stringify(identity)}, answer).listen(443);`;
  segment.spawn(2, process.execPath, ["-e", servers]);
  await until("all three listen", () => segment.run(2, "ss", ["-Hltn"]).trim().split("\n").length === 3);

  const tried = (password: string, url: string): string => {
    const script = `import { postWebhook } from "${SOURCE}/webhook.js";
      import { connectHttp } from "${SOURCE}/exchange.js";
      process.env.https_proxy = process.env.http_proxy = "http://ann:${password}@10.77.0.2:3128/";
      const to = { product: "it", url: "${url}", caFile: "${caFile}", timeoutMs: 30000, signal: new AbortController().signal };
      const { kind, message } = await postWebhook({ ...to, body: {}, idempotencyKey: "k" });
      console.log(await connectHttp(to, to).then(() => "ready", () => "fault"), kind, message);`;
    return segment.run(1, process.execPath, ["--input-type=module", "-e", script]);
  };
  for (const url of [`http://${OUTSIDE}`, `https://${OUTSIDE}`]) {
    assert.match(tried("sesame", url), /^ready done/);
    assert.match(tried("wrong", url), /^fault failed .*through proxy 10\.77\.0\.2:3128.* 40[17]/);
    assert.match(tried("sesame", `${url}:81`), /^fault failed .*through proxy.* 50\d/);
  }
});
