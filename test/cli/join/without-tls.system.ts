/** A cluster without TLS cannot invite, and gets nothing from `join`. */
import { createPublicKey } from "node:crypto";
import { test } from "node:test";
import { newToken } from "../../../src/cli/join/token.js";
import { AdminClient } from "../../../src/client/admin-client.js";
import { newKey } from "../../../src/io/tls/issue.js";
import { until } from "../../support/until.js";
import { run } from "../command.js";
import { document, startWitness } from "../run-fixture.js";
import { refused } from "./fixture.js";

test("both commands say that TLS is missing", async () => {
  const { file, data, admin } = await document("plain");
  const address = `127.0.0.1:${admin}`;
  startWitness(file, data);
  await until("it leads", async () => (await new AdminClient({ address }).members()).logVersion >= 11);
  refused(await run(["invite", "witness", "-a", address]), /needs TLS: switch it on/);
  const token = newToken(createPublicKey(newKey()), "run-test", Date.now());
  refused(await run(["join", address, token, "--out", `${data}-new`]), /no witness answers with TLS/);
});
