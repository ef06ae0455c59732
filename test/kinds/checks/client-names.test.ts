/** A client check resolves its name as a new client would, here against a name server on loopback. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { createProber } from "../../../src/kinds/checks/prober.js";

test("no earlier address hides what has happened to the name", async (t) => {
  /** The last byte of the address, and the response code. Names that begin with `dead` get no answer. */
  let [host, rcode] = [1, 0];
  const names = createSocket("udp4", (query, { port, address }) => {
    if (query.includes("dead")) return;
    const end = query.indexOf(0, 12) + 5;
    const hasAnswer = rcode === 0 && query.readUInt16BE(end - 4) === 1;
    const header = [...query.subarray(0, 2), 0x81, 0x80 | rcode, 0, 1, 0, Number(hasAnswer), 0, 0, 0, 0];
    const answer = hasAnswer ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 1, 0, 0, 4, 127, 0, 0, host] : [];
    names.send(Buffer.from([...header, ...query.subarray(12, end), ...answer]), port, address);
  }).bind(0, "127.0.0.1");
  const service = createServer((socket) => socket.on("error", () => undefined).resume()).listen(
    0,
    "127.0.0.1",
  );
  await Promise.all([once(names, "listening"), once(service, "listening")]);
  const prober = createProber({ nameServers: [`127.0.0.1:${names.address().port}`] });
  t.after(() => {
    for (const one of [prober, names, service]) one.close();
  });
  const probe = async (name = "shop.test", timeoutMs = 10_000): Promise<string> => {
    const { port } = service.address() as AddressInfo;
    const { kind, text } = await prober.run({ kind: "tcp", host: name, port }, timeoutMs, "shop/client");
    return `${kind}: ${text}`;
  };
  const dead = await Promise.all(Array.from({ length: 20 }, (_, at) => probe(`dead${at}.test`, 200)));
  assert.match(
    dead.join(),
    /ambiguous: cannot resolve dead\d+.test: the resolver does not answer|was paused/,
  );
  assert.match(await probe(), /^ok/);
  host = 2;
  assert.match(await probe(), /^definite: connection refused/);
  [host, rcode] = [1, 3];
  assert.match(await probe(), /^ambiguous: .*this name has no address/);
  rcode = 2;
  assert.match(await probe(), /^ambiguous: .*ESERVFAIL/);
  assert.match(await probe("localhost"), /^ok/);
  rcode = 0;
  assert.match(await probe(), /^ok/);
});
