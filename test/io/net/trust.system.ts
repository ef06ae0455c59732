/**
 * HTTPS with a certificate of a company's own authority, which the system knows and Node.js does not, in the
 * environment of the witness's unit.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { startHttpsServer } from "../../support/https-server.js";
import { skipWithoutNetns } from "../../support/netns.js";

const SOURCES = new URL("../../../src/", import.meta.url);
const UNIT = readFileSync(
  new URL("../../../../examples/systemd/pointsman@.service", import.meta.url),
  "utf8",
);
const SETTINGS = UNIT.match(/(?<=^Environment=).*/gm)?.flatMap((line) => line.split(" ")) ?? [];

test("checks, providers and webhooks trust the system's authorities, or those of a file", {
  skip: skipWithoutNetns(),
}, async (context) => {
  const dir = scratchDirectory(context, "trust");
  const { url, caFile } = await startHttpsServer(context, (_, answer) => answer.end("ok"));
  const script = `
    const { HttpProber } = await import("${SOURCES}kinds/checks/http/driver.js");
    const { postWebhook } = await import("${SOURCES}io/http/webhook.js");
    const { lookup } = await import("node:dns");
    const [caFile, timeoutMs, signal] = [process.argv[1] || null, 60000, new AbortController().signal];
    const tls = { verify: true, caFile, serverName: null };
    const spec = { kind: "http", url: "${url}", method: "GET", headers: [], expectStatus: [[200, 200]], expectBody: null, tls };
    const check = await new HttpProber(lookup).run(spec, timeoutMs, signal);
    const hook = await postWebhook({ url: "${url}", caFile, body: {}, idempotencyKey: "k", timeoutMs, signal });
    const { route53Zone } = await import("${SOURCES}kinds/routes/route53/api.js");
    const credentials = { accessKeyId: "a", secretAccessKey: "b" };
    const zone = route53Zone({ zone: "example.com", hostedZoneId: "Z1", credentials, url: "${url}" });
    // It knows no caFile, and this server no Route 53.
    const { code } = await zone.read(["www.example.com"], { timeoutMs, signal }).catch((error) => error);
    console.log(check.kind, hook.code, code === "api_tls" ? "refused" : "heard");
  `;
  /** In a system of its own, where these are the authorities. */
  const ask = async (system: string, own = ""): Promise<string> => {
    writeFileSync(join(dir, "system.pem"), system);
    const place = "/etc/ssl/certs";
    const mount = `mount -t tmpfs none ${place} && cp ${dir}/system.pem ${place}/ca-certificates.crt && exec "$@"`;
    const node = ["env", "-i", ...SETTINGS, process.execPath, "--input-type=module", "-e", script, own];
    const child = spawn("unshare", ["-m", "sh", "-c", mount, "sh", ...node], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    let said = "";
    child.stdout.on("data", (data) => {
      said += String(data);
    });
    await once(child, "close");
    return said.trim();
  };
  const company = readFileSync(caFile, "utf8");
  assert.equal(await ask(company), "ok ok heard");
  assert.equal(await ask(""), "definite webhook_tls refused");
  assert.equal(
    await ask("-----BEGIN CERTIFICATE-----\nbroken\n-----END CERTIFICATE-----\n"),
    "definite webhook_tls refused",
  );
  assert.equal(await ask("", caFile), "ok ok refused");
  assert.equal(await ask(company, join(dir, "none.pem")), "failed webhook_tls heard");
});
