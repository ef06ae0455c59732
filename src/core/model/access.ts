/**
 * Who may use the cluster: tokens that were granted, and certificates that were revoked.
 *
 * The core only replicates these lists. Their times are wall times, as in certificates, and the drivers compare them
 * (io/tls).
 */

/** What a person or a program may do. Each role includes those before it. */
export const ROLES = ["viewer", "operator", "admin"] as const;
export type Role = (typeof ROLES)[number];

/** A token is easier to lose than a key, so none has the role admin. `heartbeat`: it may only send its own beats. */
export const TOKEN_ROLES = ["viewer", "operator", "heartbeat"] as const;

/** Any role that a caller can have, or a call can need. */
export type CallerRole = Role | "heartbeat";

/** Whether a caller with that role may make a call that needs `needed`. Operators may send beats, viewers may not. */
export function isAllowed(role: CallerRole, needed: CallerRole): boolean {
  if (role === "heartbeat") return needed === "heartbeat";
  return ROLES.indexOf(role) >= ROLES.indexOf(needed === "heartbeat" ? "operator" : needed);
}

/** What a certificate can be for. */
export const IDENTITY_KINDS = ["witness", "agent", ...ROLES] as const;
export type IdentityKind = (typeof IDENTITY_KINDS)[number];

export interface Token {
  readonly name: string;
  readonly role: (typeof TOKEN_ROLES)[number];
  /** Hash of the token's text, in hex. The text itself is stored nowhere. */
  readonly sha256: string;
  /** Unit: ms since 1970. */
  readonly expiresWallMs: number;
}

export interface Revocation {
  /** `KIND/NAME`, such as `operator/anna`. */
  readonly name: string;
  /** Certificates of that name that were issued at this time or earlier are refused. Unit: ms since 1970. */
  readonly untilWallMs: number;
}

/** `used`: a machine has got its certificate, and is still joining. The last three are final. */
export const INVITATION_STAGES = ["open", "used", "joined", "expired", "withdrawn"] as const;

/** What the cluster knows of an invitation. Its secret stays with `invite` and `join`. */
export interface Invitation {
  /** Hash of the pass that `join` shows to a witness, in hex. */
  readonly id: string;
  /** `witness/NAME` or `agent/NAME`. */
  readonly name: string;
  readonly stage: (typeof INVITATION_STAGES)[number];
  /** Hash of the public key that used it, in hex. While `open`: of a key that the machine may keep, or null. */
  readonly key: string | null;
}

export function isPending({ stage }: Invitation): boolean {
  return stage === "open" || stage === "used";
}

export interface Access {
  readonly tokens: readonly Token[];
  readonly revocations: readonly Revocation[];
  /** The latest ones, oldest first. */
  readonly invitations?: readonly Invitation[];
}

export const NO_ACCESS: Access = { tokens: [], revocations: [] };

/** What `ListAccess` answers. */
export interface AccessReport {
  readonly tokens: readonly (Omit<Token, "sha256"> & {
    /** Only for heartbeat tokens. */
    readonly acceptedAfterExpiry?: boolean;
  })[];
  readonly revocations: readonly Revocation[];
}

export type AccessCommand =
  | ({ readonly kind: "access_grant"; readonly by: string } & Token)
  /** `host`: the joining machine, for the history; empty until it is known. */
  | ({ readonly kind: "access_invite"; readonly host: string; readonly by: string } & Invitation)
  /** A `name` without a slash names a token; the time is then ignored. */
  | ({ readonly kind: "access_revoke"; readonly by: string } & Revocation);

/**
 * The key `tls` of the configuration. Each witness takes it from its own file, so they can be changed one at a time.
 */
export interface TlsConfig {
  /** `prefer`: connections without TLS are accepted too, while a running cluster changes over. */
  readonly mode: "require" | "prefer";
  readonly directory: string;
  /** How expired certificates of witnesses and agents are treated. */
  readonly expired: "accept" | "refuse";
  /** `login`: /metrics needs the role viewer. */
  readonly metrics: "login" | "open";
}

/** The end of a certificate or a CA. Times in ms since 1970. */
export interface Expiry {
  readonly name: string;
  readonly expiresWallMs: number;
  /** When the warnings begin. Absent: an older release reported it. */
  readonly warnWallMs?: number;
}

/** A certificate, which expires with its CA at the latest. Older releases report none of the optional fields. */
export interface CertificateReport extends Expiry {
  /** The CA above it that expires first. */
  readonly authority?: Expiry;
  /** The name of the CA that issued it. */
  readonly signedBy?: string;
  /** The CAs that the machine's running process trusts, the oldest first. Absent: not known. */
  readonly trusts?: readonly string[];
}

/** What one witness knows about its own certificates and about those of its peers and clients. */
export interface TlsReport {
  readonly mode: TlsConfig["mode"] | "off";
  /** Its own, and those of the witnesses and agents that are connected to it. */
  readonly certificates: readonly CertificateReport[];
  /** The newest certificate that each person has used at this witness, if it is still accepted. */
  readonly people?: readonly CertificateReport[];
  /** The configured agents that are not connected to it, as `agent/NAME`. */
  readonly absent?: readonly string[];
  /** In mode `prefer`: who would be refused in mode `require`, and how long ago they were last seen. Unit: ms. */
  readonly unproven: readonly { readonly who: string; readonly ageMs: number }[];
  readonly warnings: readonly { readonly code: string; readonly message: string }[];
}

/** How the names of callers without a certificate begin. */
export const CALLER_PREFIX = { token: "token ", unproven: "unproven from " } as const;
