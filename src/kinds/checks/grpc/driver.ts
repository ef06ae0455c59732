/**
 * gRPC probe: one call of the standard health service, on a connection of its own
 * (https://github.com/grpc/grpc/blob/master/doc/health-checking.md).
 *
 * It does not use the gRPC library's client, which reports a refusal and a lost packet alike as UNAVAILABLE.
 */

import { connect as connectHttp2, type IncomingHttpHeaders } from "node:http2";
import type { Socket } from "node:net";
import { status } from "@grpc/grpc-js";
import { loadSync, type MethodDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { protoPath } from "grpc-health-check";
import type { ProbeResult } from "../../../core/model/observation.js";
import { GRPC_ANSWER_MAX } from "../../../io/limits/probes.js";
import { oneLine } from "../../../io/log/printable.js";
import { frameMessage, MessageReader } from "../../../io/net/grpc-frames.js";
import { formatHostPort } from "../../../io/net/host-port.js";
import { type Attempt, attempt, type ProbeOptions } from "../attempt.js";
import { connect } from "../connect.js";
import type { CheckDriver } from "../driver.js";
import { quote } from "../http/response.js";
import type { GrpcProbe } from "./spec.js";

type CheckMethod = MethodDefinition<
  { readonly service: string },
  object,
  object,
  { readonly status?: unknown }
>;

let check: CheckMethod | undefined;

/** Makes one call. Never rejects. */
function probeGrpc(spec: GrpcProbe, options: ProbeOptions): Promise<ProbeResult> {
  const where = formatHostPort(spec);
  let stage = `no ${spec.tls === null ? "" : "TLS "}connection to ${where}`;
  return attempt({ ...options, where, stage: () => stage }, (self) => {
    check ??= loadCheck();
    const method = check;
    connect(self, { ...spec, alpn: ["h2"] }, options, (socket) => {
      stage = `connected to ${where}, but no gRPC answer`;
      call(self, socket, spec, method);
    });
  });
}

function loadCheck(): CheckMethod {
  const definition = loadSync(protoPath, { enums: String, defaults: true });
  return (definition["grpc.health.v1.Health"] as ServiceDefinition)["Check"] as CheckMethod;
}

function call(self: Attempt, socket: Socket, spec: GrpcProbe, method: CheckMethod): void {
  const where = formatHostPort(spec);
  const who = spec.service === "" ? where : `${oneLine(spec.service, 80)} at ${where}`;
  const refuse = (text: string): void => self.end({ kind: "definite", rttMs: self.elapsedMs(), text });
  const broken = ({ message }: Error): void =>
    refuse(`${where} does not speak gRPC ${spec.tls === null ? "without" : "with"} TLS: ${oneLine(message)}`);
  const authority = formatHostPort({ host: spec.tls?.serverName ?? spec.host, port: spec.port });
  const session = connectHttp2(`${spec.tls === null ? "http" : "https"}://${authority}`, {
    createConnection: () => socket,
    settings: { enablePush: false },
  });
  self.onEnd(() => session.destroy());
  self.on(session, "error", broken);
  const stream = session.request({
    ":method": "POST",
    ":path": method.path,
    "content-type": "application/grpc",
    te: "trailers",
    "user-agent": "pointsman",
  });
  const reader = new MessageReader(GRPC_ANSWER_MAX);
  let health: unknown;
  const onStatus = (headers: IncomingHttpHeaders): void => {
    const code = headers["grpc-status"];
    if (code === undefined) return;
    if (code !== "0") {
      const details = quote(String(headers["grpc-message"] ?? "").replaceAll("%20", " "));
      refuse(`gRPC error ${status[Number(code)] ?? quote(String(code))} from ${who}: ${details}`);
    } else if (health === "SERVING")
      self.end({ kind: "ok", rttMs: self.elapsedMs(), text: `${who} is SERVING` });
    else if (health === "UNKNOWN")
      self.end({
        kind: "failed",
        text: `${who} says UNKNOWN: make it report SERVING or NOT_SERVING`,
        ran: true,
      });
    else refuse(health === undefined ? `${who} sent no health status` : `${who} is ${health}`);
  };
  self.on(stream, "error", broken);
  self.on(stream, "response", (headers: IncomingHttpHeaders) => {
    if (Number(headers[":status"]) === 200) onStatus(headers);
    else refuse(`HTTP ${headers[":status"]} from ${where}, expected a gRPC answer`);
  });
  self.on(stream, "data", (piece: Buffer) => {
    try {
      reader.read(piece, (message) => {
        if (health !== undefined) throw new Error("more than one message");
        health = method.responseDeserialize(message).status;
      });
      if (reader.error === null) return;
    } catch {
      // Whatever is wrong with the bytes, the target sent them.
    }
    refuse(`the answer from ${where} is not a health status`);
  });
  self.on(stream, "trailers", onStatus);
  self.on(stream, "close", () => refuse(`${where} ended the call without a gRPC status`));
  stream.end(frameMessage(method.requestSerialize({ service: spec.service })));
}

export const grpc: CheckDriver<GrpcProbe> = { run: probeGrpc };
