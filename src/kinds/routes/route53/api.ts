/**
 * A hosted zone of Amazon Route 53 through the official client, which is loaded on first use: without such a
 * route, neither its 18 MB on disk nor its startup time is needed.
 *
 * A change is one batch that deletes each record set exactly as it was read and creates the new ones. Route 53 makes
 * all or none of it, and refuses to delete what is not exactly so: that is compare-and-swap. It is over when all name
 * servers of the zone have it (INSYNC).
 *
 * The client's own types are not imported, so that the project builds without it; the parts used are declared below.
 */
import { pipeline, type Readable, Transform } from "node:stream";
import { z } from "zod";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import { readRetryAfter } from "../../../io/http/exchange.js";
import { ROUTE53_BYTES_MAX } from "../../../io/limits/providers.js";
import { oneLine } from "../../../io/log/printable.js";
import { pause } from "../../../io/net/pause.js";
import { ProxyError } from "../../../io/net/proxy-settings.js";
import { isTlsSetupCode } from "../../../io/net/trust.js";
import { TokenBucket } from "../../../io/token-bucket.js";
import {
  isMovedType,
  isNamed,
  isOtherType,
  presentValue,
  readValues,
  tryCanonicalName,
  type ZoneApi,
  type ZoneReading,
  type ZoneSet,
} from "../zone/zone-api.js";
import { agentsOf } from "./agents.js";

export interface Route53Options {
  readonly zone: string;
  readonly hostedZoneId: string;
  /** Null: the client looks where it always does. */
  readonly credentials: null | { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Null: that of AWS. */
  readonly url: string | null;
}

/** Reads `import("@aws-sdk/client-route-53")`; replaced where a test simulates its absence. */
export type LoadClient = () => Promise<unknown>;

type Middleware = (
  next: (request: unknown) => Promise<{ readonly response: { body: Readable } }>,
) => typeof next;
interface Command {
  readonly middlewareStack?: {
    add(middleware: Middleware, place: { readonly step: "deserialize"; readonly priority: "low" }): void;
  };
}
interface Client {
  send(command: Command, options: { readonly abortSignal: AbortSignal }): Promise<unknown>;
  destroy(): void;
}
type Constructor<T> = new (input: object) => T;
interface Module {
  readonly Route53Client: Constructor<Client>;
  readonly ListResourceRecordSetsCommand: Constructor<Command>;
  readonly ChangeResourceRecordSetsCommand: Constructor<Command>;
  readonly GetChangeCommand: Constructor<Command>;
}

const PACKAGE = "@aws-sdk/client-route-53";
const NAMES = [
  "Route53Client",
  "ListResourceRecordSetsCommand",
  "ChangeResourceRecordSetsCommand",
  "GetChangeCommand",
] as const satisfies readonly (keyof Module)[];

const listSchema = z.object({
  ResourceRecordSets: z.array(
    z.looseObject({
      Name: z.string(),
      Type: z.string(),
      TTL: z.number().optional(),
      ResourceRecords: z.array(z.object({ Value: z.string() })).optional(),
    }),
  ),
  IsTruncated: z.boolean().default(false),
  NextRecordName: z.string().optional(),
});
interface FoundSet {
  readonly set: z.output<typeof listSchema>["ResourceRecordSets"][number];
  /** Canonical. */
  readonly name: string;
  readonly type: string;
}
const changeSchema = z.object({ ChangeInfo: z.object({ Id: z.string(), Status: z.string() }) });

/** One exchange, from the moment when the request leaves. Unit: ms. */
const EXCHANGE_MS = 10_000;
const CONNECT_MS = 3000;
const POLL_INTERVAL_MS = 2000;
/**
 * AWS allows five requests a second for a whole account, and all groups of a lost site move at once. So this process
 * sends four at once and then one each quarter of a second; the rest is left for the account's other users.
 */
const rate = new TokenBucket({ perSecond: 4, burst: 4 });

/** What the batch of a preflight check runs into: its deletion fails, and what it creates is still there. */
const EXPECTED_REFUSAL = /Tried to (delete|create)|conflict/i;
const NO_CHANGE_ID = "C00000000000000000000";

/** Reserved for private hosted zones; asked directly it says nothing of them. */
const PRIVATE_SERVER = "ns-0.awsdns-00.com";
/** What is known of hosted zones by their ids; it never changes. */
const privacy = new Map<string, Promise<boolean>>();

/** Requests that wait, each with what lets it leave. Changes go first, preflight checks last. */
const moves = new Set<() => void>();
const polls = new Set<() => void>();
const checks = new Set<() => void>();
let wakeUp: NodeJS.Timeout | null = null;

/** Releases the requests that the rate allows, and schedules the rest. */
function releaseRequests(): void {
  wakeUp = null;
  for (;;) {
    const [release] = [moves, polls].find(({ size }) => size > 0) ?? checks;
    if (release === undefined) return;
    const nowMs = performance.now();
    if (!rate.take(nowMs)) {
      wakeUp = setTimeout(releaseRequests, rate.waitMs(nowMs));
      return;
    }
    release();
  }
}

/** Resolves with true when a request may leave, with false when it was given up before. */
function waitForRateLimit(queue: Set<() => void>, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (maySend: boolean): void => {
      queue.delete(release);
      signal.removeEventListener("abort", giveUp);
      resolve(maySend);
    };
    const release = (): void => end(true);
    const giveUp = (): void => end(false);
    signal.addEventListener("abort", giveUp);
    queue.add(release);
    if (signal.aborted) giveUp();
    else if (wakeUp === null) releaseRequests();
  });
}

/** The hosted zone of that id. */
export function route53Zone(options: Route53Options, load: LoadClient = () => import(PACKAGE)): ZoneApi {
  const product = `Route 53 (zone ${options.hostedZoneId})`;
  let via = "";
  let opened: Promise<{ readonly aws: Module; readonly client: Client }> | null = null;
  const open = async (): Promise<{ readonly aws: Module; readonly client: Client }> => {
    const aws = await loadModule(load);
    const { credentials, url } = options;
    const agents = agentsOf(CONNECT_MS, (text) => {
      via = text;
    });
    const settings = {
      region: signingRegion(process.env["AWS_REGION"] ?? ""),
      // Retries are decided here: the client's own retries would hide an unknown outcome.
      maxAttempts: 1,
      requestHandler: { connectionTimeout: CONNECT_MS, ...agents },
      ...(credentials === null ? {} : { credentials }),
      ...(url === null ? {} : { endpoint: url }),
    };
    return { aws, client: new aws.Route53Client(settings) };
  };

  const ask = async <T>(
    name: Exclude<keyof Module, "Route53Client">,
    input: object,
    shape: z.ZodType<T, unknown>,
    budget: Budget,
  ): Promise<T> => {
    opened ??= open();
    const { aws, client } = await opened;
    const late = new AbortController();
    const abortSignal = AbortSignal.any([budget.signal, late.signal]);
    let timer = setTimeout(() => late.abort(), budget.timeoutMs);
    // Before that the client looks for credentials and signs.
    let wasSent = false;
    const send: Middleware = (next) => (request) => {
      wasSent = true;
      return limitAnswers(next)(request);
    };
    const startedAt = performance.now();
    try {
      if (
        !(await waitForRateLimit(
          budget.isBackground === true ? checks : name === "GetChangeCommand" ? polls : moves,
          abortSignal,
        ))
      ) {
        const message = `${product} was not called in time: AWS allows only a few requests per second, and others went first`;
        throw new ProviderError("api_busy", message, { maybeDone: false, retriable: true });
      }
      clearTimeout(timer);
      const leftMs = budget.timeoutMs - (performance.now() - startedAt);
      timer = setTimeout(() => late.abort(), Math.min(EXCHANGE_MS, leftMs));
      const command = new aws[name](input);
      command.middlewareStack?.add(send, { step: "deserialize", priority: "low" });
      return shape.parse(await client.send(command, { abortSignal }));
    } catch (error) {
      const isChange = name === "ChangeResourceRecordSetsCommand";
      throw errorOf(product + via, error, isChange && wasSent, abortSignal.aborted);
    } finally {
      clearTimeout(timer);
    }
  };

  /** Waits until all name servers have the change. It was accepted: whatever fails from here on, it has happened. */
  const settle = async (id: string, first: string, budget: Budget): Promise<void> => {
    const endAt = performance.now() + budget.timeoutMs;
    const pending = (why: string): ProviderError => {
      const message = `${product} accepted the change, but not all of its name servers have it yet${why}`;
      return new ProviderError("api_pending", message, { maybeDone: true, retriable: true });
    };
    for (let status = first; status !== "INSYNC";) {
      if (endAt - performance.now() <= POLL_INTERVAL_MS || budget.signal.aborted) throw pending("");
      await pause(POLL_INTERVAL_MS, budget.signal);
      const part = { timeoutMs: endAt - performance.now(), signal: budget.signal };
      try {
        status = (await ask("GetChangeCommand", { Id: id }, changeSchema, part)).ChangeInfo.Status;
      } catch (error) {
        if (!(error instanceof ProviderError)) throw error;
        if (!error.retriable) throw pending(` (${error.message})`);
      }
    }
  };

  /** The record sets at these names, in as few questions as there are pages between them. */
  const readSets = async (names: readonly string[], budget: Budget): Promise<FoundSet[]> => {
    const endAt = performance.now() + budget.timeoutMs;
    const found: FoundSet[] = [];
    let open = [...names].sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));
    for (let first = open[0]; first !== undefined; first = open[0]) {
      const input = { HostedZoneId: options.hostedZoneId, StartRecordName: first };
      const part = { ...budget, timeoutMs: endAt - performance.now() };
      const page = await ask("ListResourceRecordSetsCommand", input, listSchema, part);
      const next = page.IsTruncated ? sortKey((page.NextRecordName ?? "").replaceAll("\\052", "*")) : null;
      // Of the name with which the page ends there may be more on the next one.
      const later = next === null ? [] : open.slice(1).filter((name) => sortKey(name) >= next);
      const asked = new Set(open.filter((name) => !later.includes(name)));
      for (const set of page.ResourceRecordSets) {
        const name = tryCanonicalName(fromOctal(set.Name));
        if (name !== null && asked.has(name)) found.push({ set, name, type: set.Type });
      }
      open = later;
    }
    return found;
  };

  const readPrivacy = async (budget: Budget): Promise<boolean> => {
    const input = {
      HostedZoneId: options.hostedZoneId,
      StartRecordName: options.zone,
      StartRecordType: "NS",
    };
    const [set] = (await ask("ListResourceRecordSetsCommand", input, listSchema, budget)).ResourceRecordSets;
    const servers = set?.Type === "NS" ? (set.ResourceRecords ?? []) : [];
    return servers.some(({ Value }) => isNamed(Value, PRIVATE_SERVER));
  };

  return {
    product,
    compares: true,
    settles: true,
    async read(names, budget): Promise<ZoneReading> {
      // Route 53 shows * as \052, which sorts elsewhere: a page that begins with such a name has it in either order.
      const starred = names.filter((name) => name.includes("*"));
      const parts = [names.filter((name) => !starred.includes(name)), ...starred.map((name) => [name])];
      const all = (await Promise.all(parts.map((part) => readSets(part, budget)))).flat();
      const records = all.flatMap(({ type, ...rest }) => (isMovedType(type) ? [{ ...rest, type }] : []));
      const special = records.find(({ set }) => set.ResourceRecords === undefined || "SetIdentifier" in set);
      if (special !== undefined) {
        const message = `${special.name} ${special.type} is an alias or has a routing policy: replace it with a plain record, as Pointsman moves only plain records`;
        throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
      }
      return {
        sets: records.map(({ name, type, set: { ResourceRecords = [] } }): ZoneSet => {
          const values = ResourceRecords.map(({ Value }) => fromOctal(Value));
          return { name, type, rdata: readValues(product, name, type, values) };
        }),
        others: all
          .filter(({ type }) => isOtherType(type))
          .flatMap(({ name, type, set }) =>
            (set.ResourceRecords ?? [{ Value: "" }]).map(({ Value }) => ({ name, type, value: Value })),
          ),
        async replace(wanted, ttlSeconds, part) {
          const owned = records.filter(({ name, type }) =>
            wanted.some((set) => set.name === name && set.type === type),
          );
          const Changes = [
            // As it was read: a deletion has to repeat it.
            ...owned.map(({ set }) => ({ Action: "DELETE", ResourceRecordSet: set })),
            ...wanted
              .filter(({ rdata }) => rdata.length > 0)
              .map(({ name, type, rdata }) => {
                const ResourceRecords = rdata.map((one) => ({ Value: toOctal(presentValue(type, one)) }));
                const set = { Name: name, Type: type, TTL: ttlSeconds, ResourceRecords };
                return { Action: "CREATE", ResourceRecordSet: set };
              }),
          ];
          const input = {
            HostedZoneId: options.hostedZoneId,
            ChangeBatch: { Comment: "pointsman", Changes },
          };
          const startedAt = performance.now();
          const { ChangeInfo } = await ask("ChangeResourceRecordSetsCommand", input, changeSchema, part);
          const timeoutMs = part.timeoutMs - (performance.now() - startedAt);
          await settle(ChangeInfo.Id, ChangeInfo.Status, { timeoutMs, signal: part.signal });
        },
      };
    },
    async checkWriteAccess(sets, ttlSeconds, budget) {
      const wanted = new Map(
        sets.filter(({ rdata }) => rdata.length > 0).map((set) => [`${set.name} ${set.type}`, set]),
      );
      const changeOf = (Action: string, { name, type }: ZoneSet, values: readonly string[]) => {
        const ResourceRecords = values.map((Value) => ({ Value }));
        return { Action, ResourceRecordSet: { Name: name, Type: type, TTL: ttlSeconds, ResourceRecords } };
      };
      // AWS checks the policy for every name, type and action first. Then the deletion fails, and the batch with it.
      const Changes = [...wanted.values()].flatMap((set) => [
        ...(set.isMark === true ? [changeOf("DELETE", set, ['"pointsman preflight check"'])] : []),
        changeOf(
          "CREATE",
          set,
          set.rdata.map((one) => toOctal(presentValue(set.type, one))),
        ),
      ]);
      const input = {
        HostedZoneId: options.hostedZoneId,
        ChangeBatch: { Comment: "pointsman preflight check", Changes },
      };
      try {
        await ask("ChangeResourceRecordSetsCommand", input, changeSchema, budget);
      } catch (error) {
        if (!(error instanceof ProviderError) || error.code !== "api_changed") throw error;
        if (!EXPECTED_REFUSAL.test(error.words) || error.words.includes("not permitted in zone")) {
          const message = `${product} does not accept the change (${error.words}): check hostedZoneId and the records`;
          throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
        }
      }
      // The step also has to follow its change, which is a right of its own.
      try {
        await ask("GetChangeCommand", { Id: NO_CHANGE_ID }, changeSchema, budget);
      } catch (error) {
        if (!(error instanceof ProviderError) || error.code !== "api_rejected") throw error;
      }
    },
    isPrivate(budget) {
      const id = options.hostedZoneId;
      const known = privacy.get(id) ?? readPrivacy(budget);
      privacy.set(id, known);
      known.catch(() => privacy.delete(id));
      return known;
    },
    close: () => {
      // It may never have been opened, or not have been there to open.
      opened?.then(({ client }) => client.destroy()).catch(() => {});
    },
  };
}

/** Route 53 is one service for all regions of a partition, and lives in one of them. */
function signingRegion(region: string): string {
  if (region.startsWith("cn-")) return "cn-northwest-1";
  if (region.startsWith("us-gov-")) return "us-gov-west-1";
  return region.startsWith("eusc-") ? "eusc-de-east-1" : "us-east-1";
}

async function loadModule(load: LoadClient): Promise<Module> {
  let loaded: unknown;
  try {
    loaded = await load();
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? "error";
    const remedy = `run "npm install ${PACKAGE}" in the directory where pointsman is installed, at every witness`;
    const message = `${PACKAGE} cannot be loaded (${code}): ${remedy}`;
    throw new ProviderError("api_client_missing", message, { maybeDone: false, retriable: false });
  }
  if (isModule(loaded)) return loaded;
  const message = `${PACKAGE} is a version that Pointsman does not support: install version 3`;
  throw new ProviderError("api_client_missing", message, { maybeDone: false, retriable: false });
}

function isModule(value: unknown): value is Module {
  if (typeof value !== "object" || value === null) return false;
  return NAMES.every((name) => typeof (value as Record<string, unknown>)[name] === "function");
}

/** Route 53 writes the bytes that it escapes in octal, where everybody else has decimal. */
function fromOctal(text: string): string {
  return reescape(text, 8, 10);
}

/** Route 53 sorts names by their labels from the right, as text that ends with a dot: "com.example.www." */
function sortKey(name: string): string {
  return `${name.toLowerCase().replace(/\.$/, "").split(".").reverse().join(".")}.`;
}

function toOctal(text: string): string {
  return reescape(text, 10, 8);
}

function reescape(text: string, from: number, to: number): string {
  return text.replace(/\\(?:(\d{3})|.)/gs, (whole, digits: string | undefined) =>
    digits === undefined ? whole : `\\${Number.parseInt(digits, from).toString(to).padStart(3, "0")}`,
  );
}

/** Ends an answer that is longer than any of Route 53: the client itself would read on for as long as it comes. */
const limitAnswers: Middleware = (next) => async (request) => {
  const answer = await next(request);
  let length = 0;
  const limit = new Transform({
    transform(chunk: Buffer, _, done) {
      length += chunk.length;
      if (length > ROUTE53_BYTES_MAX) done(new Error(`more than ${ROUTE53_BYTES_MAX} bytes`));
      else done(null, chunk);
    },
  });
  // Errors are reported to whoever reads the end of the pipeline.
  answer.response.body = pipeline(answer.response.body, limit, () => {});
  return answer;
};

/** What the client threw; it leaves AWS's answer in it. */
interface ClientError extends Partial<Error> {
  readonly code?: string;
  readonly syscall?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> };
  /** AWS refuses a change batch in a form of its own, which the client does not know. */
  readonly Messages?: { readonly Message?: string | readonly string[] };
}

/** The same in our form: AWS's own words, never the request. `wasSent`: it was a change that may have arrived. */
function errorOf(product: string, error: unknown, wasSent: boolean, isLate: boolean): ProviderError {
  if (error instanceof ProviderError) return error;
  const {
    name = "Error",
    message = "",
    code,
    syscall,
    $metadata,
    $response,
    Messages,
  } = error as ClientError;
  const status = $metadata?.httpStatusCode;
  const reason = Messages === undefined ? message : [Messages.Message ?? []].flat().join("; ");
  const isRefusedBatch = name === "InvalidChangeBatch" || Messages !== undefined;
  const words = oneLine(`${isRefusedBatch ? "InvalidChangeBatch" : name}: ${reason}`, 300);
  const make = (kind: string, what: string, retriable: boolean, maybeDone = false): ProviderError =>
    new ProviderError(kind, `${product} ${what}`, {
      maybeDone: wasSent && maybeDone,
      retriable,
      isSilent: status === undefined,
      isInternal: status !== undefined && status >= 500,
      retryAfterMs: readRetryAfter($response?.headers?.["retry-after"]),
      words,
    });
  if (error instanceof ProxyError) return make("api_unreachable", `could not be reached: ${message}`, true);
  if (isLate) return make("api_timeout", "did not answer in time", true, true);
  // The client also calls it a timeout, with a code, when a connection breaks after the request has left.
  const isConnectTimeout = name === "TimeoutError" && code === undefined;
  if (
    syscall === "connect" ||
    syscall === "getaddrinfo" ||
    error instanceof AggregateError ||
    isConnectTimeout
  )
    return make("api_unreachable", `could not be reached (${code ?? "no connection in time"})`, true);
  if (code !== undefined && isTlsSetupCode(code))
    return make(
      "api_tls",
      `has no valid certificate (${code}): check the URL and any proxy in between`,
      false,
    );
  if (isRefusedBatch)
    return make(
      "api_changed",
      `refused the change, perhaps because the records had changed (${words})`,
      true,
    );
  if (/^(Throttl|RequestLimitExceeded|TooManyRequests|PriorRequestNotComplete)/.test(name) || status === 429)
    return make("api_busy", `is busy (${words})`, true);
  if (name === "CredentialsProviderError" || status === 403 || status === 401)
    return make(
      "api_denied",
      `refused access (${words}): check the key, its policy, and this machine's clock`,
      false,
    );
  if (name === "NoSuchHostedZone")
    return make("api_not_found", `has no such zone (${words}): correct hostedZoneId`, false);
  // An unreadable success response is still a success.
  const isBroken = status === undefined || status < 300;
  if (!isBroken && status < 500) return make("api_rejected", `does not accept the request (${words})`, false);
  // Connection failures have no status: they may have struck after the request.
  return make(isBroken ? "api_broken" : "api_busy", `gave no valid answer (${words})`, true, true);
}
