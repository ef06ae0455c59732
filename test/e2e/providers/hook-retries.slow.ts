/** Which failures the example hooks have retried: the real tools against a mock, in a network without a route out. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { skipWithout } from "../../support/programs.js";
import {
  atProvider,
  closedLab,
  example,
  hookIn,
  PROVIDER,
  put,
  SECRET,
  TOOLS,
} from "../harness/providers/lab.js";

const skip = skipWithoutNetns() || skipWithout(`${TOOLS}/aws`, `${TOOLS}/kubectl`, "psql");
/** The path begins with the status and the code to answer with. */
const MOCK = `require("http").createServer((request, answer) => {
  const [, status, code] = request.url.split("/");
  if (status === "cut") return request.socket.destroy();
  answer.writeHead(+status).end("<Response><Errors><Error><Code>" + code + "</Code></Error></Errors></Response>");
}).listen(5000, "127.0.0.1", () => console.log("ready"))`;
const EXIT_CODES = Object.entries({
  "http://127.0.0.1:5001": 75,
  "http://127.0.0.1:5000/cut": 75,
  "http://127.0.0.1:5000/503/RequestLimitExceeded": 75,
  "http://127.0.0.1:5000/403/UnauthorizedOperation": 1,
});

async function startMock(t: TestContext): Promise<(code: number, line: string) => Promise<void>> {
  const lab = closedLab(t);
  const mock = lab.spawn(PROVIDER, process.execPath, ["-e", MOCK], { stdio: "pipe" });
  await once(mock.stdout ?? mock, "data");
  return async (code, line) => {
    const script = `POINTSMAN_VALUE=b POINTSMAN_TO=b POINTSMAN_EPOCH=1 ${line} 2>&1; echo $?`;
    assert.match(await atProvider(lab, ["sh", "-c", script]), new RegExp(`.\\n${code}$`));
  };
}

test("the AWS hooks ask for a retry unless they were refused", { skip }, async (t) => {
  const [exitsWith, folder] = [await startMock(t), scratchDirectory(t)];
  const key = `aws_access_key_id = made-up\naws_secret_access_key = ${SECRET}`;
  for (const [url, code] of EXIT_CODES) {
    put(
      join(folder, "aws.conf"),
      `[default]\nregion = eu-west-1\nmax_attempts = 1\nendpoint_url = ${url}\n${key}\n`,
    );
    await exitsWith(code, `${hookIn(folder, "aws-address")} move eipalloc-0`);
    await exitsWith(code, `${hookIn(folder, "aws-route")} read rtb-0 10.99.0.1/32`);
  }
});

test("kubectl-service asks for a retry unless it was refused", { skip }, async (t) => {
  const [exitsWith, folder] = [await startMock(t), scratchDirectory(t)];
  // kubectl itself retries a cut connection for about a minute.
  for (const [server, code] of EXIT_CODES.filter(([url]) => !url.endsWith("cut"))) {
    const config = {
      clusters: [{ name: "lab", cluster: { server } }],
      contexts: [{ name: "lab", context: { cluster: "lab" } }],
      "current-context": "lab",
    };
    put(join(folder, "kubeconfig"), JSON.stringify(config));
    await exitsWith(code, `${hookIn(folder, "kubectl-service")} move shop web`);
  }
});

test("postgresql-drain asks for a retry if it cannot connect", { skip }, async (t) => {
  const [exitsWith, folder] = [await startMock(t), scratchDirectory(t)];
  const hook = example("hooks/postgresql-drain")
    .replace(/10\.\d\.0\.10/g, "127.0.0.1")
    .replaceAll("/etc/pointsman", folder);
  await exitsWith(75, put(join(folder, "drain"), hook, 0o755));
});
