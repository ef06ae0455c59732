/** The keys of an `nginx` balancer. */
import { z } from "zod";
import { filePath } from "../../../schema/values.js";
import { type BalancerKindConfig, buildServers, serversSchema } from "../config.js";
import type { NginxConfig } from "./driver.js";

const schema = z.strictObject({
  file: filePath,
  config: filePath.optional(),
  pidFile: filePath.optional(),
  servers: serversSchema(
    /^(backup|weight=[1-9]\d{0,4}|(max_fails|max_conns)=\d{1,6}|fail_timeout=\d{1,6}[smh]?)$/,
    "backup, weight=2, max_fails=3, max_conns=100 or fail_timeout=10s",
  ),
});

export const nginx: BalancerKindConfig<NginxConfig, typeof schema> = {
  schema,
  build: ({ file, config = null, pidFile = "/run/nginx.pid", servers }, group) => ({
    kind: "nginx",
    group,
    servers: buildServers(servers),
    file,
    config,
    pidFile,
  }),
  resource: ({ file }) => file,
};
