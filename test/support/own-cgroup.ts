/** Where tests make control groups: below their own, so that `.ci/long` counts and ends what runs in them. */
import { existsSync, readFileSync } from "node:fs";

const MOUNT = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].find((path) =>
  existsSync(`${path}/cgroup.controllers`),
);

/** The folder of this process's control group. Undefined: the machine lacks cgroup v2. */
export const OWN_CGROUP: string | undefined =
  MOUNT && MOUNT + /^0::(.*)/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
