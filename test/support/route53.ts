/**
 * A local Route 53: the three operations that are used, by AWS's published API model (route53-model.json, taken from
 * botocore 1.43.107, Apache-2.0, without its texts), with the semantics that the model's texts give to a change batch:
 * all or none, a DELETE must name every value as it stands, a CREATE must find nothing. Names come back as the
 * developer guide says: everything but letters, digits, hyphens and underscores in octal.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { type ApiModel, AwsRefusal, checkSignature, parseXml, readShape, writeShape } from "./aws.js";

const MODEL = JSON.parse(
  readFileSync(fileURLToPath(new URL("../../../test/support/route53-model.json", import.meta.url)), "utf8"),
) as ApiModel;
const NAMESPACE = ' xmlns="https://route53.amazonaws.com/doc/2013-04-01/"';

export interface RecordSet53 {
  readonly Name: string;
  readonly Type: string;
  readonly TTL?: number;
  readonly SetIdentifier?: string;
  readonly ResourceRecords?: readonly { readonly Value: string }[];
}

interface Change {
  readonly Action: string;
  readonly ResourceRecordSet: RecordSet53;
}

export interface Route53 {
  readonly url: string;
  readonly zoneId: string;
  readonly id: string;
  readonly secret: string;
  readonly sets: readonly RecordSet53[];
  /** Batches that were made. */
  readonly batches: number;
  /** How often a change is looked at before it is INSYNC; it may be changed. */
  looksUntilSync: number;
  /** Requests a second, of which as many may come at once; AWS allows 5. Without end unless a test changes it. */
  rate: number;
  /** Where the partition's Route 53 lives. */
  region: string;
  /** Record sets on one page of a list, at most 300. */
  pageMax: number;
  /** The operations that were asked for. */
  readonly asked: readonly string[];
  /** Operations that are always refused, with code, message and status. */
  readonly refusals: Map<string, readonly [string, string, number]>;
  /** Writes a set as somebody else would, in place of what is there. */
  put(set: RecordSet53): void;
  close(): Promise<void>;
}

/** Starts it on a free port, with one empty zone. */
export async function startRoute53(): Promise<Route53> {
  const credentials = { id: "AKIDFORTESTSONLY0000", secret: "a-secret-for-tests/only+0000000000000000" };
  const zoneId = "Z0123456789ABCDEFGHIJ";
  const looks = new Map<string, number>();
  let sets: readonly RecordSet53[] = [];
  let batches = 0;

  const operations: Readonly<Record<string, (id: string, query: URLSearchParams, body: string) => object>> = {
    ChangeResourceRecordSets: (id, _query, body) => {
      checkZone(id, zoneId);
      const input = parseXml(body);
      if (input.name !== "ChangeResourceRecordSetsRequest")
        throw new AwsRefusal("MalformedInput", input.name);
      const [batch] = input.children;
      if (batch?.name !== "ChangeBatch") throw new AwsRefusal("InvalidInput", "no ChangeBatch");
      const { Changes } = readShape(MODEL, "ChangeBatch", batch) as { readonly Changes: readonly Change[] };
      sets = applyBatch(sets, Changes);
      const change = `C${String(++batches).padStart(14, "0")}`;
      looks.set(change, 0);
      return infoOf(change, "PENDING");
    },
    ListResourceRecordSets: (id, query) => {
      checkZone(id, zoneId);
      const from = keyOf(query.get("name") ?? "");
      const type = query.get("type") ?? "";
      const max = Math.min(Number(query.get("maxitems") ?? 300), lab.pageMax);
      const found = sets.filter(
        ({ Name, Type }) => keyOf(Name) > from || (keyOf(Name) === from && Type >= type),
      );
      const next = found[max];
      return {
        ResourceRecordSets: found.slice(0, max),
        IsTruncated: next !== undefined,
        ...(next === undefined ? {} : { NextRecordName: next.Name, NextRecordType: next.Type }),
        MaxItems: String(max),
      };
    },
    GetChange: (id) => {
      const seen = looks.get(id);
      if (seen === undefined) throw new AwsRefusal("NoSuchChange", `no change ${id}`, 404);
      looks.set(id, seen + 1);
      return infoOf(id, seen + 1 >= lab.looksUntilSync ? "INSYNC" : "PENDING");
    },
  };

  const asked: string[] = [];
  let tokens = 1;
  let countedAtMs = performance.now();
  const isOverRate = (): boolean => {
    const nowMs = performance.now();
    tokens = Math.min(1, tokens + (nowMs - countedAtMs) / 1000);
    countedAtMs = nowMs;
    if (tokens < 1 / lab.rate) return true;
    tokens -= 1 / lab.rate;
    return false;
  };

  const server = createServer(async (request, response) => {
    let body = "";
    for await (const chunk of request) body += chunk;
    const answer = (status: number, xml: string): void => {
      response.writeHead(status, { "content-type": "text/xml" });
      response.end(`<?xml version="1.0" encoding="UTF-8"?>\n${xml}`);
    };
    try {
      checkSignature(request, body, credentials, "route53", lab.region);
      const url = new URL(request.url ?? "", "http://localhost");
      const { name, id } = operationOf(request.method ?? "", url.pathname);
      asked.push(name);
      if (isOverRate()) throw new AwsRefusal("Throttling", "Rate exceeded");
      const refusal = lab.refusals.get(name);
      if (refusal !== undefined) throw new AwsRefusal(...refusal);
      const output = operations[name]?.(id, url.searchParams, body);
      const xml = writeShape(MODEL, MODEL.operations[name]?.output.shape ?? "", `${name}Response`, output);
      answer(200, xml.replace(">", `${NAMESPACE}>`));
    } catch (error) {
      if (!(error instanceof AwsRefusal)) {
        answer(500, `<ErrorResponse><Error><Code>InternalError</Code></Error></ErrorResponse>`);
        throw error;
      }
      if (error.code === "InvalidChangeBatch") {
        // The one refusal that has a form of its own, as AWS's clients for Go and Kotlin know it.
        const messages = `<Messages><Message>${error.message}</Message></Messages><RequestId>1</RequestId>`;
        return answer(error.status, `<InvalidChangeBatch${NAMESPACE}>${messages}</InvalidChangeBatch>`);
      }
      const text = `<Error><Type>Sender</Type><Code>${error.code}</Code><Message>${error.message}</Message></Error>`;
      answer(error.status, `<ErrorResponse${NAMESPACE}>${text}<RequestId>1</RequestId></ErrorResponse>`);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const lab: Route53 = {
    ...credentials,
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    zoneId,
    looksUntilSync: 1,
    rate: Number.POSITIVE_INFINITY,
    region: "us-east-1",
    pageMax: 300,
    asked,
    refusals: new Map(),
    get sets() {
      return sets;
    },
    get batches() {
      return batches;
    },
    put: (set) => {
      sets = sort([...sets.filter((other) => !isSame(other, set)), { ...set, Name: absolute(set.Name) }]);
    },
    close: () =>
      new Promise((resolve) => {
        server.closeAllConnections();
        server.close(() => resolve());
      }),
  };
  return lab;
}

/** Which operation of the model a request is, and the id in its path. */
function operationOf(method: string, path: string): { readonly name: string; readonly id: string } {
  const [, zone] = /^\/2013-04-01\/hostedzone\/([^/]+)\/rrset\/?$/.exec(path) ?? [];
  if (zone !== undefined)
    return { name: method === "POST" ? "ChangeResourceRecordSets" : "ListResourceRecordSets", id: zone };
  const [, change] = /^\/2013-04-01\/change\/([^/]+)$/.exec(path) ?? [];
  if (change === undefined) throw new AwsRefusal("UnknownOperationException", path, 404);
  return { name: "GetChange", id: change };
}

function checkZone(id: string, zoneId: string): void {
  if (id !== zoneId) throw new AwsRefusal("NoSuchHostedZone", `No hosted zone found with ID: ${id}`, 404);
}

function infoOf(change: string, Status: string): object {
  return { ChangeInfo: { Id: `/change/${change}`, Status, SubmittedAt: new Date().toISOString() } };
}

/** What stands after the batch; throws when any part of it cannot be, and then nothing has changed. */
function applyBatch(before: readonly RecordSet53[], changes: readonly Change[]): readonly RecordSet53[] {
  const refuse = (what: string): AwsRefusal => new AwsRefusal("InvalidChangeBatch", what);
  let sets = before;
  const deleted = new Set<string>();
  for (const { Action, ResourceRecordSet } of changes) {
    const set = { ...ResourceRecordSet, Name: absolute(ResourceRecordSet.Name) };
    const label = `${set.Name} ${set.Type}`;
    const there = sets.find((other) => isSame(other, set));
    if (Action === "DELETE") {
      if (deleted.has(label)) throw refuse(`${label} is deleted more than once`);
      deleted.add(label);
      if (there === undefined) throw refuse(`Tried to delete ${label}, but it was not found`);
      if (valuesOf(there) !== valuesOf(set))
        throw refuse(`Tried to delete ${label}, but the values provided do not match the current values`);
      sets = sets.filter((other) => other !== there);
      continue;
    }
    if (set.TTL === undefined || set.ResourceRecords === undefined)
      throw refuse(`${label} has no TTL or values`);
    if (set.Type === "TXT" && !set.ResourceRecords.every(({ Value }) => TXT.test(Value)))
      throw refuse(
        `Invalid Resource Record: FATAL problem: InvalidCharacterString encountered with ${label}`,
      );
    if (Action === "CREATE" && there !== undefined)
      throw refuse(`Tried to create ${label}, but it already exists`);
    const others = sets.filter((other) => other !== there && other.Name === set.Name);
    if (others.length > 0 && (set.Type === "CNAME" || others.some(({ Type }) => Type === "CNAME")))
      throw refuse(
        `RRSet of type ${set.Type} with DNS name ${set.Name} is not permitted as it conflicts with other records with the same DNS name in zone example.com.`,
      );
    sets = [...sets.filter((other) => other !== there), set];
  }
  return sort(sets);
}

/** Strings in quotes; a byte that is not printable ASCII, a quote or a backslash only as an escape, in octal. */
const TXT = /^"(?:[ !#-[\]-~]|\\[0-3][0-7]{2}|\\["\\])*"(?: "(?:[ !#-[\]-~]|\\[0-3][0-7]{2}|\\["\\])*")*$/;

/** A name as Route 53 gives it back, from any spelling that it takes. */
function absolute(name: string): string {
  const plain = name.replace(/\\([0-3][0-7]{2})/g, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 8)),
  );
  const shown = plain
    .toLowerCase()
    .replace(/[^a-z0-9_.-]/g, (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, "0")}`);
  return `${shown.replace(/\.$/, "")}.`;
}

/** Route 53 sorts by the labels from the right, with a dot at the end. */
const keyOf = (name: string): string => `${absolute(name).slice(0, -1).split(".").reverse().join(".")}.`;
const sort = (sets: readonly RecordSet53[]): RecordSet53[] =>
  [...sets].sort((a, b) => (`${keyOf(a.Name)} ${a.Type}` < `${keyOf(b.Name)} ${b.Type}` ? -1 : 1));
const isSame = (a: RecordSet53, b: RecordSet53): boolean =>
  absolute(a.Name) === absolute(b.Name) && a.Type === b.Type && a.SetIdentifier === b.SetIdentifier;
const valuesOf = ({ TTL, ResourceRecords = [] }: RecordSet53): string =>
  JSON.stringify([TTL, ResourceRecords.map(({ Value }) => Value).sort()]);
