/**
 * What a running agent finds only by trying: privileges, sandboxes, disks and daemons that look well from outside. It
 * logs each fault that it reports, so no witness is needed; test/e2e/agent-preflight.slow.ts follows some to `status`.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { createConnection, createServer } from "node:net";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { stringify } from "yaml";
import { COMMAND } from "../../e2e/harness/cluster.js";
import type { Section } from "../../e2e/harness/document.js";
import { scratchDirectory } from "../../support/directories.js";
import { mountFrozenDisk } from "../../support/frozen-disk.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";
import { until } from "../../support/until.js";

const skip = skipWithoutNetns();
const HELPER = fileURLToPath(new URL("../../../src/agent/host/bgp/exabgp-helper.js", import.meta.url));
const PORTS = { ports: { tcp: 9000 } };
const on = (device: string, ...all: string[]): Section => ({
  addresses: all.map((address) => ({ address, interface: device })),
});

class Lab {
  readonly segment = Segment.create(1);
  readonly directory: string;
  #log = "";

  constructor(t: TestContext) {
    t.after(() => this.segment.destroy());
    this.directory = scratchDirectory(t);
  }

  /** Comes first in the agent's PATH. */
  script(name: string, line: string): void {
    writeFileSync(`${this.directory}/${name}`, `#!/bin/sh\nPATH=${process.env["PATH"]}\n${line}\n`, {
      mode: 0o755,
    });
  }

  start(web: Section, more: Section = {}, under: readonly string[] = []): void {
    const { directory } = this;
    const file = `${directory}/agent.yaml`;
    const witnesses = { "w-a": "127.0.0.1:7400" };
    writeFileSync(
      file,
      stringify({
        cluster: "acme",
        site: "b",
        data: `${directory}/data`,
        witnesses,
        groups: { web },
        ...more,
      }),
    );
    const words = [
      `PATH=${directory}:${process.env["PATH"]}`,
      ...under,
      process.execPath,
      COMMAND,
      "agent",
      "--config",
      file,
    ];
    const { stdout, stderr } = this.segment.spawn(1, "env", words);
    for (const output of [stdout, stderr])
      output?.on("data", (text) => {
        this.#log += text;
      });
  }

  async logs(pattern: RegExp): Promise<void> {
    await until(String(pattern), () => pattern.test(this.#log) || assert.fail(this.#log));
  }

  reports(blocks: boolean, words: string): Promise<void> {
    return this.logs(new RegExp(`^(?=.*"event":"preflight")(?=.*"blocks":${blocks}).*${words}`, "m"));
  }

  async bird(more = ""): Promise<string> {
    const [file, socket] = [`${this.directory}/bird.conf`, `${this.directory}/bird.sock`];
    writeFileSync(
      file,
      `router id 10.77.0.1; protocol device {} protocol direct vip { disabled; ipv4; } ${more}`,
    );
    this.segment.spawn(1, "bird", ["-f", "-c", file, "-s", socket]);
    await until("BIRD listens", () => existsSync(socket));
    return socket;
  }
}

const byBird = (socket: string): Section => ({
  ...on("lo", "10.50.0.1/32"),
  routes: [{ bird: { protocol: "vip", socket } }],
});

const ROWS: Readonly<Record<string, (lab: Lab, t: TestContext) => Promise<void>>> = {
  "announcements without CAP_NET_RAW": async (lab) => {
    lab.start(on("eth0", "10.77.0.50/24", "fd77::50/64"), {}, ["setpriv", "--bounding-set=-net_raw"]);
    for (const tool of ["arping", "ndptool", "ping"])
      await lab.reports(false, `program ${tool}: .*CAP_NET_RAW`);
  },
  "ip without CAP_NET_ADMIN": async (lab) => {
    lab.script("ip", 'exec setpriv --bounding-set=-net_admin ip "$@"');
    lab.start(on("eth0", "10.77.0.50/24"));
    await lab.reports(true, "program ip: .*CAP_NET_ADMIN");
  },
  "an nft that has lost its privilege": async (lab) => {
    lab.script("nft", 'echo $$ >"$0.pid"; exec nft "$@"');
    lab.start(PORTS);
    await lab.logs(/started/);
    lab.script("nft", 'echo $$ >"$0.pid"; exec setpriv --bounding-set=-net_admin nft "$@"');
    const endNft = (): unknown => execFileSync("sh", ["-c", "kill $(cat nft.pid)"], { cwd: lab.directory });
    endNft();
    await lab.reports(true, "CAP_NET_ADMIN");
    lab.script("nft", 'exec nft "$@"');
    endNft();
    await lab.logs(/this fault is gone/);
  },
  "a restricted socket of BIRD": async (lab, t) => {
    const socket = await lab.bird();
    // Older versions have no such socket, so each session is restricted as by `birdc -r`.
    const proxy = createServer((client) => {
      const bird = createConnection(socket).on("error", () => {});
      bird.write("restrict\n");
      client.on("error", () => {}).on("close", () => bird.destroy());
      createInterface({ input: bird })
        .on("error", () => {})
        .on("line", (line) => (line.startsWith("0016") ? client.pipe(bird) : client.write(`${line}\n`)));
    }).listen(`${socket}.ro`);
    t.after(() => proxy.close());
    lab.start(byBird(`${socket}.ro`));
    await lab.reports(true, "restricted to reading");
  },
  "BIRD without a session": async (lab) => {
    const socket = await lab.bird(
      "protocol bgp { local as 65001; neighbor 10.77.0.9 as 65002; ipv4 { import none; export all; }; }",
    );
    lab.start(byBird(socket));
    await lab.reports(true, "no session");
    assert.match(lab.segment.run(1, "birdc", ["-s", socket, "show protocols vip"]), / down /);
  },
  "a frozen helper of ExaBGP": async (lab) => {
    const socket = `${lab.directory}/exabgp.sock`;
    const helper = lab.segment.spawn(1, process.execPath, [HELPER, socket]);
    await until("the helper listens", () => existsSync(socket));
    helper.kill("SIGSTOP");
    lab.start({ ...on("lo", "10.50.0.1/32"), routes: [{ exabgp: { prefix: "10.50.0.1/32", socket } }] });
    await lab.reports(true, "does not answer");
    helper.kill("SIGCONT");
    await lab.logs(/this fault is gone/);
  },
  "Keepalived's file outside the sandbox": async (lab) => {
    const closed = `${lab.directory}/closed`;
    const sandbox = ["sh", "-ec", 'mkdir "$0"; mount -t tmpfs -o ro tmpfs "$0"; exec "$@"', closed];
    lab.start({ ...on("eth0", "10.77.0.50/24"), keepalived: `${closed}/leases/web` }, {}, sandbox);
    await lab.reports(true, "Keepalived's file: .*EROFS");
  },
  "an epoch file that cannot be replaced": async (lab, t) => {
    const disk = mountFrozenDisk(t);
    if (disk === null) return;
    lab.start(PORTS, { data: disk.path });
    await lab.logs(/started/);
    execFileSync("chattr", ["+i", `${disk.path}/epochs.json`]);
    await lab.reports(true, "epochs.json .EPERM");
  },
  "a stalled disk": async (lab, t) => {
    const disk = mountFrozenDisk(t);
    if (disk === null) return;
    lab.start(PORTS, { data: disk.path });
    await lab.logs(/started/);
    disk.freeze();
    await lab.reports(true, "directory .* has not ended");
    disk.thaw();
    await lab.logs(/this fault is gone/);
  },
  "a watchdog that refuses writes": async (lab) => {
    lab.start(PORTS, { watchdog: "/dev/full" });
    await lab.reports(false, "the watchdog cannot be used");
  },
  "a watch that cannot tell": async (lab) => {
    lab.script("docker", "echo 'Error: opening database: read-only file system' >&2; exit 125");
    lab.start({ ...PORTS, watch: [{ container: "db" }] });
    await lab.reports(false, "cannot tell whether container db runs: .*read-only");
    lab.script("docker", "echo running 0");
    await lab.logs(/this fault is gone/);
  },
};

test("a running agent reports", { skip, concurrency: 4 }, async (t) => {
  await Promise.all(Object.entries(ROWS).map(([name, row]) => t.test(name, (t) => row(new Lab(t), t))));
});
