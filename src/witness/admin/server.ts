/**
 * The admin server of a witness: the service pointsman.v1.Admin, the standard health service, and reflection,
 * on one port and on the local socket.
 *
 * It knows nothing about Raft or policy: requests go to an `AdminBackend`, and responses come back as data
 * (core/model/admin.ts). calls.ts holds the handlers and watch.ts the event stream. In protocol/admin, methods.ts
 * lists the methods with their roles and codecs, and grpc-status.ts maps refusals. The client is client/connection.ts.
 *
 * Health: "" (the process) and "pointsman.v1.Admin" follow `setServing`, for load balancers and orchestrators.
 */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { createServer, type Server as NetServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import {
  logVerbosity,
  type Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerOptions,
  type ServerWritableStream,
  setLogVerbosity,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { loadSync, type PackageDefinition } from "@grpc/proto-loader";
import { ReflectionService } from "@grpc/reflection";
import { HealthImplementation, protoPath as healthProtoPath } from "grpc-health-check";
import descriptor, { type IDescriptorProto } from "protobufjs/ext/descriptor/index.js";
import { withDeadline } from "../../io/deadline.js";
import {
  ADMIN_ANSWER_BYTES,
  ADMIN_CONNECTIONS_MAX,
  ADMIN_REQUEST_BYTES,
  FIRST_REQUEST_MS,
} from "../../io/limits/tcp-ports.js";
import { TcpListener } from "../../io/listener/listener.js";
import type { StructuredLog } from "../../io/log/levels.js";
import { Logins } from "../../io/tls/logins.js";
import { ADMIN_SERVICE, adminPackage, adminService } from "../../protocol/admin/proto.js";
import { parseAddress } from "../../protocol/transport/address.js";
import { authorizing, type CheckCaller } from "./authorize.js";
import { GuardedServer } from "./call-limits.js";
import { type AdminBackend, AdminCalls } from "./calls.js";
import { listenError } from "./error.js";
import { JoinRelay } from "./join-relay.js";

export type { StructuredLog } from "../../io/log/levels.js";
export type { AdminBackend } from "./calls.js";

const OPTIONS: ServerOptions = {
  "grpc.max_receive_message_length": ADMIN_REQUEST_BYTES,
  "grpc.max_send_message_length": ADMIN_ANSWER_BYTES,
  "grpc.max_concurrent_streams": 256,
  // Detects vanished clients within half a minute, so that their watches end.
  "grpc.keepalive_time_ms": 20_000,
  "grpc.keepalive_timeout_ms": 10_000,
};

const LAST_BYTES_MS = 100;

/** A running admin server. */
export interface AdminServer {
  /** The port that it listens on (the one given, or the one chosen for port 0). */
  readonly port: number;
  /** What the health service answers from now on. */
  setServing(healthy: boolean): void;
  /**
   * Refuses new calls, ends the watches with `stopping`, waits up to `graceMs` for calls in progress, then closes all
   * connections. Never rejects; a second call waits for the first.
   */
  close(graceMs: number): Promise<void>;
}

/** Linux truncates longer socket paths. Unit: bytes. */
const PATH_BYTES_MAX = 107;

const { FileDescriptorProto } = descriptor;

/** Starts to listen on `address` ("host:port"); throws `AdminServerError` when that fails. */
export async function startAdminServer(options: {
  readonly address: string;
  readonly backend: AdminBackend;
  readonly log: StructuredLog;
  readonly version: string;
  /** Absent: there is no TLS, and everybody may do everything. */
  readonly logins?: Logins;
  /** The local socket, and the name recorded for its callers; absent: there is none. */
  readonly local?: { readonly path: string; readonly name: string };
}): Promise<AdminServer> {
  const { address, backend, log, version, local, logins = new Logins(null, log) } = options;
  const { endpoint } = logins;
  quietGrpc();
  const listener: TcpListener = new TcpListener({
    port: "admin",
    connectionsMax: ADMIN_CONNECTIONS_MAX,
    authTimeoutMs: FIRST_REQUEST_MS,
    // Anybody can make a request.
    remembers: false,
    log,
    nowMs: () => performance.now(),
    tls: endpoint === null ? undefined : { files: endpoint.files, protocol: "h2", minVersion: "TLSv1.2" },
    serve: (socket) => serveRemote(socket),
  });
  const relay = new JoinRelay(backend, logins, (remote) => listener.proofOf(remote));
  const calls = new AdminCalls(backend, log, version, endpoint?.mode ?? null, relay);
  const health = new HealthImplementation({ "": "NOT_SERVING", [ADMIN_SERVICE]: "NOT_SERVING" });
  const reflection = new ReflectionService(describedFiles(adminPackage(), loadSync(healthProtoPath)));
  const servers: Server[] = [];

  /** Returns a function that hands a connection to the new server. */
  function addServer(check: CheckCaller): (socket: Socket) => void {
    const server = new GuardedServer(
      { ...OPTIONS, interceptors: [authorizing(check)] },
      {
        onRequest: (remote) => listener.identified(remote),
        drop: (remote) => listener.drop(remote),
        onFault: (remote, thrown) =>
          log.error(
            { err: thrown, remote },
            `a request from ${remote} could not be processed: ${String(thrown)}`,
          ),
      },
    );
    server.addService(adminService(), calls.handlers);
    addHealth(health, server);
    addReflection(reflection, server);
    servers.push(server);
    const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    return (socket) => injector.injectConnection(socket);
  }

  const serveRemote = addServer((remote, authorization, needed) =>
    logins.check(
      { port: "admin", address: remote.replace(/:\d+$/, ""), proof: listener.proofOf(remote), authorization },
      needed,
    ),
  );
  const port = await listenAt(listener, address);
  log.info({ address, port }, "admin API is listening");
  // It needs its own server: gRPC reports its clients as "unknown", like TCP clients that have just disconnected.
  const localListener =
    local &&
    (await listenLocally(
      local.path,
      addServer(() => ({ kind: "caller", name: local.name, role: "admin" })),
    ).catch((error: Error) =>
      log.warn(
        { code: "admin_socket" },
        `there is no local socket at ${local.path} (${error.message}): this witness can only be reached at ${address}`,
      ),
    ));
  let closing: Promise<void> | null = null;

  function setServing(healthy: boolean): void {
    const status = healthy && closing === null ? "SERVING" : "NOT_SERVING";
    health.setStatus("", status);
    health.setStatus(ADMIN_SERVICE, status);
  }

  async function shutDown(graceMs: number): Promise<void> {
    void listener.stop();
    localListener?.close();
    // Its callback is unreliable: it fires at once on Node 24, and never while a client watches the health service.
    // So wait for our own calls instead, plus a moment for their last bytes.
    for (const server of servers) server.tryShutdown(() => {});
    const drained = calls.drain().then(() => sleep(LAST_BYTES_MS));
    await withDeadline(drained, graceMs, null);
    for (const server of servers) server.forceShutdown();
    await listener.close();
  }

  return {
    port,
    setServing,
    close(graceMs) {
      closing ??= shutDown(graceMs);
      setServing(false);
      return closing;
    },
  };
}

/**
 * grpc-js logs failures to stderr in its own format, among our JSON lines, and everything it logs is also returned as
 * an error with a code. Set GRPC_VERBOSITY to turn it back on for debugging.
 */
function quietGrpc(): void {
  if (process.env["GRPC_VERBOSITY"] === undefined) setLogVerbosity(logVerbosity.NONE);
}

/**
 * The health service remembers every name that was ever watched. Map all unknown names to one, so that clients cannot
 * fill memory with names.
 */
function addHealth(health: HealthImplementation, server: Server): void {
  addWith(health, server, "watch", (call: ServerWritableStream<{ service: string }, unknown>) => {
    const { request } = call;
    if (request.service !== "" && request.service !== ADMIN_SERVICE) request.service = "?";
  });
}

/** The reflection service keeps responding even if nobody reads. Pause its streams while responses are unread. */
function addReflection(reflection: ReflectionService, server: Server): void {
  addWith(reflection, server, "ServerReflectionInfo", (call: ServerDuplexStream<unknown, unknown>) => {
    call.on("data", () => {
      if (call.writableNeedDrain) call.pause();
    });
    call.on("drain", () => call.resume());
  });
}

/** Adds a library's service, running `first` on each call of one method before the library handles it. */
function addWith<Call>(
  service: { addToServer(server: Server): void },
  server: Server,
  method: string,
  first: (call: Call) => void,
): void {
  const addService: Server["addService"] = (definition, handlers) => {
    const serve = handlers[method] as unknown as (call: Call) => void;
    server.addService(definition, {
      ...handlers,
      [method]: (call: Call) => {
        first(call);
        serve(call);
      },
    } as unknown as UntypedServiceImplementation);
  };
  service.addToServer({ addService } as Server);
}

/** Listens on every address that the host has, as a client may try any of them; resolves with the port. */
async function listenAt(listener: TcpListener, address: string): Promise<number> {
  try {
    const { host, port } = parseAddress(address, "admin", true);
    let chosen = port;
    let failure: unknown = null;
    let isOpen = false;
    for (const found of await lookup(host, { all: true })) {
      try {
        chosen = await listener.listen({ host: found.address, port: chosen });
        isOpen = true;
      } catch (thrown) {
        failure ??= thrown;
      }
    }
    if (!isOpen) throw failure;
    return chosen;
  } catch (thrown) {
    throw listenError(thrown, address);
  }
}

/**
 * Listens on the Unix socket in the data directory, which gives access without a certificate, token or correct clock.
 *
 * Node cannot tell which user connected, so the file mode controls access: only the witness's user and root get in.
 * This process must have locked the directory. Rejects if it cannot listen.
 */
async function listenLocally(path: string, serve: (socket: Socket) => void): Promise<NetServer> {
  if (Buffer.byteLength(path) > PATH_BYTES_MAX)
    throw new Error(`the path is longer than ${PATH_BYTES_MAX} bytes`);
  // A witness that was killed leaves it behind.
  await rm(path, { force: true });
  const server = createServer((socket) => serve(socket.on("error", () => {})));
  // A later chmod would leave it briefly open, and an older data directory may be accessible to everyone.
  const umask = process.umask(0o077);
  try {
    server.listen(path);
  } finally {
    process.umask(umask);
  }
  await once(server, "listening");
  return server.on("error", () => {});
}

/**
 * The files that define our services, as the reflection service hands them to clients such as grpcurl.
 * Returns each file once, by name, in the form that `ReflectionService` takes.
 */
function describedFiles(...packages: readonly PackageDefinition[]): PackageDefinition {
  // Every message carries the files that define it, and reflection would parse them again for each one.
  const files = new Set(packages.flatMap((definitions) => Object.values(definitions).flatMap(filesOf)));
  const described: Record<string, { readonly fileDescriptorProtos: readonly Buffer[] }> = {};
  for (const bytes of files) {
    const file = FileDescriptorProto.decode(bytes) as unknown as {
      readonly name: string;
      readonly messageType: readonly IDescriptorProto[];
    };
    if (file.name in described) continue;
    for (const message of file.messageType) nameMapEntries(message);
    described[file.name] = { fileDescriptorProtos: [Buffer.from(FileDescriptorProto.encode(file).finish())] };
  }
  // Reflection reads nothing else of a definition.
  return described as unknown as PackageDefinition;
}

function filesOf(definition: PackageDefinition[string]): readonly Buffer[] {
  const files: unknown = definition["fileDescriptorProtos"];
  return Array.isArray(files) ? (files as Buffer[]) : [];
}

/**
 * A map is described as a list of entries, whose type has a name that the language prescribes: `StatusesEntry` for the
 * field `statuses`. protobufjs leaves out the `Entry`, and strict clients refuse the whole file.
 */
function nameMapEntries(message: IDescriptorProto): void {
  for (const nested of message.nestedType ?? []) {
    nameMapEntries(nested);
    if (nested.options?.mapEntry !== true) continue;
    const field = message.field?.find(({ typeName }) => typeName === nested.name);
    if (field?.name === undefined) continue;
    nested.name = `${field.name.replace(/(?:^|_)([a-z]?)/g, (_, first: string) => first.toUpperCase())}Entry`;
    field.typeName = nested.name;
  }
}
