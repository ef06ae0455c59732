/** Mistakes in the examples that their tools' own syntax checks accept. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { test } from "node:test";
import { parse, parseAllDocuments } from "yaml";

const at = (file: string): URL => new URL(`../../../${file}`, import.meta.url);
const textOf = (file: string): string => readFileSync(at(file), "utf8");

test("every image and package in the examples has the package's version", () => {
  const { version } = JSON.parse(textOf("package.json"));
  const named = readdirSync(at("examples"), { recursive: true })
    .map((file) => `examples/${file}`)
    .filter((file) => statSync(at(file)).isFile())
    .flatMap((file) =>
      [...textOf(file).matchAll(/pointsman(?:[-_@:=]v?|, newTag: )(\d+\.\d+\.\d+)/g)].map(([, found]) => [
        file,
        found,
      ]),
    );
  assert.notEqual(named.length, 0);
  assert.deepEqual(
    named.filter(([, found]) => found !== version),
    [],
  );
});

test("one Compose service builds the image, and the others wait for it", () => {
  const { certificates, ...others } = parse(textOf("docker-compose.yml"), { merge: true }).services;
  assert.equal(certificates.build, ".");
  const waits = (name: string): boolean =>
    name === "certificates" || Object.keys(others[name].depends_on ?? {}).some(waits);
  for (const name of Object.keys(others)) {
    const { build, image } = others[name];
    assert.deepEqual([build, image, waits(name)], [undefined, certificates.image, true], name);
  }
});

test("the GitLab pipeline checks a merge request that gets no protected variable", () => {
  const { check } = parse(textOf("examples/pipeline/gitlab-ci.yml"));
  // GitLab leaves a job without rules out of merge request pipelines.
  assert.deepEqual(check.rules?.[0], { if: '$CI_PIPELINE_SOURCE == "merge_request_event"' });
});

test("the first port of the Kubernetes service, which some balancers check, is not fenced", () => {
  const documents = parseAllDocuments(textOf("examples/kubernetes/shop/shop.yaml")).map((one) => one.toJS());
  const [first] = documents.find(({ kind }) => kind === "Service").spec.ports;
  assert.equal(first.name, "health");
  for (const site of ["a", "b"])
    assert.notEqual(
      parse(textOf(`examples/kubernetes/${site}/agent.yaml`)).groups.shop.ports.tcp,
      first.port,
    );
});
