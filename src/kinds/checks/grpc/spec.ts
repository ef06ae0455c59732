/** How a `grpc` check is stored. */
import { count, orNull, text } from "../../../core/model/log/shape.js";
import { addressText } from "../../spec.js";
import { type CheckSpec, type ProbeTls, probeTls } from "../spec.js";

/** The standard health service of gRPC, `grpc.health.v1.Health/Check`. */
export interface GrpcProbe {
  readonly kind: "grpc";
  readonly host: string;
  readonly port: number;
  /** Empty: the server as a whole. */
  readonly service: string;
  readonly tls: ProbeTls | null;
}

export const grpc: CheckSpec<GrpcProbe> = {
  since: 5,
  fields: { host: text, port: count, service: text, tls: orNull(probeTls) },
  describe: (check) => `grpc ${addressText(check)}`,
  host: ({ host }) => host.toLowerCase(),
  mayOverlap: true,
  startsProcess: false,
};
