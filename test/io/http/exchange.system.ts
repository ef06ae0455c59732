/** A provider's certificate, checked by a process that trusts it through NODE_EXTRA_CA_CERTS. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { startHttpsServer } from "../../support/https-server.js";

test("an API at an address has to show a certificate for that address, and may", async (context) => {
  const answerOf = async (host: string): Promise<string> => {
    const { url, caFile } = await startHttpsServer(context, (_, response) => response.end("{}"), [host]);
    // Whom Node trusts is settled when it starts.
    const script = `
      import { exchangeHttp } from ${JSON.stringify(new URL("../../../src/io/http/exchange.js", import.meta.url).href)};
      const request = { product: "the API", method: "GET", url: "${url}/", headers: {} };
      const limits = { timeoutMs: 60000, signal: new AbortController().signal };
      exchangeHttp(request, limits).then(({ status }) => console.log(status), ({ code }) => console.log(code));`;
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: caFile };
    const child = spawn(process.execPath, ["--input-type=module", "-e", script], { env });
    const [said] = (await once(child.stdout, "data")) as [Buffer];
    return String(said).trim();
  };
  assert.equal(await answerOf("127.0.0.1"), "200");
  assert.equal(await answerOf("localhost"), "api_tls");
});
