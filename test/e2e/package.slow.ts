/**
 * The package as users get it: packed, installed away from the repository, and run there. Shows that `files`
 * of package.json holds all that runs, that the proto files are found, and that nothing needs a development
 * dependency. A new user then follows docs/guides/api.md with it.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { AdminClient } from "../../src/index.js";
import { temporaryDirectory } from "../support/directories.js";
import { claimDemoPorts } from "../support/ports.js";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { pack } from "../upgrade/packages.js";
import { Cluster } from "./harness/cluster.js";
import { launchBrowser, skipBrowser } from "./harness/dashboard/browser.js";
import { GROUP, WITNESSES, ZONE } from "./harness/document.js";
import { examplesOf, prepare } from "./harness/examples.js";
import { ON_LOOPBACK } from "./harness/machine.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

interface Ended {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

let directory: string;
let tarball: string;
let command: string;
/** Where the package is installed. */
let root: string;
/** Why the package could not be installed, where that is not its own fault. */
let offline: string | null = null;

function run(file: string, args: readonly string[], cwd: string, env = process.env): Promise<Ended> {
  return new Promise((resolve) => {
    execFile(file, args, { cwd, env, maxBuffer: 16 * 1024 * 1024 }, (error, stdout, stderr) => {
      const exit = error === null ? 0 : typeof error.code === "number" ? error.code : -1;
      resolve({ exit, stdout, stderr });
    });
  });
}

/** Packs what was compiled, and installs it with what it depends on, as `npm install --global` does. */
before(async () => {
  directory = temporaryDirectory("package");
  tarball = pack(ROOT, directory);
  const prefix = join(directory, "prefix");
  const flags = [
    "--global",
    "--prefix",
    prefix,
    "--prefer-offline",
    "--ignore-scripts",
    "--no-audit",
    "--no-fund",
  ];
  const installed = await run("npm", ["install", ...flags, tarball], directory);
  const network = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ENETUNREACH|EHOSTUNREACH|ETIMEDOUT|ENOTCACHED/.exec(
    installed.stderr,
  );
  if (installed.exit !== 0 && network !== null && process.env["CI"] !== "true") {
    offline = `the package registry cannot be reached (${network[0]})`;
    return;
  }
  assert.equal(installed.exit, 0, installed.stderr);
  command = join(prefix, "bin", "pointsman");
  root = join(prefix, "lib", "node_modules", "pointsman");
  const modules = join(root, "node_modules");
  for (const name of ["typescript", "fast-check", "@biomejs", "esbuild"])
    assert.ok(!existsSync(join(modules, name)), `${name} was installed with the package`);
  // Without them the program would work too, but start slowly.
  for (const name of ["admin.cjs", "agent.cjs", "config.cjs", "witness.cjs", "LICENSES.txt"])
    assert.ok(existsSync(join(root, "dist/bundle", name)), `the package lacks ${name}`);
});

after(() => rm(directory, { recursive: true, force: true }));

/** True where the test was skipped. */
function skipped(test: TestContext): boolean {
  if (offline !== null) test.skip(offline);
  return offline !== null;
}

it("an installed package prints its help and validates a document", async (test) => {
  if (skipped(test)) return;
  const help = await run(command, ["--help"], directory);
  assert.equal(help.exit, 0, help.stderr);
  assert.match(help.stdout, /^Usage: pointsman/);
  const example = join(ROOT, "examples", "docker", "pointsman.yaml");
  const check = await run(command, ["config", "check", example], directory);
  assert.equal(check.exit, 0, check.stdout + check.stderr);
});

/** Kills the service while the page is open, as the demo suggests. */
async function expectSeenInPage(dashboard: string, service: number): Promise<void> {
  const browser = await launchBrowser();
  try {
    const page = await browser.newPage();
    page.setDefaultTimeout(90_000);
    const headline = (text: string) => page.locator("h1").filter({ hasText: text }).waitFor();
    await page.goto(dashboard);
    await headline("shop is served from a");
    process.kill(service, "SIGKILL");
    await headline("shop failed over to b");
  } finally {
    await browser.close();
  }
}

it("an installed package brings up the demo, shows a killed service in its dashboard, and ends on Ctrl-C", async (test) => {
  if (skipped(test)) return;
  await claimDemoPorts(test);
  const demo: ChildProcess = spawn(command, ["demo"], { cwd: directory, stdio: ["ignore", "pipe", "pipe"] });
  let printed = "";
  for (const stream of [demo.stdout, demo.stderr])
    stream?.setEncoding("utf8").on("data", (text: string) => {
      printed += text;
    });
  const ended = new Promise<number | null>((resolve) => demo.once("exit", resolve));
  try {
    await until(
      "the demo has a primary",
      () => printed.includes("The demo is running") || demo.exitCode !== null,
    );
    assert.ok(demo.exitCode === null, printed);
    const dashboard = await until(
      "it names its dashboard",
      () => /dashboard:\s+(http:\S+)/.exec(printed)?.[1],
    );
    for (const file of ["", "app.js", "style.css"])
      assert.equal((await fetch(dashboard + file)).status, 200, file);
    const web = Number(/site a .*: web (\d+)/.exec(printed)?.[1] ?? assert.fail(printed));
    if (skipBrowser() === false) await expectSeenInPage(dashboard, web);
    demo.kill("SIGINT");
    assert.equal(await ended, 0, printed);
  } finally {
    demo.kill("SIGKILL");
  }
});

it("the package holds all that its pages link to, and no map without its source", (test) => {
  if (skipped(test)) return;
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter(
    (file) => !file.startsWith("node_modules"),
  );
  const links = files
    .filter((file) => file.endsWith(".md"))
    .flatMap((file) =>
      [...readFileSync(join(root, file), "utf8").matchAll(/\]\((?![a-z]+:)([^)\s#]+)/g)].map(([, to = ""]) =>
        join(dirname(file), to),
      ),
    );
  assert.ok(links.includes("ARCHITECTURE.md"), "the links were found");
  assert.deepEqual(
    links.filter((to) => !existsSync(join(root, to))),
    [],
    "add these to `files` of package.json",
  );
  assert.deepEqual(
    files.filter((file) => file.endsWith(".map")),
    [],
  );
});

describe("a new user follows docs/guides/api.md", {
  skip: skipWithout("grpcurl", "protoc", "grpc_python_plugin"),
}, () => {
  const examples = ["docs/guides/api.md", "docs/guides/rehearsal.md", "docs/reference/client.md"]
    .flatMap((page) => examplesOf(join(ROOT, page)))
    .filter(({ section }) => section !== "");
  const done = new Set<string>();
  let cluster: Cluster;
  let project: string;
  let env: NodeJS.ProcessEnv;

  async function shell(script: string, cwd = project): Promise<string> {
    const { exit, stdout, stderr } = await run("bash", ["-euc", script], cwd, env);
    assert.equal(exit, 0, `${script}\n${stdout}\n${stderr}`);
    return stdout;
  }

  /** Does the examples under that heading, with the addresses of the cluster; gives what they print. */
  function follow(section: string): Promise<string> {
    const chosen = examples.filter((one) => one.section === section);
    assert.ok(chosen.length > 0, `no examples under "${section}"`);
    done.add(section);
    const written = ["10.1.0.5:7401", "10.2.0.5:7401", "10.3.0.5:7401"];
    const adapt = (text: string): string =>
      text.replace(/[\d.]+:7401/g, (one) => cluster.adminAddresses[written.indexOf(one)] ?? assert.fail(one));
    return shell(prepare(chosen, project, adapt));
  }

  before(async () => {
    if (offline !== null) return;
    cluster = await Cluster.start({
      machines: ON_LOOPBACK,
      groups: { [GROUP]: { route: [{ embedded: ZONE }], stability: "300ms", holdDown: "0s" } },
      embeddedDns: true,
      tls: true,
    });
    const home = join(directory, "home");
    cpSync(cluster.identityFile, join(home, ".config/pointsman/identity.pem"));
    cpSync(join(cluster.tlsFolder, "ca.crt"), join(home, "pointsman-tls/ca.crt"));
    // Without that of the test runner, a test of the user's reports for itself.
    const { NODE_TEST_CONTEXT: _, ...inherited } = process.env;
    env = {
      npm_config_cache: join(homedir(), ".npm"),
      npm_config_userconfig: join(homedir(), ".npmrc"),
      ...inherited,
      npm_config_prefer_offline: "true",
      npm_config_audit: "false",
      HOME: home,
      // Debian's Python has Debian's modules.
      PATH: `${join(home, "bin")}:${inherited["PATH"]}`,
    };
    project = join(directory, "project");
    mkdirSync(project);
    cpSync(tarball, join(project, basename(tarball)));
    await shell("git init -q; mkdir ~/bin; ln -s /usr/bin/python3 ~/bin");
    await follow("Install");
  });
  after(() => cluster?.destroy());

  it("a program of 15 lines switches a group over and follows it", async (test) => {
    if (skipped(test)) return;
    await cluster.settled(await cluster.leader(), "a");
    const client = new AdminClient({ address: cluster.adminAddresses, identity: cluster.identityFile });
    await until(
      "site b is ready",
      async () => (await client.plan({ group: GROUP, to: "b" })).refusal === null,
    );
    assert.match(
      await follow("Switch a group over and follow it"),
      /maintenance at site a[\s\S]*\nb is primary\n$/,
    );
    await cluster.settled("w-a", "b");
    assert.ok(
      readFileSync(join(project, "switch.mjs"), "utf8").trim().split("\n").filter(Boolean).length <= 15,
    );
  });

  it("programs in JavaScript and Python log in with a token", async (test) => {
    if (skipped(test)) return;
    assert.equal(await follow("Log in"), "shop b hold\nb is primary already\n");
    assert.match(await follow("Python"), /\nshop b MODE_AUTOMATIC\n$/);
  });

  it("grpcurl lists the calls, and gets answers", async (test) => {
    if (skipped(test)) return;
    assert.match(await follow("grpcurl"), /Admin\.Switchover[\s\S]*"group": "shop"[\s\S]*"SERVING"/);
  });

  it("the other methods work, and a watch and a change outlive the leader", async (test) => {
    if (skipped(test)) return;
    const leader = await cluster.leader();
    const address = [cluster.place(leader).admin, ...cluster.adminAddresses];
    const client = new AdminClient({ address, identity: cluster.identityFile, patienceMs: 90_000 });
    const { token } = await client.grantAccess({ name: "reader" });
    const reader = new AdminClient({ address, token, caFile: join(cluster.tlsFolder, "ca.crt") });
    assert.equal((await reader.members()).members.length, WITNESSES.length);
    assert.equal((await reader.moves({ group: GROUP })).moves.at(-1)?.to, "b");
    await assert.rejects(reader.hold({ group: GROUP, reason: "no" }), {
      kind: "refused",
      code: "not_allowed",
    });
    await client.revokeAccess({ name: "reader" });
    assert.deepEqual(
      (await client.listAccess()).tokens.map(({ name }) => name),
      ["deploy"],
    );
    const out = join(directory, "state.pmbackup");
    assert.equal((await client.backup({ out })).bytes, readFileSync(out).length);
    const follower = cluster.adminAddresses.filter((one) => one !== address[0]);
    const viaFollower = new AdminClient({
      address: [...follower, ...address],
      identity: cluster.identityFile,
    });
    const answers = await viaFollower.exercise([new Uint8Array(1), new Uint8Array(20_000)]);
    assert.deepEqual(
      answers.map(({ kind }) => kind),
      ["applied", "refused"],
    );

    const seen: string[] = [];
    for await (const event of client.watch({ group: GROUP, signal: AbortSignal.timeout(180_000) })) {
      if (event.kind === "started" && cluster.exited(leader) !== null) {
        await cluster.kill(leader);
        await client.hold({ group: GROUP, reason: "after the leader" });
        await client.resume({ group: GROUP });
      }
      if (event.kind !== "audit" || !["hold", "resume"].includes(event.record.kind)) continue;
      if (seen.push(event.record.message) === 2) break;
    }
    const { records } = await client.history({ group: GROUP });
    assert.match(seen[0] ?? "", /after the leader/);
    assert.deepEqual(
      seen,
      records
        .filter(({ kind }) => kind === "hold" || kind === "resume")
        .slice(-2)
        .map(({ message }) => message),
    );
    await cluster.destroy();
  });

  it("an empty repository gets a partition test, and its job runs in a fresh checkout", async (test) => {
    if (skipped(test)) return;
    assert.match(await follow("Partition tests in your CI"), /20 of 20 +expect primary b/);
    const checkout = join(directory, "checkout");
    await shell(`git checkout-index --all --prefix=${checkout}/`);
    const read = (file: string) => parse(readFileSync(join(checkout, file), "utf8"));
    const steps: { run?: string; with?: { path?: string } }[] = read(".github/workflows/failover.yml").jobs
      .rehearse.steps;
    const { script, artifacts } = read(".gitlab-ci.yml").failover;
    assert.deepEqual(
      steps.flatMap((step) => step.run ?? []),
      script,
      "both jobs run the same",
    );
    assert.deepEqual(
      steps.flatMap((step) => step.with?.path ?? []),
      artifacts.paths,
    );
    await shell(script.join("\n").replace("--seeds 20", "--seeds 1"), checkout);
    assert.deepEqual(readdirSync(join(checkout, artifacts.paths[0])), ["junit.xml", "site-a-cut-off.html"]);
    assert.match(readFileSync(join(checkout, artifacts.reports.junit), "utf8"), /tests="2" failures="0"/);
  });

  it("a test of the user's own rehearses", async (test) => {
    if (skipped(test)) return;
    assert.match(await follow("Rehearse in a test of your own"), /pass 1\n/);
  });

  it("no example is left out, the types fit them, and the documented files can be imported", async (test) => {
    if (skipped(test)) return;
    assert.deepEqual(
      examples.filter(({ section }) => !done.has(section)),
      [],
    );
    const flags = "--noEmit --strict --allowJs --checkJs --module nodenext --types node --skipLibCheck";
    await shell(`echo 'import { AdminClient } from "pointsman";
      // @ts-expect-error: the site is missing
      await new AdminClient().switchover({ group: "shop" });' > wrong.mts
      ${ROOT}node_modules/.bin/tsc ${flags} *.mjs wrong.mts`);
    await shell(`node --input-type=module -e '
      import { createRequire } from "node:module";
      const require = createRequire(process.cwd() + "/");
      require("pointsman/package.json");
      require.resolve("pointsman/proto/pointsman/v1/admin.proto");'`);
  });
});
