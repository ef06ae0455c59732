/** What `invite` and `join` refuse, against one real witness. The tests share it, and run in order. */
import assert from "node:assert/strict";
import { createPublicKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { dirname } from "node:path";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { openAnswer, sealRequest } from "../../../src/cli/join/messages.js";
import { newToken, readToken } from "../../../src/cli/join/token.js";
import { readAuthority } from "../../../src/cli/setup/tls-folder.js";
import { AdminClient } from "../../../src/client/admin-client.js";
import { encodeIdentity } from "../../../src/format/identity.js";
import { JOIN_REQUEST_BYTES, JOINS_PER_INVITATION_MAX } from "../../../src/io/limits/tcp-ports.js";
import { contentsOf, createAuthority, newKey, sign } from "../../../src/io/tls/issue.js";
import { invitationId } from "../../../src/protocol/admin/wire-join.js";
import { call, run } from "../command.js";
import { firstWitness, printed, refused, succeeded } from "./fixture.js";

const lab = await firstWitness(
  (folder, port) => `  wiki:
    mode: hold
    fence: { exec: [/bin/true] }
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:${port}" } } }
      b: { targets: { web: { tcp: "127.0.0.2:${port}" } } }
  blog:
    fence: none
    mode: hold
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:${port}" } } }
      b: { targets: { web: { tcp: "127.0.0.2:${port}" } } }
notify:
  chat: { webhook: { secretFile: ${folder}/b/chat.url } }
`,
);
const { at, client, invite, inviteLine, joinLine } = lab;
const authority = await readAuthority(at("ca"));
const pinned = new X509Certificate(authority.cert).publicKey;
const validity = { fromWallMs: Date.now(), days: 1 };
const other = await createAuthority("shop", validity);
const later = Date.now() + 3_600_000;
const remote = new AdminClient({ address: `127.0.0.1:${lab.port}`, identity: at("ca/admin-anna.pem") });

test("invite prints no line that could not work", async () => {
  for (const [words, pattern] of [
    ["witness --site a", /w-a votes already.*--replace w-a/],
    ["witness --site x", /no site x: give one of a, b/],
    ["witness --replace w-x", /\[unknown_witness\]/],
    ["witness --replace w-a", /\[member_active\]/],
    ["agent shop", /--site is missing/],
    ["agent --site a", /name the group/],
    ["agent blog --site a", /no primary, so an agent would block/],
    ["agent wiki --site a", /fenced by a hook/],
    ["agent shop --site a --address 10.50.0.10/33", /with its prefix/],
  ] as const) {
    const ended = await run(inviteLine(...words.split(" ")));
    refused(ended, pattern);
    assert.equal(ended.stdout, "");
  }
  succeeded(await run(["tls", "init", at("a/pointsman.yaml"), "--dir", at("other-ca")]));
  refused(await run([...inviteLine("witness"), "--dir", at("other-ca")]), /does not hold the CA of w-a/);
});

test("an invitation with any character changed or missing is refused as damaged", async () => {
  const token = newToken(pinned, "shop", later);
  for (let place = 0; place < token.length; place++) {
    const head = token.slice(0, place);
    for (const text of [head, head + (token[place] === "A" ? "B" : "A") + token.slice(place + 1)])
      assert.throws(() => readToken(text), { code: "invitation_damaged" });
  }
  refused(await run(joinLine("x", token.slice(0, -1))), /altered or cut short/);
});

test("unknown, foreign, superseded, withdrawn and expired invitations each say so, and write nothing", async () => {
  const join = (token: string) => run(joinLine("x", token));
  refused(await join(newToken(pinned, "shop", later)), /does not know this invitation/);
  await printed(lab.first, /at the admin port was refused: the invitation is not known/);
  refused(
    await join(newToken(createPublicKey(other.key), "blog", later)),
    /cluster shop, and the invitation is for another/,
  );
  const [older, newer] = [await invite("witness"), await invite("witness")];
  refused(await older.done, /a newer invitation for witness\/w-c/);
  refused(await newer.withdraw(), /\[called_off\]/);
  for (const { token } of [older, newer]) refused(await join(token), /was withdrawn/);
  const short = await invite("witness", "--expires", "1ms");
  refused(await short.done, /\[invitation_expired\]/);
  refused(await join(short.token), /expired on .* UTC/);
  assert.equal(existsSync(at("x")), false);
  assert.match(await lab.history(), /is invited by (root|local) at w-a.*is withdrawn by.*has expired/s);
});

test("a server with another CA, or with an agent's certificate, gets no byte", async (t) => {
  for (const [issuer, kind, shown, pattern] of [
    [other, "witness", other, /from another CA/],
    [other, "witness", authority, /\[invitation_foreign\]/],
    [authority, "agent", authority, /is not a witness/],
  ] as const) {
    const { key, cert } = await sign(issuer, contentsOf("shop", kind, "w-a", []), validity);
    let received = 0;
    const server = createTlsServer({ key, cert: cert + shown.cert, ALPNProtocols: ["h2"] }, (socket) =>
      socket
        .on("error", () => {})
        .on("data", ({ length }: Buffer) => {
          received += length;
        }),
    );
    t.after(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    refused(await run(joinLine("x", newToken(pinned, "shop", later)).with(1, address)), pattern);
    await once(server.close(), "close");
    assert.equal(received, 0);
  }
});

test("a witness, which sees the pass, can neither swap the key, nor replay a request or an answer", async () => {
  const invitation = await invite("witness");
  const { pass, secret } = readToken(invitation.token);
  const request = { step: "certify", host: "127.0.0.3", disk: null } as const;
  const send = async (body: Buffer): Promise<string> =>
    JSON.stringify(openAnswer(secret, body, (await remote.join({ pass, body })).body));
  assert.match(await send(sealRequest(pass, newKey(), request)), /altered/);
  const honest = sealRequest(secret, newKey(), request);
  assert.match(await send(honest), /BEGIN CERTIFICATE/);
  assert.match(await send(honest), /altered/);
  const second = sealRequest(secret, newKey(), { ...request, step: "offer" });
  assert.equal(openAnswer(secret, second, (await remote.join({ pass, body: honest })).body), null);
  assert.match(await send(second), /invitation_used/);
  refused(await run(joinLine("x", invitation.token)), /already been used/);
  await invitation.withdraw();
});

test("without its invite, an invitation holds only a few small calls, and says what is missing", async () => {
  const open = async (name: string): Promise<string> => {
    const token = newToken(pinned, "shop", later);
    await client.recordInvitation({
      id: invitationId(readToken(token).pass),
      name,
      stage: "open",
      key: null,
      host: "",
    });
    return token;
  };
  const { pass } = readToken(await open("witness/w-x"));
  await assert.rejects(remote.join({ pass, body: Buffer.alloc(JOIN_REQUEST_BYTES + 1) }), {
    code: "invalid",
  });
  await assert.rejects(
    new AdminClient({ address: `127.0.0.1:${lab.port}`, identity: "none" }).join({ pass, body: pass }),
    { code: "tls_required" },
  );
  const calls = remote.withWitness((witness) =>
    Promise.all(Array.from({ length: 10 }, () => witness.join({ pass, body: Buffer.alloc(1) }, 60_000))),
  );
  refused(await run(joinLine("x", await open("witness/w-y"))), /\[invitation_unattended\]/);
  assert.equal((await calls).answer.filter((one) => "stage" in one).length, JOINS_PER_INVITATION_MAX);
});

test("agents are listed only when admitted, under their own names, whichever site comes first", async () => {
  const shown = async (): Promise<string> => succeeded(await lab.ask("config", "show"));
  const pending: Awaited<ReturnType<typeof invite>>[] = [];
  for (const [site, flags, said] of [
    ["b", [], new RegExp(`Port ${lab.service} will answer.*cannot fail over until every site`, "s")],
    ["a", ["--address", "10.50.0.10/24"], /will have the address 10.50.0.10\/24/],
  ] as const) {
    const name = `web-${site}`;
    const invitation = await invite("agent", "shop", "--site", site, "--name", name, ...flags);
    assert.match(invitation.stderr(), said);
    const joiner = await lab.joiner(name, invitation.token);
    await assert.rejects(joiner.ask("admit"), /too early/);
    await joiner.certify(at(name, "tls"), await joiner.ask("offer"));
    assert.ok(!(await shown()).includes(name));
    for (const _ of [1, 2]) await joiner.ask("admit");
    assert.match((await joiner.ask("finish")).waiting ?? "", /has not heard from agent/);
    pending.push(invitation);
  }
  assert.match(
    await shown(),
    /version: 3.*fence:\s+agent:\s+requests: 2s.*agents: \[ web-a \].*agents: \[ web-b \]/s,
  );
  for (const invitation of pending) await invitation.withdraw();
});

test("a machine that is not fit keeps its files and the invitation; once fit, it joins, and only once", async (t) => {
  const invitation = await invite("witness", "--site", "b");
  const line = joinLine("b", invitation.token);
  const identity = { cluster: "shop", witness: "w-b", diskId: "d", adopted: null };
  for (const [file, text, pattern] of [
    ["data/identity.json", encodeIdentity({ ...identity, witness: "w-x" }), /witness w-x of cluster shop/],
    ["data/identity.json", encodeIdentity(identity), /another cluster named shop/],
    ["pointsman.yaml", "cluster: blog\n", /belongs to another cluster/],
    ["pointsman-local.yaml", "witness: w-x\n", /belongs to witness w-x/],
    ["tls/ca.crt", other.cert, /another CA/],
    ["tls/witness.crt", readFileSync(at("a/tls/witness.crt"), "utf8"), /belongs to witness\/w-a/],
  ] as const) {
    mkdirSync(dirname(at("b", file)), { recursive: true });
    writeFileSync(at("b", file), text);
    refused(await run(line), pattern);
    assert.equal(readFileSync(at("b", file), "utf8"), text);
    rmSync(at("b", file));
  }
  const squatter = createServer().listen(lab.metrics, "127.0.0.2");
  t.after(() => squatter.close());
  refused(await run(line), /is in use/);
  squatter.close();
  refused(
    await run(joinLine("a", invitation.token.replace(/.{30}/, "$& "))),
    /this machine runs witness w-a/,
  );
  refused(await run(joinLine("b", invitation.token, "127.0.0.1")), /is the address of w-a/);
  refused(await run([...line, "--secret-file", at("copy")]), /--secret-file/);
  assert.doesNotMatch(await lab.history(), /w-b at/);

  writeFileSync(at("copy"), `http://127.0.0.1:${lab.service}/hook\n`);
  const joining = call([...line, "--secret-file", at("copy")]);
  await printed(joining, /Waiting for you/);
  const second = lab.startWitness("b");
  assert.match(succeeded(await joining.done), /w-b has joined at 127.0.0.2. 2 witnesses vote/);
  succeeded(await invitation.done);
  assert.match(invitation.stdout(), /^sudo pointsman join \S+ \S+\n$/);
  for (const file of ["chat.url", "tls/witness.key"])
    assert.equal(statSync(at("b", file)).mode & 0o777, 0o600);
  assert.deepEqual(readdirSync(at("ca/w-b")).sort(), ["ca.crt", "witness.crt"]);
  assert.match(await lab.history(), /witness\/w-b at 127.0.0.2 has joined, invited by (root|local) at w-a/);

  assert.match(succeeded(await run(line)), /already joined as witness\/w-b/);
  for (const host of ["127.0.0.1", "127.0.0.2"])
    refused(await run(joinLine("x", invitation.token).with(1, `${host}:${lab.port}`)), /\[invitation_used\]/);
  assert.doesNotMatch(
    lab.first.stdout() + second.stdout() + (await lab.history()),
    /pm1_|PRIVATE KEY|redacted/,
  );
});
