/**
 * One HTTP exchange with a provider, against servers that misbehave.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { type Budget, ProviderError } from "../../../src/io/http/error.js";
import { askHedged, exchangeHttp, type HttpRequest } from "../../../src/io/http/exchange.js";
import { runningClock } from "../../support/loop-clock.js";
import { freePort } from "../../support/ports.js";

const signal = new AbortController().signal;

function request(url: string, method: HttpRequest["method"] = "PATCH"): HttpRequest {
  return { product: "the API", method, url, headers: {}, ...(method === "GET" ? {} : { body: { a: 1 } }) };
}

/** The error with which it ends. */
async function failure(sent: Promise<unknown>): Promise<ProviderError> {
  const error = await sent.then(
    () => null,
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof ProviderError, String(error));
  return error;
}

/** A server that takes connections and says nothing; each connection is handed over. */
async function silence(context: TestContext, onConnection: (socket: Socket) => void): Promise<number> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    onConnection(socket);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

for (const scheme of ["http", "https"]) {
  test(`a change over ${scheme} that is given up is not delivered later: its connection is reset`, async (context) => {
    const step = new AbortController();
    const ends: Promise<string>[] = [];
    const port = await silence(context, (socket) => {
      // Given up when something of it has arrived.
      socket.once("data", () => step.abort());
      ends.push(
        new Promise((resolve) => {
          socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? ""));
          // A plain close: the kernel would go on delivering what it has.
          socket.once("end", () => resolve("closed"));
        }),
      );
    });
    const sent = exchangeHttp(request(`${scheme}://127.0.0.1:${port}/`), {
      timeoutMs: 60_000,
      signal: step.signal,
    });
    const error = await failure(sent);
    assert.equal(error.code, "cancelled");
    // Over TLS nothing was asked yet: the greeting got no answer.
    assert.equal(error.maybeDone, scheme === "http");
    assert.deepEqual(await Promise.all(ends), ["ECONNRESET"]);
  });
}

test("an API that takes a change and stays silent leaves it unknown", async (context) => {
  runningClock(context);
  const port = await silence(context, (socket) => socket.resume());
  const sent = exchangeHttp(request(`http://127.0.0.1:${port}/`), { timeoutMs: 3000, signal });
  const error = await failure(sent);
  assert.deepEqual([error.code, error.maybeDone, error.retriable], ["api_timeout", true, true]);
});

/** A server that answers each connection with what `send` writes, whatever it is asked. */
async function answering(context: TestContext, send: (socket: Socket) => void): Promise<string> {
  const port = await silence(context, (socket) => socket.once("data", () => send(socket)));
  return `http://127.0.0.1:${port}/`;
}

const HEAD = "HTTP/1.1 200 OK\r\nconnection: close\r\n";

test("of an answer without end the status counts, and its beginning is read", async (context) => {
  let pieces = 0;
  const url = await answering(context, (socket) => {
    socket.write(`${HEAD}\r\n`);
    const pump = (): void => {
      while (!socket.destroyed && socket.write("x".repeat(65_536))) pieces++;
      socket.once("drain", pump);
    };
    pump();
  });
  const { status, text } = await exchangeHttp(request(url), { timeoutMs: 60_000, signal });
  assert.deepEqual([status, text.length], [200, 65_536]);
  assert.ok(pieces < 1000, `it could send ${pieces} pieces`);
});

test("a list without end, a byte now and then, headers without end: each ends in its time", async (context) => {
  const pick = { list: "rrsets", names: ["www.example.com"] };
  const ask = async (send: (socket: Socket) => void, timeoutMs: number): Promise<string> => {
    const url = await answering(context, send);
    return (await failure(exchangeHttp({ ...request(url, "GET"), pick }, { timeoutMs, signal }))).code;
  };
  const endless = (socket: Socket, piece: string) => {
    const pump = (): void => {
      while (!socket.destroyed && socket.write(piece));
      socket.once("drain", pump);
    };
    pump();
  };
  const list = (socket: Socket) => {
    socket.write(`${HEAD}\r\n{"rrsets":[`);
    endless(socket, "0,".repeat(500_000));
  };
  assert.equal(await ask(list, 60_000), "api_rejected");
  const drip = (socket: Socket) => {
    socket.write(`${HEAD}\r\n`);
    const timer = setInterval(() => socket.write(" "), 20);
    socket.once("close", () => clearInterval(timer));
  };
  assert.equal(await ask(drip, 300), "api_timeout");
  const headers = (socket: Socket) => {
    socket.write("HTTP/1.1 200 OK\r\n");
    endless(socket, "x-flood: 1\r\n".repeat(1000));
  };
  assert.equal(await ask(headers, 60_000), "api_broken");
  const interim = (socket: Socket) => endless(socket, "HTTP/1.1 103 Hints\r\n\r\n".repeat(100));
  assert.equal(await ask(interim, 60_000), "api_broken");
});

test("what could not be sent did not happen, and a question never does", async (context) => {
  const port = await silence(context, (socket) => socket.destroy());
  const broken = await failure(
    exchangeHttp(request(`http://127.0.0.1:${port}/`), { timeoutMs: 30_000, signal }),
  );
  assert.deepEqual([broken.code, broken.maybeDone], ["api_broken", true]);
  const url = `http://127.0.0.1:${port}/`;
  const question = await failure(exchangeHttp(request(url, "GET"), { timeoutMs: 30_000, signal }));
  assert.equal(question.maybeDone, false);
  const nobody = await failure(
    exchangeHttp(request(`http://127.0.0.1:${await freePort()}/`), { timeoutMs: 30_000, signal }),
  );
  assert.deepEqual([nobody.code, nobody.maybeDone], ["api_unreachable", false]);
});

test("a question whose first packet was lost is asked again beside it, and a step that is stopped asks no more", async (context) => {
  runningClock(context);
  let asked = 0;
  const server = createHttpServer((_, response) => {
    if (++asked > 1) response.end("an answer");
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => {
    server.closeAllConnections();
    server.close();
  });
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const ask = (budget: Parameters<typeof exchangeHttp>[1]) => exchangeHttp(request(url, "GET"), budget);
  const answer = await askHedged(ask, { timeoutMs: 60_000, signal });
  assert.deepEqual([answer.status, answer.text], [200, "an answer"]);
  const stopped = new AbortController();
  stopped.abort();
  assert.equal(
    (await failure(askHedged(ask, { timeoutMs: 60_000, signal: stopped.signal }))).code,
    "cancelled",
  );
});

test("a question for which no time is left ends all the same", async (context) => {
  const port = await silence(context, () => {});
  const ask = (budget: Budget) => exchangeHttp(request(`http://127.0.0.1:${port}`, "GET"), budget);
  assert.equal((await failure(askHedged(ask, { timeoutMs: 0.2, signal }))).code, "api_timeout");
});
