/** Floods of the admin port that are large enough to fill the memory of a witness without limits. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { until } from "../../support/until.js";
import { backend, call, client, isServed } from "./flood-fixture.js";
import { record } from "./samples.js";

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

/** A protobuf field of text or bytes. */
function text(number: number, value: string): Buffer {
  const length = value.length < 128 ? [value.length] : [(value.length & 127) | 128, value.length >> 7];
  return Buffer.concat([Buffer.from([number * 8 + 2, ...length]), Buffer.from(value)]);
}

/** Memory in use, rubbish not counted. Unit: MB. */
function usedMb(): number {
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 2 ** 20;
}

test("names of services that nobody knows are not kept", async () => {
  const before = usedMb();
  for (let round = 0; round < 10; round++) {
    const session = client();
    const streams = Array.from({ length: 200 }, (_, i) =>
      call(session, "/grpc.health.v1.Health/Watch", [text(1, `${round}-${i}-`.padEnd(16_000, "x"))]),
    );
    await Promise.all(streams.map((stream) => new Promise((resolve) => stream.once("data", resolve))));
    session.destroy();
  }
  await isServed();
  // What closed connections held goes a little later; names that are kept (32 MB) never go.
  await until("the memory is free again", () => usedMb() - before < 35);
});

test("a stream whose answers nobody reads is not read on", async () => {
  const question = text(4, "pointsman.v1.Admin");
  const path = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
  const stream = call(client(0), path, Array<Buffer>(20_000).fill(question), false);
  // Connections take turns, so the server could have read all of it by the time it has answered as many others.
  await once(call(client(), path, Array<Buffer>(20_000).fill(text(7, "*"))), "trailers");
  await isServed();
  assert.ok(stream.writableLength > 0, "all was read");
});

test("whoever does not read large answers is let go before they fill the memory", async () => {
  const detail = ["x".repeat(4000)];
  backend.records = Array.from({ length: 2000 }, (_, i) => ({ ...record(i + 1, 0), detail }));
  const slow = client(0);
  let isOpen = true;
  slow.on("close", () => {
    isOpen = false;
  });
  // The limit of History: 2,000 records, 8 MB.
  for (let i = 0; i < 40; i++) call(slow, "/pointsman.v1.Admin/History", [Buffer.from([0x20, 0xd0, 0x0f])]);
  await until("it is let go", () => !isOpen);
  await isServed();
});
