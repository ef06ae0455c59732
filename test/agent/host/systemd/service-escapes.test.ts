/** Which commands of a unit leave its control group. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { escapeProblems } from "../../../../src/agent/host/systemd/service-escapes.js";
import { readUnit } from "../../../../src/agent/host/systemd/systemctl.js";

function problemsOf(command: string, property = "ExecStart"): string {
  return escapeProblems(readUnit(`${property}={ path=x ; argv[]=${command} ; ignore_errors=no }`)).join("\n");
}

test("a container or a session is found anywhere in a command", () => {
  for (const [command, expected] of [
    ["/usr/bin/docker run shop", /Docker.*`docker kill`/],
    ["/usr/local/bin/docker-compose -f shop.yaml up", /Docker/],
    ["/bin/sh -c cd /srv && exec docker compose up", /Docker/],
    ["/bin/sh -c docker rm shop;docker start -a shop", /Docker/],
    ["/usr/bin/env A=1 nerdctl run shop", /containerd.*`nerdctl kill`/],
    ["/usr/bin/podman run --cgroups=no-conmon --rm -d shop", /--cgroups=split/],
    ["/usr/bin/podman start shop", /--cgroups=split/],
    ["/usr/bin/podman kube play shop.yaml", /--cgroups=split/],
    ["/bin/sh -c podman run --cgroups=split a & podman run b", /--cgroups=split/],
    ["/sbin/runuser -l shop -c work", /runuser -l.*session/],
    ["/sbin/runuser - shop -c work", /session/],
    ["/bin/sh -c su shop -c work", /session/],
    ["/usr/bin/sudo -iu shop work", /session/],
    ["/usr/bin/systemd-run --scope work", /systemd-run/],
  ] as const)
    assert.match(problemsOf(command), expected, command);
  for (const property of ["ExecStartPre", "ExecStartPost"])
    assert.match(problemsOf("/usr/bin/docker run -d shop", property), /Docker/);
});

test("a command that stays in the unit gets no warning", () => {
  for (const command of [
    "/usr/bin/podman run --name shop --cgroups=split -d shop",
    "/usr/bin/podman run --cgroups disabled shop",
    "/bin/sh -c docker pull shop && worker run",
    "/usr/bin/docker rm -f start-page",
    "/usr/sbin/runuser -u shop -- worker -l debug",
    "/opt/docker/bin/worker run",
    "/usr/bin/worker --driver=docker run",
    "/usr/bin/gosu shop worker",
  ])
    assert.equal(problemsOf(command), "", command);
});
