/** A real witness on loopback that invites others. Each machine is a folder, and has its own loopback address. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { after } from "node:test";
import { Joiner } from "../../../src/cli/join/joiner.js";
import { readToken } from "../../../src/cli/join/token.js";
import { AdminClient } from "../../../src/client/admin-client.js";
import { temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { call, type Ended, killStarted, type Running, run, start } from "../command.js";

const root = temporaryDirectory("join");
after(() => {
  killStarted();
  rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

export function succeeded({ exit, stdout, stderr }: Ended): string {
  assert.equal(exit, 0, stdout + stderr);
  return stdout + stderr;
}

export function refused({ exit, stderr }: Ended, pattern: RegExp): void {
  assert.match(stderr, pattern);
  assert.notEqual(exit, 0);
}

/** Resolves once the command has printed that, and fails at once if it ends without. */
export async function printed(
  command: Pick<Running, "done" | "stdout" | "stderr">,
  pattern: RegExp,
): Promise<string> {
  let hasEnded = false;
  void command.done.then(() => {
    hasEnded = true;
  });
  const output = (): string => command.stdout() + command.stderr();
  await until(`it prints ${pattern}`, () => hasEnded || pattern.test(output()));
  return pattern.exec(output())?.[0] ?? assert.fail(output());
}

/** `more` is appended to the configuration, which still comes from its file. */
export async function firstWitness(more: (folder: string, port: number) => string = () => "") {
  const folder = mkdtempSync(join(root, "c"));
  const at = (...parts: string[]): string => join(folder, ...parts);
  const [peer, port, metrics, service] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  mkdirSync(at("a"));
  writeFileSync(
    at("a/pointsman.yaml"),
    `cluster: shop
version: 1
tls: { directory: ${at("a/tls")} }
witnesses:
  w-a: { site: a, peer: "127.0.0.1:${peer}", admin: "127.0.0.1:${port}", metrics: "127.0.0.1:${metrics}" }
sites: [a, b]
groups:
  shop:
    mode: observe
    fence: none
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:${service}" } } }
      b: { targets: { web: { tcp: "127.0.0.2:${service}" } } }
${more(folder, service)}`,
  );
  succeeded(await run(["tls", "init", at("a/pointsman.yaml"), "--dir", at("ca"), "--admin", "anna"]));
  cpSync(at("ca/w-a"), at("a/tls"), { recursive: true });
  const startWitness = (machine: string, name = `w-${machine}`): Running =>
    start([
      "run",
      "--config",
      at(machine, "pointsman.yaml"),
      "--witness",
      name,
      "--data",
      at(machine, "data"),
    ]);
  const first = startWitness("a");
  const socket = at("a/data/admin.sock");
  const client = new AdminClient({ address: socket, timeoutMs: 60_000 });
  await until("it leads", async () => (await client.members()).logVersion >= 11);
  const inviteLine = (...words: string[]): string[] => ["invite", ...words, "--dir", at("ca"), "-a", socket];
  const joinLine = (machine: string, token: string, host = "127.0.0.2"): string[] =>
    `join 127.0.0.1:${port} ${token} --host ${host} --out`.split(" ").concat(at(machine));
  return {
    at,
    port,
    metrics,
    service,
    first,
    client,
    startWitness,
    inviteLine,
    joinLine,
    ask: (...words: string[]) => run([...words, "-a", socket]),
    history: async () => (await client.history()).records.map(({ message }) => message).join("\n"),
    joiner: (machine: string, token: string) =>
      Joiner.open({ host: "127.0.0.1", port }, readToken(token), at(machine)),
    async invite(...words: string[]) {
      const command = call(inviteLine(...words));
      const withdraw = (): Promise<Ended> => {
        command.interrupt();
        return command.done;
      };
      return { ...command, withdraw, token: await printed(command, /pm1_\S+/) };
    },
    /** Runs `join`, and starts the witness when it says so. */
    async joinWitness(machine: string, name: string, token: string, host: string) {
      const command = call(joinLine(machine, token, host));
      await printed(command, /Waiting for you/);
      const witness = startWitness(machine, name);
      return { witness, output: succeeded(await command.done) };
    },
  };
}

type Lab = Awaited<ReturnType<typeof firstWitness>>;

/** Takes a new machine as far as its certificate, or its admission, and starts nothing there. */
export async function certified(lab: Lab, token: string, isAdmitted: boolean): Promise<X509Certificate> {
  const machine = basename(mkdtempSync(lab.at("machine-")));
  const joiner = await lab.joiner(machine, token);
  joiner.facts = { host: "127.0.0.9", disk: null };
  const offer = await joiner.ask("offer");
  await joiner.certify(lab.at(machine, "tls"), offer);
  if (isAdmitted) await joiner.ask("admit");
  return new X509Certificate(readFileSync(lab.at(machine, "tls", `${offer.kind}.crt`)));
}

export async function isRevoked(
  { client }: Lab,
  name: string,
  { validFrom }: X509Certificate,
): Promise<boolean> {
  const { revocations } = await client.listAccess();
  return revocations.some((one) => one.name === name && Date.parse(validFrom) <= one.untilWallMs);
}
