/** The keys of a `grpc` check. */
import { z } from "zod";
import { shortOr } from "../../../schema/combine.js";
import { hostPort, leaf, Refused, TEXT } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { addressOf, buildTls, type CheckConfig, tlsSchema } from "../config.js";
import type { GrpcProbe } from "./spec.js";

const schema = shortOr(
  hostPort().transform((address) => ({ address })),
  z.strictObject({
    address: hostPort(),
    service: leaf(
      "the name of a service, such as shop.v1.Orders",
      (value) => (typeof value === "string" ? value : new Refused("is not text", "Put it in quotes.")),
      TEXT,
    ).optional(),
    tls: tlsSchema.optional(),
  }),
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
