/** The keys of an `icmp` check. */
import { isIP } from "node:net";
import { readHostPort } from "../../../io/net/host-port.js";
import { describe } from "../../../schema/describe.js";
import { leaf, Malformed, TEXT } from "../../../schema/values.js";
import type { CheckConfig } from "../config.js";
import type { IcmpProbe } from "./spec.js";

const schema = describe(
  leaf(
    "an address or a host name, such as 10.1.0.1",
    (value) => {
      const written = typeof value === "string" ? value : "";
      const found = readHostPort(isIP(written) === 6 ? `[${written}]:1` : `${written}:1`);
      if (typeof found !== "string") return found.host;
      return new Malformed("is not a host", "Write an address or a name, without a port.");
    },
    TEXT,
  ),
  "Up when the host answers a [ping](reference/checks.md#ping).",
);

export const icmp: CheckConfig<IcmpProbe, typeof schema> = {
  schema,
  build: (host) => ({ kind: "icmp", host }),
};
