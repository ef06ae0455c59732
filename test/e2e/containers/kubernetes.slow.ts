/** Follows docs/guides/kubernetes.md with real pods. It runs only inside `.ci/containers/with-kubernetes`. */
import assert from "node:assert/strict";
import { appendFileSync, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { expectTrueStatus } from "../../support/true-status.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";
import { act } from "../harness/act.js";
import { Clusters, SITES } from "../harness/containers/clusters.js";
import { Blocks, shellIn } from "../harness/containers/shell.js";
import { Visitor } from "../harness/containers/visitor.js";

const GUIDE = new Blocks("docs/guides/kubernetes.md");
const SLOWLY = { everyMs: 2000, timeoutMs: 300_000 };
const NODE = process.env["POINTSMAN_TEST_NODE"];

/** As much of CloudNativePG's resource as the hook touches. Nothing acts on it. */
const RESOURCE = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: clusters.postgresql.cnpg.io }
spec:
  group: postgresql.cnpg.io
  scope: Namespaced
  names: { kind: Cluster, plural: clusters }
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec: { type: object, properties: { replica: { type: object, properties: { primary: { type: string } } } } }`;

test("the example for Kubernetes", { skip: NODE === undefined && "run `.ci/long kubernetes`" }, async (t) => {
  const folder = scratchDirectory(t, "kubernetes");
  const copy = join(folder, "example");
  cpSync(join(THIS, "examples/kubernetes"), copy, { recursive: true });
  mkdirSync(join(folder, "bin"));
  symlinkSync(join(THIS, "dist/src/cli/main.js"), join(folder, "bin/pointsman"));
  const sh = shellIn(copy, { ...process.env, PATH: `${folder}/bin:${process.env["PATH"]}` });
  const edit = (file: string, from: string, to: string): void => {
    const text = readFileSync(join(copy, file), "utf8");
    assert.ok(text.includes(from), `${file} lacks ${from}`);
    writeFileSync(join(copy, file), text.replace(from, to));
  };
  const clusters = new Clusters(sh);
  await clusters.create(folder);
  const visitor = new Visitor({ a: "http://10.1.0.10:8080/", b: "http://10.2.0.10:8080/" });
  t.after(async () => {
    visitor.stop();
    const logs = SITES.map((site) => `kubectl --context ${site} logs -l app --all-containers --tail 5`);
    const facts = ["kubectl --context c exec witness-0 -- pointsman status", "kubectl get pods -A", ...logs];
    console.log(
      await shellIn(THIS, process.env)(facts.map((one) => `${one} 2>&1 || true`).join("\n")),
      visitor.turns,
    );
  });

  const pointsman = (site: string, words: string) =>
    sh(`kubectl --context ${site} exec witness-0 -- pointsman ${words}`);
  let turns = "";
  /** Waits until the site answers, and fails if any other has answered since the last call. */
  const serves = async (site: string): Promise<void> => {
    const since = performance.now();
    if (!turns.endsWith(site)) turns += site;
    const hasAnswered = () => visitor.turns.length >= turns.length && visitor.servedAt > since;
    await until(`site ${site} answers`, hasAnswered, { timeoutMs: SLOWLY.timeoutMs });
    assert.equal(visitor.turns, turns);
  };
  const settled = async (site: string): Promise<void> => {
    await serves(site);
    const isReady = async () => {
      const { groups, members } = JSON.parse(await pointsman("c", "status --json"));
      assert.equal(groups[0].readiness.state, "ready", JSON.stringify(groups[0].readiness));
      return groups[0].group.ticket.site === site && members.length === 3;
    };
    await until("the standby is ready", isReady, SLOWLY);
    for (const one of SITES)
      await sh(`kubectl --context ${one} rollout status statefulset/witness --timeout 5m`);
    const address = await sh("dig +short @10.3.0.53 www.gtm.example.com");
    assert.equal(address.trim(), site === "a" ? "10.1.0.10" : "10.2.0.10");
    await serves(site);
    const witnesses = Object.fromEntries(
      SITES.map((one) => [`w-${one}`, async () => JSON.parse(await pointsman(one, "status --json"))]),
    );
    const isServed = (): Promise<boolean> => serves(site).then(() => true);
    await expectTrueStatus("served", { groups: ["shop"], witnesses, isServed }, SLOWLY);
  };
  const moveTo = async (site: string): Promise<void> => {
    await pointsman("c", `switchover shop --to ${site} --wait`);
    await settled(site);
  };

  await act(t, "the guide's commands deploy it, and only site a ever answers", async () => {
    await sh(GUIDE.with("tls init"));
    await clusters.assignAddresses();
    await settled("a");
    assert.equal(await sh(`set +e\n${GUIDE.with("curl")}\necho $?`), "welcome\n7\n");
    await sh("kubectl --context a exec shop-0 -c agent -- pointsman agent check");
    await sh("kubectl --context a exec shop-0 -c agent -- node dist/src/cli/health-check.js");
  });
  await act(t, "a planned move", async () => {
    await sh(GUIDE.with("switchover"));
    await settled("b");
  });
  await act(t, "the primary's pod is killed, and its successor is a standby", async () => {
    // Otherwise the new pod might be up before the failover.
    await sh(`kubectl cordon node; kubectl --context b delete pod shop-0 --now`);
    await serves("a");
    await sh("kubectl uncordon node");
    await settled("a");
  });
  await act(t, "a site that is cut off stops before the other starts", async () => {
    await clusters.cutOff("a");
    await serves("b");
    await sh("curl --fail --max-time 10 http://10.1.0.10:8081/health");
    await clusters.heal();
    await settled("b");
  });
  await act(t, "a witness's pod is replaced, with its volume and without", async () => {
    await sh("kubectl --context b delete pod witness-0");
    await settled("b");
    await sh("kubectl --context c delete pvc/data-witness-0 pod/witness-0");
    const isRefused = async () => /other_disk/.test(await sh("kubectl --context c logs witness-0"));
    await until("the new pod has no vote", isRefused, SLOWLY);
    await sh(GUIDE.with("members replace"));
    await settled("b");
  });
  await act(t, "a second replica gets no lease, and the pods after it are not taken for it", async () => {
    await sh("kubectl --context b scale statefulset shop --replicas 2");
    const isCopy = async () => /agent b runs on two machines/.test(await pointsman("c", "status"));
    await until("it counts as a copy", isCopy, SLOWLY);
    await serves("b");
    await sh(
      "kubectl --context b scale statefulset shop --replicas 1; kubectl --context b wait --for delete pod/shop-1",
    );
    await settled("b");
    await moveTo("a");
    for (const _ of [1, 2]) {
      await sh(
        "kubectl --context b delete pod shop-0; sleep 1; kubectl --context b rollout status statefulset/shop",
      );
      await settled("a");
    }
    await moveTo("b");
  });
  await act(t, "the hook sets an operator's field at a promotion and a demotion", async () => {
    const atA = (text: string) => text.replaceAll("default", "site-a");
    await sh("kubectl apply -f -; kubectl wait --for condition=Established crd --all", RESOURCE);
    const object = { apiVersion: "postgresql.cnpg.io/v1", kind: "Cluster", metadata: { name: "db-a" } };
    await sh(
      "kubectl --context a apply -f -",
      JSON.stringify({ ...object, spec: { replica: { primary: "db-b" } } }),
    );
    await sh(atA(GUIDE.with("create role")));
    edit("witness/pointsman.yaml", "fence: agent", "fence: { agent: { promote: 30s } }");
    await sh(
      "kubectl --context c exec -i witness-0 -- pointsman config apply - --yes < witness/pointsman.yaml",
    );
    appendFileSync(join(copy, "a/agent.yaml"), atA(GUIDE.with("promote:")));
    appendFileSync(join(copy, "b/agent.yaml"), "    promote: { exec: [/bin/true] }\n");
    const pod = [
      "serviceAccountName: shop",
      "automountServiceAccountToken: true",
      // This cluster has no DNS.
      "hostAliases: [{ ip: 10.92.0.1, hostnames: [kubernetes.default.svc] }]",
    ];
    const patch = { apiVersion: "apps/v1", kind: "StatefulSet", metadata: { name: "shop" } };
    appendFileSync(
      join(copy, "a/kustomization.yaml"),
      `  - patch: '${JSON.stringify(patch).slice(0, -1)}, spec: { template: { spec: { ${pod.join(", ")} } } } }'\n`,
    );
    const roll = (site: string, sets: string) =>
      sh(`kubectl --context ${site} apply -k ${site}
        for set in ${sets}; do kubectl --context ${site} rollout status statefulset/$set --timeout 5m; done`);
    await roll("c", "witness");
    await roll("a", "witness shop");
    // This replaces the primary's pod, which the hold keeps from causing a failover.
    await pointsman("c", "hold shop --reason update");
    await roll("b", "witness shop");
    await serves("b");
    await until("site b is up", async () => !/DOWN/i.test(await pointsman("c", "status")), SLOWLY);
    await pointsman("c", "resume shop");
    await settled("b");

    const field = () => sh("kubectl --context a get clusters db-a -o 'jsonpath={.spec.replica.primary}'");
    assert.equal(await field(), "db-b", "a rehearsal changes nothing");
    await moveTo("a");
    assert.equal(await field(), "db-a");
    await moveTo("b");
    await until("site a is demoted", async () => (await field()) === "db-b", SLOWLY);
  });
  await act(
    t,
    "the hook refuses an outdated order, a misspelt field, and an object that is not allowed",
    async () => {
      const hook = (epoch: number, words: string) =>
        sh(`kubectl --context a exec shop-0 -c agent -- env POINTSMAN_EPOCH=${epoch} examples/hooks/kubernetes-field \
        set /apis/postgresql.cnpg.io/v1/namespaces/site-a/clusters/${words}`);
      await assert.rejects(hook(1, `db-a spec.replica.primary '"x"'`), /epoch 1 is outdated/);
      await assert.rejects(hook(99, `db-a spec.replica.primry '"x"'`), /unknown field/);
      await assert.rejects(hook(99, "db-a spec.replica.primary x"), /is not a single JSON value/);
      await assert.rejects(hook(99, "db-a#x spec.replica.primary null"), /is not that of an object/);
      await assert.rejects(hook(99, "db-a .spec.replica null"), /is not a list of names/);
      await assert.rejects(hook(99, `db-b spec.replica.primary '"x"'`), /answered 403/);
      assert.deepEqual(GUIDE.unused, []);
    },
  );
});
