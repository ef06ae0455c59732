/** The keys of an `nginx` balancer. */
import { z } from "zod";
import { describe, optional } from "../../../schema/describe.js";
import { filePath } from "../../../schema/values.js";
import { type BalancerKindConfig, buildServers, serversSchema } from "../config.js";
import type { NginxConfig } from "./driver.js";

const PID_FILE = "/run/nginx.pid";

const schema = describe(
  z.strictObject({
    file: describe(filePath, "The file that the agent writes. Include it in an `upstream` block."),
    config: optional(filePath, "nginx's main configuration file, if nginx runs with `-c`.", {
      defaultText: "nginx's own",
    }),
    pidFile: optional(filePath, "Where nginx writes the PID of its master process.", { default: PID_FILE }),
    servers: describe(
      serversSchema(
        /^(backup|weight=[1-9]\d{0,4}|(max_fails|max_conns)=\d{1,6}|fail_timeout=\d{1,6}[smh]?)$/,
        "backup, weight=2, max_fails=3, max_conns=100 or fail_timeout=10s",
      ),
      "For each site, its servers: IP address and port, then any of `backup`, `weight=N`, `max_fails=N`, `max_conns=N` and `fail_timeout=TIME`.",
    ),
  }),
  "Switches [nginx](guides/balancers.md#nginx) by rewriting an included file.",
);

export const nginx: BalancerKindConfig<NginxConfig, typeof schema> = {
  schema,
  build: ({ file, config = null, pidFile = PID_FILE, servers }, group) => ({
    kind: "nginx",
    group,
    servers: buildServers(servers),
    file,
    config,
    pidFile,
  }),
  resource: ({ file }) => file,
};
