/** The example hook for Kubernetes, against a real API server. Without nodes, the test sets the pods' status. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { selfSigned } from "../../support/https-server.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { atProvider, closedLab, PATH, PROVIDER, put, SECRET, TOOLS } from "../harness/providers/lab.js";
import { sandbox } from "../harness/providers/sandbox.js";
import { skipWithoutSystemd } from "../harness/tickets/systemd.js";

const options = { skip: skipWithoutSystemd() || skipWithout(`${TOOLS}/kube-apiserver`, "jq") };

test("kubectl-service refuses an outdated order, and a site without a ready pod", options, async (t) => {
  const lab = closedLab(t);
  const { ok, fails, folder } = await sandbox(t, lab, "kubectl-service");
  const cwd = scratchDirectory(t);
  const host = lab.address(PROVIDER);
  const { cert, key } = await selfSigned([host]);
  const tokens = `made-up,admin,1,system:masters\n${SECRET},witness,2\n`;
  for (const [name, text] of Object.entries({ cert, key, tokens })) put(join(cwd, name), text);
  const flags = `--etcd-servers=http://127.0.0.1:2379 --bind-address=${host} --advertise-address=${host}
    --tls-cert-file=cert --tls-private-key-file=key --token-auth-file=tokens --authorization-mode=RBAC
    --service-account-key-file=cert --service-account-signing-key-file=key --service-account-issuer=test
    --service-cluster-ip-range=10.96.0.0/24 --disable-admission-plugins=ServiceAccount`;
  lab.spawn(PROVIDER, "etcd", [], { cwd, env: { PATH }, stdio: "ignore" });
  lab.spawn(PROVIDER, "kube-apiserver", flags.split(/\s+/), { cwd, env: { PATH }, stdio: "ignore" });
  const cluster = { server: `https://${host}:6443`, "certificate-authority-data": btoa(cert) };
  const config = (token: string): string =>
    JSON.stringify({
      clusters: [{ name: "lab", cluster }],
      users: [{ name: "lab", user: { token } }],
      contexts: [{ name: "lab", context: { cluster: "lab", user: "lab" } }],
      "current-context": "lab",
    });
  put(join(folder, "kubeconfig"), config(SECRET));
  const admin = put(join(cwd, "admin"), config("made-up"));
  const kubectl = (line: string): Promise<string> =>
    atProvider(lab, ["kubectl", "--kubeconfig", admin, "-n", "shop", ...line.split(" ")]);
  const allow = async (verb: string, resource: string): Promise<void> => {
    await kubectl(`create role ${verb} --verb=${verb} --resource=${resource}`);
    await kubectl(`create rolebinding ${verb} --role=${verb} --user=witness`);
    await until("the role applies", () => kubectl(`auth can-i ${verb} ${resource} --as=witness`));
  };
  const READY = '{"status":{"conditions":[{"type":"Ready","status":"True"}]}}';
  const ready = (pod: string): Promise<string> =>
    kubectl(`patch pod ${pod} --subresource=status -p ${READY}`);

  await until("the API server is ready", () => kubectl("get --raw /readyz"), { everyMs: 1000 });
  await kubectl("create namespace shop");
  await kubectl("create service clusterip web --tcp=80");
  for (const [app, site] of ["web a", "web b", "other b"].map((pod) => pod.split(" ")))
    await kubectl(`run ${app}-${site} --image=none --labels=app=${app},site=${site}`);
  await Promise.all([ready("web-a"), ready("other-b"), allow("get", "services"), allow("list", "pods")]);
  await fails(/cannot patch/, "rehearse shop web", { VALUE: "b", EPOCH: 0 });
  await allow("patch", "services");
  await ok("rehearse shop web", { VALUE: "b", EPOCH: 0 });
  assert.equal(await ok("read shop web"), "(any site)");

  await ok("move shop web", { VALUE: "a", EPOCH: 9 });
  assert.equal(await fails(/no pod with app=web,site=b/, "move shop web", { VALUE: "b", EPOCH: 10 }), 75);
  assert.equal(await ok("read shop web"), "a");
  await ready("web-b");
  for (const ATTEMPT of [1, 2]) await ok("move shop web", { VALUE: "b", EPOCH: 10, ATTEMPT });
  assert.equal(await fails(/epoch 9 is outdated/, "move shop web", { VALUE: "a", EPOCH: 9 }), 1);
  assert.equal(await kubectl("get service web -o jsonpath={.spec.selector}"), '{"app":"web","site":"b"}');
  await fails(/not found/, "read shop missing");
});
