/**
 * What `join` and `invite` tell each other through a witness. `join` takes these steps, and may repeat each of them:
 *
 *   offer    what would this machine become? Changes nothing, so that the machine can check itself first
 *   database binds the invitation like `certify`, and returns a certificate for a database server that has none
 *   certify  binds the invitation to the machine's key, and returns the certificate
 *   admit    makes the machine a learner, or lists it as an agent
 *   finish   promotes the learner, or sees the agent running, and ends the invitation
 *
 * Every message begins with an HMAC under the invitation's secret, which no witness has. A request is also signed with
 * the machine's key, and an answer's HMAC covers its request.
 */
import { createHmac, createPublicKey, type KeyObject, sign, timingSafeEqual, verify } from "node:crypto";
import { deflateSync, inflateSync } from "node:zlib";
import { z } from "zod";
import type { ReportedPorts } from "../../core/model/agents/agent.js";
import type { WitnessConfig } from "../../core/model/config.js";
import { CONFIG_BYTES_MAX } from "../../io/limits/files.js";
import { formatHostPort, readHostPort } from "../../io/net/host-port.js";

const requestSchema = z.object({
  step: z.enum(["offer", "database", "certify", "admit", "finish"]),
  /** Where the others reach the machine. */
  host: z
    .string()
    .regex(/^[\w.:-]+$/)
    .refine((host) => typeof readHostPort(formatHostPort({ host, port: 1 })) !== "string"),
  /** The id of the witness's data directory, if it has one. */
  disk: z.string().nullable(),
  /** For the step `database`: the public key of that group's server, in PEM. */
  database: z.object({ group: z.string(), key: z.string() }).optional(),
});

export type Request = z.output<typeof requestSchema>;

interface CommonOffer {
  readonly name: string;
  readonly cluster: string;
  /** The text of ca.crt. */
  readonly ca: string;
  /** The other voters. */
  readonly witnesses: readonly {
    readonly id: string;
    readonly peers: readonly string[];
    readonly isUp: boolean;
  }[];
}

export interface WitnessOffer extends CommonOffer {
  readonly kind: "witness";
  /** The configuration, which `join` completes with its own entry. */
  readonly document: string;
  /** Its name and site, with the addresses of the witness that it replaces, or else of another one. */
  readonly model: WitnessConfig;
  readonly replaces: boolean;
  /** The data directories that the cluster knows under this name. */
  readonly disks: readonly string[];
}

export interface AgentOffer extends CommonOffer {
  readonly kind: "agent";
  readonly site: string;
  readonly tlsMode: "require" | "prefer";
  readonly groups: readonly Guarded[];
  /** It gets a further group, or the current witnesses. */
  readonly isRunning: boolean;
  /** It only gets a further group, which needs no new certificate. */
  readonly keepsCertificate?: boolean;
  /** The first of the groups only observes, so it is new, even if one of that name has left this host. */
  readonly isObserved?: boolean;
  /** Agents guard all its groups at other sites, so its gate can be shut before it starts. */
  readonly isStandby: boolean;
  /** Its groups only observe, and no agent of another site reports on them yet. */
  readonly isFirst?: boolean;
  /** The ports that each group's checks use on this host, such as "53/udp". 0.5.0 neither sends nor reads it. */
  readonly checked?: Readonly<Record<string, readonly string[]>>;
}

export interface Traffic {
  /** With or without a prefix. */
  readonly address: string | null;
  readonly tcp: readonly number[];
  readonly udp: readonly number[];
}

/** What an agent guards for a group, unless its file has the group already. Without any of it, the file must. */
export interface Guarded extends Traffic {
  readonly group: string;
  /** The hosts that the site's checks ask. */
  readonly hosts: readonly string[];
  /** Takes the place of the traffic above, which is then empty: an older `join` must refuse, and not guard a part. */
  readonly managed?: Managed;
  /** Absent: clients do not use the host's own addresses, or `invite` is of 0.5.0. */
  readonly byPorts?: ByPorts;
}

/** What `join` needs to find a service's further ports. That of 0.5.0 ignores it, and fences only the traffic. */
export interface ByPorts {
  /** The ports that stay open on purpose. */
  readonly open: readonly string[];
  /** The hosts that the group's checks ask, at all sites. */
  readonly peers: readonly string[];
  /** What the group's other agents fence. Absent: none has reported that. */
  readonly known?: ReportedPorts;
  /** Another site, whose host knows the ports that nobody has named. */
  readonly servedAt?: string;
}

export interface Managed extends Traffic {
  /** Empty: the group has some, and `join` asks for them. */
  readonly units?: readonly string[];
  readonly database?: {
    /** `host:port` by site. */
    readonly hosts: Readonly<Record<string, string>>;
    readonly serving: string;
    /** The addresses in this site's DNS records. */
    readonly records?: readonly string[];
    readonly loss: string;
  };
}

export type Offer = WitnessOffer | AgentOffer;

export interface Answers {
  readonly offer: Offer;
  readonly database: { readonly certificate: string };
  readonly certify: { readonly certificate: string };
  readonly admit: object;
  /** `waiting`: what is still missing; null: it has joined. */
  readonly finish: { readonly waiting: string | null; readonly notes: readonly string[] };
}

export interface Failure {
  readonly error: { readonly exit: number; readonly code: string; readonly message: string };
}

const MAC_BYTES = 32;
const SIGNATURE_BYTES = 64;
/** A P-256 key in DER. */
const KEY_BYTES = 91;
const dsaEncoding = "ieee-p1363";

/** `key`: the machine's private key, in PEM. Signatures are random, so no two requests are equal. */
export function sealRequest(secret: Buffer, key: string, request: Request): Buffer {
  const text = Buffer.from(JSON.stringify(request));
  const publicKey = createPublicKey(key).export({ type: "spki", format: "der" });
  const signature = sign("sha256", Buffer.concat([secret, text]), { key, dsaEncoding });
  return seal(secret, Buffer.from("request"), Buffer.concat([publicKey, signature, text]));
}

/** Null: it is forged or damaged. */
export function openRequest(
  secret: Buffer,
  sealed: Uint8Array,
): (Request & { readonly key: KeyObject }) | null {
  return open(secret, Buffer.from("request"), sealed, (body) => {
    const key = createPublicKey({ key: body.subarray(0, KEY_BYTES), type: "spki", format: "der" });
    const signature = body.subarray(KEY_BYTES, KEY_BYTES + SIGNATURE_BYTES);
    const text = body.subarray(KEY_BYTES + SIGNATURE_BYTES);
    if (key.asymmetricKeyDetails?.namedCurve !== "prime256v1") return null;
    if (!verify("sha256", Buffer.concat([secret, text]), { key, dsaEncoding }, signature)) return null;
    return { ...requestSchema.parse(JSON.parse(String(text))), key };
  });
}

export function sealAnswer(secret: Buffer, request: Uint8Array, answer: object): Buffer {
  return seal(secret, answering(request), deflateSync(JSON.stringify(answer)));
}

/** Null: it is forged or damaged, or answers another request. */
export function openAnswer(secret: Buffer, request: Uint8Array, sealed: Uint8Array): object | null {
  return open(secret, answering(request), sealed, (body) =>
    z.looseObject({}).parse(JSON.parse(String(inflateSync(body, { maxOutputLength: 2 * CONFIG_BYTES_MAX })))),
  );
}

function answering(request: Uint8Array): Buffer {
  return Buffer.from(`answer to ${Buffer.from(request).toString("hex", 0, MAC_BYTES)}:`);
}

function seal(secret: Buffer, context: Uint8Array, body: Buffer): Buffer {
  return Buffer.concat([createHmac("sha256", secret).update(context).update(body).digest(), body]);
}

function open<T>(
  secret: Buffer,
  context: Uint8Array,
  sealed: Uint8Array,
  read: (body: Buffer) => T,
): T | null {
  const body = Buffer.from(sealed.subarray(MAC_BYTES));
  try {
    return timingSafeEqual(seal(secret, context, body), sealed) ? read(body) : null;
  } catch {
    return null;
  }
}
