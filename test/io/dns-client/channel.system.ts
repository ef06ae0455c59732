/** Channels in namespaces: a name with only an IPv6 address, and a link that drops everything. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { decodeMessage, encodeMessage } from "../../../src/io/dns/message.js";
import { scratchDirectory } from "../../support/directories.js";

/** Skips where no network namespace can be made; in CI it fails there instead. */
const blackhole = {
  skip:
    process.getuid?.() === 0 || process.env["CI"] === "true" ? false : "needs root for a network namespace",
};

test("a name that has an address of IPv6 alone is asked there", blackhole, async (t) => {
  const socket = createSocket("udp6");
  t.after(() => socket.close());
  socket.on("message", (packet, from) => {
    socket.send(encodeMessage({ ...decodeMessage(packet), isResponse: true }), from.port, from.address);
  });
  await new Promise<void>((resolve) => socket.bind(0, "::1", resolve));
  const folder = scratchDirectory(t, "dns");
  const [hosts, script] = [join(folder, "hosts"), join(folder, "ask.mjs")];
  writeFileSync(hosts, "::1 six.test\n");
  const query = JSON.stringify(new URL("../../../src/io/dns-client/query.js", import.meta.url).href);
  writeFileSync(
    script,
    `import { queryDns } from ${query};
    const { rcode } = await queryDns("six.test:${socket.address().port}", "app.test", "A", { timeoutMs: 20000 });
    console.log(rcode);`,
  );
  // Names of this process's own, in a view of the files that nobody else has.
  const command = `mount --bind '${hosts}' /etc/hosts && exec '${process.execPath}' '${script}'`;
  const child = spawn("unshare", ["--mount", "sh", "-c", command], { stdio: ["ignore", "pipe", "inherit"] });
  const [said] = (await once(child.stdout, "data")) as [Buffer];
  assert.equal(String(said).trim(), "NOERROR");
});

test(
  "a server behind a line that swallows everything is a timeout at which nothing was sent",
  blackhole,
  () => {
    const namespace = `pmdns${process.pid}`;
    const ip = (...words: string[]): string => execFileSync("ip", words, { encoding: "utf8" });
    const module = (path: string): string =>
      JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href);
    // A link whose other end drops what comes: what is sent there is gone.
    const script = `
    import { openTcp } from ${module("io/dns-client/tcp.js")};
    import { endpoint } from ${module("io/dns-client/endpoint.js")};
    import { Deadline } from ${module("io/net/deadline.js")};
    const [at, signal] = [endpoint("10.99.0.2", 53), new AbortController().signal];
    const error = await openTcp(at, Deadline.in(300), signal).catch((error) => error);
    console.log(error.code, error.maybeDone, error.message);`;
    try {
      ip("netns", "add", namespace);
      ip("-n", namespace, "link", "add", "near", "type", "veth", "peer", "name", "far");
      ip("-n", namespace, "addr", "add", "10.99.0.1/24", "dev", "near");
      ip("-n", namespace, "link", "set", "near", "up");
      ip("-n", namespace, "link", "set", "far", "up");
      ip("-n", namespace, "neigh", "add", "10.99.0.2", "lladdr", "02:00:00:00:00:02", "dev", "near");
      const said = ip("netns", "exec", namespace, process.execPath, "--input-type=module", "-e", script);
      assert.match(said, /^dns_timeout false .*10\.99\.0\.2:53 did not answer in time; nothing was sent/);
    } finally {
      execFileSync("ip", ["netns", "del", namespace]);
    }
  },
);
