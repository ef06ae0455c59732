/** Each kind of check, written as in a configuration, against servers in this process. */
import { createServer as createHttpServer } from "node:http";
import { createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Server as GrpcServer, ServerCredentials } from "@grpc/grpc-js";
import { HealthImplementation } from "grpc-health-check";
import { RCODE } from "../../../src/io/dns/rcode.js";
import { encodeValue } from "../../../src/io/dns/rdata.js";
import { recordOf, speaker } from "../../io/dns-client/speaker.js";
import { scratchDirectory } from "../../support/directories.js";
import { startMailServer } from "../../support/mail-server.js";
import { awaitEnd, certify, expectEnd, listen } from "./kinds.fixture.js";

test("tcp: the greeting of a mail server", async (t) => {
  const mail = await startMailServer(scratchDirectory(t), { secure: true });
  t.after(() => mail.close());
  const check = `tcp: { address: 127.0.0.1:${mail.port}, tls: { caFile: ${mail.caFile} }, expect: "220 " }`;
  await expectEnd(check, "ok", /said "220/);
});

test("tcp: an answer that is slow, binary, endless or missing", async (t) => {
  const check = async (serve: (socket: Socket) => unknown): Promise<string> =>
    `tcp: { address: ${await listen(t, createServer(serve))}, expect: ready }`;
  const slowly = async (socket: Socket): Promise<void> => {
    for (const byte of Buffer.from("\0\xff\nready", "latin1")) {
      socket.write(Buffer.of(byte));
      await sleep(10);
    }
  };
  await expectEnd(await check(slowly), "ok", /ready/);
  await expectEnd(
    await check((socket) => socket.write("\x1b".repeat(9000))),
    "definite",
    /^\P{Cc}* 8192 bytes$/u,
  );
  await expectEnd(await check((socket) => socket.end()), "definite", /no answer before it hung up/);
  await expectEnd(await check((socket) => socket.resetAndDestroy()), "definite", /connection reset/);
});

async function startGrpc(t: TestContext, credentials: ServerCredentials, health?: HealthImplementation) {
  const server = new GrpcServer();
  health?.addToServer(server);
  t.after(() => server.forceShutdown());
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync("127.0.0.1:0", credentials, (error, bound) => (error ? reject(error) : resolve(bound))),
  );
  return { server, address: `127.0.0.1:${port}` };
}

test("grpc: a server with the health service", async (t) => {
  const health = new HealthImplementation({ "": "SERVING", orders: "NOT_SERVING" });
  const { server, address } = await startGrpc(t, ServerCredentials.createInsecure(), health);
  const ask = (service: string): string => `grpc: { address: ${address}, service: ${service} }`;
  await expectEnd(`grpc: ${address}`, "ok", /is SERVING/);
  await expectEnd(ask("orders"), "definite", /orders at .* is NOT_SERVING/);
  await expectEnd(ask("other"), "definite", /NOT_FOUND/);
  health.setStatus("orders", "UNKNOWN");
  await expectEnd(ask("orders"), "failed", /says UNKNOWN/);
  health.setStatus("orders", "SERVING");
  await expectEnd(ask("orders"), "ok", /is SERVING/);
  await expectEnd(`grpc: { address: ${address}, tls: true }`, "definite", /./);
  server.forceShutdown();
  await awaitEnd(`grpc: ${address}`, "definite", /connection refused/);
});

test("grpc: with TLS, without the health service, hung, and no gRPC at all", async (t) => {
  const { caFile, key, cert } = await certify(scratchDirectory(t));
  const credentials = ServerCredentials.createSsl(null, [{ private_key: key, cert_chain: cert }]);
  const { address } = await startGrpc(t, credentials, new HealthImplementation({ "": "SERVING" }));
  await expectEnd(`grpc: { address: ${address}, tls: { caFile: ${caFile} } }`, "ok", /is SERVING/);
  await expectEnd(`grpc: { address: ${address}, tls: true }`, "definite", /certificate/);
  await expectEnd(`grpc: ${address}`, "definite", /./);
  const bare = await startGrpc(t, ServerCredentials.createInsecure());
  await expectEnd(`grpc: ${bare.address}`, "definite", /UNIMPLEMENTED/);
  await awaitEnd(`grpc: ${await listen(t, createServer())}`, "ambiguous", /but no gRPC answer/);
  await expectEnd(`grpc: ${await listen(t, createHttpServer())}`, "definite", /./);
});

test("prometheus: an answer with only a part of the data does not count", async (t) => {
  const data = { resultType: "scalar", result: [1, "0"] };
  const body = JSON.stringify({ status: "success", isPartial: true, data });
  const address = await listen(
    t,
    createHttpServer((_, response) => response.end(body)),
  );
  await expectEnd(
    `prometheus: { url: "http://${address}", query: up, below: 1 }`,
    "failed",
    /part of the data/,
  );
});

test("prometheus and alertmanager: a limit, and an alert that fires", async (t) => {
  let body: unknown = { status: "success", data: { resultType: "scalar", result: [1, "3"] } };
  const url = `url: "http://${await listen(
    t,
    createHttpServer((_, response) => response.end(JSON.stringify(body))),
  )}"`;
  await expectEnd(`prometheus: { ${url}, query: lag, above: 5 }`, "ok", /is 3$/);
  await expectEnd(`prometheus: { ${url}, query: lag, above: 2 }`, "definite", /is 3, above 2/);
  body = [];
  await expectEnd(`alertmanager: { ${url}, alert: X }`, "ok", /is not firing/);
  body = [{ fingerprint: "1", labels: { alertname: "X" } }];
  await expectEnd(`alertmanager: { ${url}, alert: X }`, "definite", /alert "X" is firing/);
});

test("dns: the expected address, another one, and a missing name", async (t) => {
  const server = await speaker(t, ({ name, type }) =>
    name === "www.test"
      ? { answers: [recordOf(name, type, encodeValue("A", "192.0.2.1"))] }
      : { rcode: RCODE.NXDOMAIN },
  );
  const ask = (name: string, address: string): string =>
    `dns: { server: ${server}, name: ${name}, expect: ${address} }`;
  await expectEnd(ask("www.test", "192.0.2.1"), "ok", /192\.0\.2\.1/);
  await expectEnd(ask("www.test", "192.0.2.3"), "definite", /expected 192\.0\.2\.3/);
  await expectEnd(ask("none.test", "192.0.2.1"), "definite", /NXDOMAIN/);
});
