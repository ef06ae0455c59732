/**
 * A user of the wiki: `node user.js CA_FILE PASSWORD`. It logs in once, and then edits pages and uploads files through
 * MediaWiki's API, without a DNS cache or a retry. It reports each attempt to its parent, and answers its questions.
 */
import { Resolver } from "node:dns/promises";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { NAME_SERVER, WIKI } from "../lab/addresses.js";

export interface Attempt {
  readonly kind: "edit" | "upload";
  readonly id: number;
  readonly host: string;
  /** Of the certificate that the user was shown. */
  readonly serial?: string;
  readonly endedAtMs: number;
  /** Absent: the wiki has acknowledged it. */
  readonly error?: string;
}

/** The reply to any message: the acknowledged attempts whose result the wiki does not serve now. */
export interface Audit {
  readonly missing: readonly Attempt[];
}

const PAUSE_MS = 500;
const PATIENCE_MS = 15_000;
const TITLES_AT_ONCE = 50;
const [caFile = "", password = ""] = process.argv.slice(2);
const ca = readFileSync(caFile);
const resolver = new Resolver();
resolver.setServers([NAME_SERVER]);
const cookies = new Map<string, string>();
const acknowledged: Attempt[] = [];

const textOf = (id: number): string => `Edit ${id}. [[Category:Edits]] [[File:Upload${id}.gif]]`;

/** One pixel, with the id as a comment. */
function imageOf(id: number): Buffer {
  const pixel = Buffer.from("R0lGODlhAQABAIAAAAAAAP///ywAAAAAAQABAAACAUwA", "base64");
  const comment = Buffer.from(String(id));
  return Buffer.concat([pixel, Buffer.of(0x21, 0xfe, comment.length), comment, Buffer.of(0, 0x3b)]);
}

async function ask(host: string, path: string, form?: FormData) {
  const encoded = form && new Response(form);
  const body = encoded && Buffer.from(await encoded.arrayBuffer());
  const headers = {
    host: WIKI,
    cookie: [...cookies].map((pair) => pair.join("=")).join("; "),
    ...(encoded && { "content-type": encoded.headers.get("content-type") ?? "" }),
  };
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const method = form ? "POST" : "GET";
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request({ host, servername: WIKI, path, method, headers, ca, agent: false, signal }, resolve)
      .on("error", reject)
      .end(body),
  );
  const serial = (response.socket as TLSSocket).getPeerCertificate().serialNumber;
  for (const line of response.headers["set-cookie"] ?? []) {
    const [, name = "", value = ""] = /^([^=]*)=([^;]*)/.exec(line) ?? [];
    cookies.set(name, value);
  }
  return { status: response.statusCode, serial, body: await buffer(response) };
}

async function api(host: string, fields: Readonly<Record<string, string | Blob>>) {
  const form = new FormData();
  for (const [name, value] of Object.entries({ format: "json", formatversion: "2", ...fields }))
    form.set(name, value);
  const { status, serial, body } = await ask(host, "/api.php", form);
  if (status !== 200) throw new Error(`status ${status}`);
  const answer = JSON.parse(body.toString());
  if (answer.error) throw new Error(`${answer.error.code}: ${answer.error.info}`);
  return { serial, answer };
}

const lookUp = async (): Promise<string> => (await resolver.resolve4(WIKI))[0] ?? "";

async function tokenOf(type: string): Promise<string> {
  const { answer } = await api(await lookUp(), { action: "query", meta: "tokens", type });
  return answer.query.tokens[`${type}token`];
}

async function attempt(kind: Attempt["kind"], id: number, token: string): Promise<void> {
  const host = await lookUp();
  const filename = `Upload${id}.gif`;
  const fields =
    kind === "edit"
      ? { title: `Page${id}`, text: textOf(id) }
      : { filename, file: new File([imageOf(id)], filename), ignorewarnings: "1" };
  const outcome = await api(host, { action: kind, assert: "user", ...fields, token }).then(
    ({ serial, answer }) =>
      answer[kind].result === "Success" ? { serial } : { error: JSON.stringify(answer) },
    (error) => ({ error: String(error) }),
  );
  const done: Attempt = { kind, id, host, endedAtMs: Date.now(), ...outcome };
  if (done.error === undefined) acknowledged.push(done);
  process.send?.(done);
}

async function audit(): Promise<Audit> {
  const [host, all] = [await lookUp(), [...acknowledged]];
  const titleOf = ({ kind, id }: Attempt): string => (kind === "edit" ? `Page${id}` : `File:Upload${id}.gif`);
  const missing: Attempt[] = [];
  for (let at = 0; at < all.length; at += TITLES_AT_ONCE) {
    const some = all.slice(at, at + TITLES_AT_ONCE);
    const query = { prop: "revisions|imageinfo", rvprop: "content", rvslots: "main", iiprop: "url" };
    const { answer } = await api(host, { action: "query", titles: some.map(titleOf).join("|"), ...query });
    for (const one of some) {
      const page = answer.query.pages.find(({ title }: { title: string }) => title === titleOf(one));
      const url = page.imageinfo?.[0].url;
      const isThere =
        one.kind === "edit"
          ? page.revisions?.[0].slots.main.content === textOf(one.id)
          : url !== undefined && (await ask(host, new URL(url).pathname)).body.equals(imageOf(one.id));
      if (!isThere) missing.push(one);
    }
  }
  return { missing };
}

const login = { action: "clientlogin", username: "Admin", password, loginreturnurl: `https://${WIKI}/` };
await api(await lookUp(), { ...login, logintoken: await tokenOf("login") });
const token = await tokenOf("csrf");
process.on("message", async () => process.send?.(await audit()));
for (let id = 1; ; id++)
  for (const kind of ["upload", "edit"] as const) {
    await attempt(kind, id, token);
    await sleep(PAUSE_MS);
  }
