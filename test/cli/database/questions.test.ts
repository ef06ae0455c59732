/** The parts of a database's guided setup that need no server: greetings, `--loss` and pg_hba.conf. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { askLoss } from "../../../src/cli/database/loss.js";
import { recognizeDatabase } from "../../../src/cli/database/recognize.js";
import { Prompter } from "../../../src/cli/setup/prompt.js";
import { hbaLines } from "../../../src/kinds/databases/postgresql/setup/hba.js";

/** What a server that behaves so is taken for, and how many connections it gets. */
async function recognised(serve: (socket: Socket) => void): Promise<[string | null, number]> {
  let connections = 0;
  const server = createServer((socket) => {
    connections += 1;
    serve(socket.on("error", () => {}).resume());
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  return [await recognizeDatabase({ host: "127.0.0.1", port }).finally(() => server.close()), connections];
}

test("a MySQL or MariaDB that refuses this host is still recognised, with one connection", async () => {
  for (const product of ["MySQL", "MariaDB"]) {
    const refusal = `\x45\0\0\0\xff\x6a\x04Host '10.1.0.5' is not allowed to connect to this ${product} server`;
    assert.deepEqual(await recognised((socket) => socket.end(refusal, "latin1")), [product.toLowerCase(), 1]);
  }
});

test("other servers are not taken for a database", async () => {
  for (const greeting of [
    "SSH-2.0-OpenSSH_9.2\r\n",
    "220 mail ESMTP\r\n",
    "HTTP/1.1 400 Bad Request\r\n",
    "",
  ])
    assert.equal((await recognised((socket) => socket.end(greeting)))[0], null, greeting);
  assert.equal((await recognised((socket) => socket.pipe(socket)))[0], null);
});

test("only PostgreSQL can promise to lose nothing", async () => {
  const prompter = new Prompter();
  assert.deepEqual(await askLoss("postgresql", prompter, "None"), { loss: "none" });
  assert.deepEqual(await askLoss("redis", prompter, "1GB"), { loss: "1GB" });
  await assert.rejects(askLoss("mariadb", prompter, "none"), /--loss.*"none".*does not wait.*16MB/);
  for (const bad of ["0", "16", "2TB", "yes"])
    await assert.rejects(askLoss("postgresql", prompter, bad), /Give none, or a size/);
});

test("pg_hba.conf gets only the lines that it lacks, before any rule that would refuse them", () => {
  const linesFor = (text: string, address = "10.2.0.20"): string =>
    hbaLines("/hba", [text], [{ user: "pointsman", address, databases: ["postgres", "replication"] }]).join(
      "\n",
    );
  assert.equal(linesFor("host all,replication all 10.0.0.0/8 md5 # ours"), "");
  assert.match(
    linesFor("host all all 0.0.0.0/0 md5"),
    /^cat >> .*^host replication pointsman 10.2.0.20\/32 /ms,
  );
  assert.match(
    linesFor("host all all 0.0.0.0/0 md5", "fd00::2"),
    /postgres,replication pointsman fd00::2\/128/,
  );
  assert.match(linesFor("hostssl all all all cert"), /^sed -i .*'1i host postgres,replication pointsman/);
  // The files do not say whom these rules match.
  for (const rule of [
    "host all all samenet ldap",
    "host all all .example.com gss",
    "host all +staff all pam",
  ])
    assert.match(linesFor(rule), /^sed -i .*'1i host postgres,replication pointsman/, rule);
  assert.match(linesFor("host all all samenet md5"), /^cat >> .*^host postgres,replication pointsman/ms);
  assert.match(linesFor("host all ann all ldap"), /^cat >> /);
});
