/** `pointsman run` as a real process: switches between real services, and SIGHUP. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:net";
import { it } from "node:test";
import { freePort } from "../support/ports.js";
import { until } from "../support/until.js";
import { MAIN } from "./command.js";
import { askerOf, document, startWitness } from "./run-fixture.js";

/** A service that lets everybody in and says nothing. */
async function serve(port: number): Promise<{ port: number; server: Server }> {
  const server = createServer((socket) => socket.on("error", () => socket.destroy()).end()).unref();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return { port, server };
}

it("moves to no site that fails its check for promotion, until it passes or a person answers for it", async () => {
  const { file, data, admin } = await document("checks");
  const [a, b] = [await serve(await freePort()), await serve(await freePort())];
  const web = (at: typeof a): string => `web: { tcp: "127.0.0.1:${at.port}" }`;
  const fresh = `${file}.fresh`;
  const [head] = (await readFile(file, "utf8")).split("groups:");
  await writeFile(
    file,
    `${head}groups:
  shop:
    fence: none
    stability: 0s
    holdDown: 0s
    sites:
      a: { targets: { ${web(a)} } }
      b: { targets: { ${web(b)}, lag: { exec: [test, -e, ${fresh}], required: promotion } } }
`,
  );
  const run = startWitness(file, data);
  const ask = askerOf(admin);
  const told = (what: RegExp): Promise<boolean> =>
    until(`the status matches ${what}`, async () => what.test((await ask("status", "--verbose")).output), {
      everyMs: 200,
    });
  await told(/GROUP shop +primary a/);
  await told(/lag \(for promotion\) +DOWN/);
  await new Promise((resolve) => a.server.close(resolve));
  await told(/no_candidate/);
  const explain = await ask("explain", "shop");
  assert.match(explain.output, /site b fails its checks for promotion \(lag is seen down by w1\)/);
  assert.match(explain.output, /pointsman switchover shop --to b --despite-checks/);
  const refused = await ask("switchover", "shop", "--to", "b");
  assert.equal(refused.exit, 1, refused.output);
  assert.match(refused.output, /--despite-checks.*not_eligible/s);
  const forced = await ask("switchover", "shop", "--to", "b", "--primary-down");
  assert.match(forced.output, /fails its checks for promotion.*not_eligible/s);
  const moved = await ask("switchover", "shop", "--to", "b", "--despite-checks", "--wait");
  assert.equal(moved.exit, 0, moved.output);
  const history = await ask("history", "shop");
  assert.match(history.output, /, by .*, although site b fails its checks for promotion/);
  // Back at a by hand; then a fails once more, and b has caught up.
  const again = await serve(a.port);
  await told(/^ +a +up/m);
  const needless = await ask("switchover", "shop", "--to", "a", "--primary-down", "--wait");
  assert.equal(needless.exit, 1, needless.output);
  assert.match(needless.output, /do not see site b as down/);
  assert.equal((await ask("switchover", "shop", "--to", "a", "--wait")).exit, 0);
  await writeFile(fresh, "");
  await told(/lag \(for promotion\) +up/);
  await new Promise((resolve) => again.server.close(resolve));
  await told(/GROUP shop +primary b/);
  b.server.close();
  run.child.kill("SIGTERM");
  assert.equal(await run.exit, 0, run.output());
});

it("ends in good order when its terminal goes away, as on SIGTERM", async (t) => {
  const { file, data } = await document("hangup");
  const line = `exec "${process.execPath}" "${MAIN}" run --config ${file} --witness w1 --data ${data} > ${file}.log`;
  const terminal = spawn("script", ["-qc", line, "/dev/null"]);
  t.after(() => terminal.kill());
  const logs = (words: RegExp) =>
    until(`${words} is logged`, async () => words.test(await readFile(`${file}.log`, "utf8")));
  await logs(/witness started/);
  terminal.kill("SIGKILL");
  await logs(/stopping: SIGHUP.*"stopped"/s);
});
