/** The ports that a fence leaves open, with real sockets on a host without systemd, and a file as 0.5.0 wrote it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { HostFault } from "../../../src/core/model/status/readiness.js";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";

const skip = skipWithoutNetns();
const WORKER = fileURLToPath(new URL("./unfenced-worker.js", import.meta.url));
/** Opens the sockets on each line that it reads, such as "80 127.0.0.1:81 443/udp". */
const SERVER = `process.title = process.argv[1];
readline.createInterface({ input: process.stdin }).on("line", async (line) => {
  for (const word of line.split(" ")) {
    const [, host, port, udp] = /^(?:(.*):)?(\\d+)(\\/udp)?$/.exec(word);
    await events.once(udp ? dgram.createSocket("udp6").bind(+port) : net.createServer().listen(+port, host), "listening");
  }
  console.log();
});`;

function host(t: TestContext) {
  const segment = Segment.create(1);
  t.after(() => segment.destroy());
  const folder = scratchDirectory(t, "unfenced");
  for (const tool of ["ss", "nft"]) {
    const real = segment.run(1, "sh", ["-c", `command -v ${tool}`]).trim();
    writeFileSync(join(folder, tool), `#!/bin/sh\necho >> ${folder}/runs; exec ${real} "$@"\n`, {
      mode: 0o755,
    });
  }
  const converse = (words: readonly string[]) => {
    const child = segment.spawn(1, "env", [`PATH=${folder}`, process.execPath, ...words], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const lines = createInterface({ input: child.stdout ?? assert.fail() });
    return async (line: string): Promise<string> => {
      child.stdin?.write(`${line}\n`);
      return (await once(lines, "line"))[0];
    };
  };
  return {
    segment,
    programsRun: (): number => readFileSync(join(folder, "runs")).length,
    server: (name: string) => converse(["-e", SERVER, name]),
    agent(ports: object) {
      const file = {
        cluster: "c",
        site: "b",
        witnesses: { w: "10.77.0.1:7400" },
        groups: { shop: { ports } },
      };
      const ask = converse([WORKER, JSON.stringify(file)]);
      return async (): Promise<string> => {
        const faults: HostFault[] = JSON.parse(await ask(""));
        for (const { blocks, message } of faults) assert.ok(!blocks && message.length < 360, message);
        return faults.map(({ code, message }) => `${code}: ${message}`).join("\n");
      };
    },
  };
}

test("a later listener of a fenced program is reported with the line that mends it", { skip }, async (t) => {
  const { server, agent, programsRun } = host(t);
  const [app, said] = [server("app"), agent({ tcp: [8080] })];
  // With clients' UDP sockets, and listeners that no other host reaches.
  await app("8080 0/udp 68/udp 127.0.0.1:8081 ::1:8082");
  await Promise.all([server("sshd")("443"), server("exporter")("9100"), server("witness")("7400 80")]);
  assert.equal(await said(), "");
  const runs = programsRun();
  await app("0/udp");
  assert.deepEqual([await said(), programsRun()], ["", runs], "at rest it starts no program");

  await app("8443 8443/udp");
  assert.match(
    await said(),
    /^port_unfenced: app \(process \d+\) listens on port 8443, 8443\/udp, .* groups.shop.ports in \/etc\/pointsman\/agent.yaml, write `tcp: \[8080, 8443\]` and write `udp: \[8443\]`, .* write `open: \[8443, 8443\/udp\]`; then `.*reload.*`$/,
  );
  assert.equal(await agent({ tcp: [8080, 8443], udp: [8443] })(), "");
  assert.equal(await agent({ tcp: [8080], open: [8443, "8443/udp"] })(), "");
});

test("a proxy on port 80 and a container's further port are reported, and a database is not", {
  skip,
}, async (t) => {
  const { segment, server, agent } = host(t);
  await server("app")("8080 5432");
  const said = agent({ tcp: [8080] });
  assert.equal(await said(), "");
  await server("proxy")("80");
  assert.match(
    await said(),
    /^port_unfenced: proxy \(process \d+\) listens on port 80, .*`tcp: \[80, 8080\]`/,
  );

  const rules = [
    "tcp dport 3000 dnat to 172.17.0.2:80",
    "udp dport 3001 dnat to 172.17.0.2",
    "tcp dport 3002 dnat to 172.17.0.3",
  ];
  segment.run(1, "nft", [
    `table ip nat { chain in { type nat hook prerouting priority -100; ${rules.join("; ")}; }; }`,
  ]);
  assert.match(
    await agent({ tcp: [80, 3000] })(),
    /^port_unfenced: container 172.17.0.2 listens on port 3001\/udp, /,
  );
});
