/** A real witness that takes its Node.js for a weak one, or for a sound one. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/until.js";
import { start } from "./command.js";
import { askerOf, document } from "./run-fixture.js";

async function seenOn(node: string) {
  const { file, data, admin } = await document(node);
  const versions = { node: { value: node }, nghttp2: { value: "1.70.0" } };
  const pretend = encodeURIComponent(
    `Object.defineProperties(process.versions, ${JSON.stringify(versions)})`,
  );
  const witness = start(["run", "--config", file, "--witness", "w1", "--data", data], {
    NODE_OPTIONS: `--import=data:text/javascript,${pretend}`,
  });
  const ask = askerOf(admin);
  // Its targets are down, and once it knows that, nothing changes any more.
  await until("it has probed", async () => /(web +DOWN.*){2}/s.test((await ask("status", "-v")).output));
  return {
    verbose: await ask("status", "--verbose"),
    others: [await ask("status"), await ask("status", "--check")],
    log: witness.stdout() + witness.stderr(),
  };
}

test("a weak Node.js is named in the log and by --verbose, and changes no exit code", async () => {
  const [weak, sound] = [await seenOn("22.1.0"), await seenOn("22.24.0")];
  assert.match(weak.log, /node_http2.*Node\.js 22\.1\.0 .*fixed in 22\.24\.0/);
  assert.match(weak.verbose.output, /^! witness\/w1: Node\.js 22\.1\.0 .*firewall \[node_http2\]$/m);
  for (const text of [sound.log, sound.verbose.output, ...weak.others.map(({ output }) => output)])
    assert.doesNotMatch(text, /Node\.js/);
  const exits = ({ verbose, others }: typeof weak): unknown[] => [verbose, ...others].map(({ exit }) => exit);
  assert.deepEqual(exits(weak), exits(sound));
});
