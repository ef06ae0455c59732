/**
 * A local server that behaves as Cloudflare's API reference says of DNS records (version 4): lists in pages, filtered
 * by name, and batches that run in one transaction, deletions first. It is no copy of our client: it refuses what the
 * reference refuses.
 */
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";

export interface CloudflareRecord {
  readonly id: string;
  readonly name: string;
  readonly type: string;
  readonly content: string;
  readonly ttl: number;
  readonly proxied: boolean;
  readonly comment?: string;
}

export interface Cloudflare {
  readonly url: string;
  readonly zoneId: string;
  readonly token: string;
  readonly records: readonly CloudflareRecord[];
  /** Writes records as somebody else would. */
  add(record: Omit<CloudflareRecord, "id">): void;
  clear(name: string): void;
  /** Requests that it got. */
  readonly asked: readonly string[];
  /** So many requests are still refused with 429, and what `retry-after` says then. */
  busy: { times: number; readonly retryAfter: string | null };
  /** The answer to every batch, if set. */
  batchRefusal?: Refusal;
  close(): Promise<void>;
}

interface Refusal {
  readonly status: number;
  readonly code: number;
  readonly message: string;
  readonly error_chain?: readonly { readonly code: number; readonly message: string }[];
}

interface Batch {
  readonly deletes?: { readonly id: string }[];
  readonly patches?: (Partial<CloudflareRecord> & { readonly id: string })[];
  readonly posts?: Omit<CloudflareRecord, "id">[];
}

/** Starts it on a free port. */
export async function startCloudflare(): Promise<Cloudflare> {
  const zoneId = "023e105f4ecef8ad9ca31a8372d0c353";
  const token = "a-token-for-tests-only";
  let records: readonly CloudflareRecord[] = [];
  let count = 0;
  const newId = (): string => String(++count).padStart(32, "0");

  const runBatch = (batch: Batch): Refusal | null => {
    let after = [...records];
    const missing = { status: 404, code: 81044, message: "Record does not exist." };
    for (const { id } of batch.deletes ?? []) {
      if (!after.some((record) => record.id === id)) return missing;
      after = after.filter((record) => record.id !== id);
    }
    for (const patch of batch.patches ?? []) {
      const old = after.find((record) => record.id === patch.id);
      if (old === undefined) return missing;
      const others = after.filter((record) => record !== old);
      const refusal = judgePost({ ...old, ...patch }, others);
      if (refusal !== null) return refusal;
      after = [...others, { ...old, ...patch }];
    }
    for (const post of batch.posts ?? []) {
      const refusal = judgePost(post, after);
      if (refusal !== null) return refusal;
      after.push({ ...post, id: newId() });
    }
    records = after;
    return null;
  };

  const asked: string[] = [];
  const server = createServer(async (request, response) => {
    const answer = (status: number, body: object): void => {
      response.writeHead(status, { "content-type": "application/json" });
      response.end(JSON.stringify(body));
    };
    const refuse = ({ status, ...error }: Refusal): void =>
      answer(status, { success: false, errors: [error], messages: [], result: null });
    const body = await read(request);
    const url = new URL(request.url ?? "", "http://localhost");
    asked.push(`${request.method} ${url.pathname.split("/").at(-1)}`);
    if (lab.busy.times > 0) {
      lab.busy.times--;
      if (lab.busy.retryAfter !== null) response.setHeader("retry-after", lab.busy.retryAfter);
      return refuse({
        status: 429,
        code: 971,
        message: "Please wait and consider throttling your request speed",
      });
    }
    const place = `/client/v4/zones/${zoneId}/dns_records`;
    if (request.headers.authorization !== `Bearer ${token}`)
      return refuse({ status: 403, code: 10000, message: "Authentication error" });
    if (request.method === "GET" && url.pathname === place) {
      const exact = url.searchParams.get("name.exact");
      const suffix = url.searchParams.get("name.endswith") ?? "";
      const page = Number(url.searchParams.get("page") ?? 1);
      const size = Number(url.searchParams.get("per_page") ?? 100);
      const found = records.filter(({ name }) => (exact === null || name === exact) && name.endsWith(suffix));
      const result = found.slice((page - 1) * size, page * size);
      const [total_count, total_pages] = [found.length, Math.ceil(found.length / size)];
      const result_info = { page, per_page: size, count: result.length, total_count, total_pages };
      return answer(200, { success: true, errors: [], messages: [], result, result_info });
    }
    if (request.method === "POST" && url.pathname === `${place}/batch`) {
      const refusal = lab.batchRefusal ?? runBatch(JSON.parse(body) as Batch);
      if (refusal !== null) return refuse(refusal);
      return answer(200, { success: true, errors: [], messages: [], result: {} });
    }
    refuse({
      status: 404,
      code: 7003,
      message: "Could not route, perhaps your object identifier is invalid?",
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const lab: Cloudflare = {
    asked,
    busy: { times: 0, retryAfter: null },
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/client/v4`,
    zoneId,
    token,
    get records() {
      return records;
    },
    add: (record) => {
      records = [...records, { ...record, id: newId() }];
    },
    clear: (name) => {
      records = records.filter((record) => record.name !== name);
    },
    close: () =>
      new Promise((resolve) => {
        server.closeAllConnections();
        server.close(() => resolve());
      }),
  };
  return lab;
}

function judgePost(post: Omit<CloudflareRecord, "id">, records: readonly CloudflareRecord[]): Refusal | null {
  const refuse = (code: number, message: string): Refusal => ({ status: 400, code, message });
  const invalid = (code: number, message: string): Refusal => ({
    ...refuse(1004, "DNS Validation Error"),
    error_chain: [{ code, message }],
  });
  if (post.ttl !== 1 && (post.ttl < 60 || post.ttl > 86_400))
    return invalid(9021, "Invalid TTL. Must be between 60 and 86400 seconds, or 1 for Automatic.");
  if (post.proxied && post.type === "TXT") return invalid(9004, "This record type cannot be proxied.");
  const same = records.filter(({ name }) => name === post.name);
  const isAddress = (type: string): boolean => type === "A" || type === "AAAA";
  if (post.type === "CNAME" && same.some(({ type }) => isAddress(type)))
    return refuse(81053, "An A, AAAA, or CNAME record with that host already exists.");
  if (isAddress(post.type) && same.some(({ type }) => type === "CNAME"))
    return refuse(81054, "A CNAME record with that host already exists.");
  if (same.some(({ type, content }) => type === post.type && content === post.content))
    return refuse(81058, "An identical record already exists.");
  return null;
}

async function read(request: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of request) text += chunk;
  return text;
}
