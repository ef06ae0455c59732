/** The keys of a `grpc` check. */
import { z } from "zod";
import { shortOr } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { hostPort, leaf, Malformed, TEXT } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { addressOf, buildTls, type CheckConfig, tlsKey } from "../config.js";
import type { GrpcProbe } from "./spec.js";

const schema = describe(
  shortOr(
    hostPort().transform((address) => ({ address })),
    z.strictObject({
      address: describe(hostPort(), "A server with the service `grpc.health.v1.Health`."),
      service: optional(
        leaf(
          "the name of a service, such as shop.v1.Orders",
          (value) => (typeof value === "string" ? value : new Malformed("is not text", "Put it in quotes.")),
          TEXT,
        ),
        "The service to ask about.",
        { defaultText: "the whole server" },
      ),
      tls: tlsKey,
    }),
  ),
  "Up when the [gRPC health service](reference/checks.md#grpc-and-dns) says `SERVING`.",
);

export const grpc: CheckConfig<GrpcProbe, typeof schema> = {
  schema,
  build: ({ address, service = "", tls }: Long<typeof schema, "service">) => ({
    kind: "grpc",
    ...addressOf(address),
    service,
    tls: tls ? buildTls(tls) : null,
  }),
};
