/**
 * The joining machine's side of the exchange (messages.ts), and its key.
 *
 * The key is on the disk before the invitation is bound to it, so a repeated `join` is recognized as the same machine.
 */
import { createPublicKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { AdminClientError, connectAdmin } from "../../client/connection.js";
import { errorOfRefusal } from "../../client/error.js";
import { isSafeToRetry } from "../../core/model/code.js";
import { abortAfter } from "../../io/deadline.js";
import { CALL_TIMEOUT_MS } from "../../io/limits/tcp-ports.js";
import { formatHostPort, type HostPort } from "../../io/net/host-port.js";
import { authorityName } from "../../io/tls/chain.js";
import { type ClientTrust, certificatesIn, parseTrust, pathsIn } from "../../io/tls/credentials.js";
import { newKey } from "../../io/tls/issue.js";
import { formatDate, readIdentity } from "../../io/tls/verify.js";
import { isRefusal } from "../../protocol/admin/requests.js";
import { invitationId, type JoinDelivery, NO_BODY } from "../../protocol/admin/wire-join.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import { Machine, type Unit } from "../setup/machine.js";
import { joinError, notReady, occupied } from "./codes.js";
import {
  type AgentOffer,
  type Answers,
  type Failure,
  type Offer,
  openAnswer,
  type Request,
  sealRequest,
} from "./messages.js";
import { clusterHash, keyHash, type Token } from "./token.js";

const CONNECT_MS = 10_000;

export interface JoinOptions {
  readonly host?: string;
  readonly interface?: string;
  readonly secretFile?: readonly string[];
  readonly despiteChecks: boolean;
  readonly privateLink?: boolean;
  readonly out?: string;
  readonly json: boolean;
}

interface Route {
  readonly address: string;
  readonly localAddress: string;
  readonly trust: ClientTrust;
  readonly token: Token;
}

/** Long enough for a witness to restart. Unit: ms. */
const RETRY_MS = 30_000;
/** How long the cluster may take to accept a new process; ten times that if a person starts it. Unit: ms. */
const FINISH_MS = 60_000;
const QUIET_MS = 10_000;

export class Joiner {
  readonly machine: Machine;
  readonly route: Route;
  /** The invitation as it was at the start, and this machine's address as the witness sees it. */
  readonly first: JoinDelivery;
  readonly #keyFile: string;
  #key = "";
  /** Sent with every step. */
  facts: Omit<Request, "step">;

  private constructor(machine: Machine, route: Route, first: JoinDelivery) {
    this.machine = machine;
    this.route = route;
    this.first = first;
    this.#keyFile = join(machine.paths.etc, `join-${invitationId(route.token.pass).slice(0, 16)}.key`);
    this.facts = { host: "unknown", disk: null };
  }

  /** Writes nothing. Throws `CliError` unless this machine can use the invitation, or has done so. */
  static async open(to: HostPort, token: Token, out: string | undefined): Promise<Joiner> {
    const route = { address: formatHostPort(to), token, ...(await pinnedTrust(to, token)) };
    const first = await deliver(route, NO_BODY);
    const kind = first.name.startsWith("agent/") ? "agent" : "witness";
    const joiner = new Joiner(await Machine.open(kind, out), route, first);
    const { etc, tls } = joiner.machine.paths;
    const keys = await Promise.all([pathsIn(tls, kind).key, ...(await keyFilesIn(etc))].map(textOf));
    joiner.#key =
      keys.find((key) => hashOf(key) === first.key) ?? (await textOf(joiner.#keyFile)) ?? newKey();
    joiner.#refuseIfOver(first);
    return joiner;
  }

  async ask<S extends Request["step"]>(step: S, more: Partial<Request> = {}): Promise<Answers[S]> {
    const { token, address } = this.route;
    let request: Uint8Array = NO_BODY;
    const delivery = await deliver(this.route, () => {
      request = sealRequest(token.secret, this.#key, { step, ...this.facts, ...more });
      return request;
    });
    if (delivery.body.length === 0) {
      this.#refuseIfOver(delivery);
      // The last answer was lost.
      if (delivery.stage === "joined" && step === "finish")
        return { waiting: null, notes: ["Joined."] } as object as Answers[S];
      throw (
        expiryOf(token) ??
        joinError("invitation_unattended", `no \`pointsman invite\` is waiting at ${address}`)
      );
    }
    const answer = openAnswer(token.secret, request, delivery.body);
    if (answer === null)
      throw joinError(
        "invitation_damaged",
        "the answer was altered on its way",
        `check the witness at ${address}`,
      );
    if (!("error" in answer)) return answer as Answers[S];
    const { exit, code, message } = printable((answer as Failure).error);
    throw new CliError(exit, code, message);
  }

  /** Refuses the certificates of another cluster or machine. Resolves with whether this cluster's CA is there. */
  async checkCertificates(directory: string, { kind, name, ca }: Offer): Promise<boolean> {
    const paths = pathsIn(directory, kind);
    const [trusted, own] = await Promise.all([textOf(paths.ca), textOf(paths.cert)]);
    const ours = certificatesIn(ca, "the CA").map(authorityName);
    if (
      trusted !== null &&
      !certificatesIn(trusted, paths.ca).some((one) => ours.includes(authorityName(one)))
    )
      throw occupied(directory, "a cluster with another CA");
    const holder = own && readIdentity(certificatesIn(own, paths.cert)[0].subjectAltName ?? "")?.name;
    if (holder && holder !== `${kind}/${name}`) throw occupied(paths.cert, holder);
    return trusted !== null;
  }

  /** Binds the invitation to this machine, and resolves with the certificate for that database's key. */
  async certifyDatabase(offer: AgentOffer, database: NonNullable<Request["database"]>): Promise<string> {
    if (!offer.keepsCertificate) await this.machine.install(this.#keyFile, this.#key, "root");
    const { certificate } = await this.ask("database", { database }).catch((error: unknown) => {
      // That is how an `invite` of 0.5.0 answers a step that it does not know.
      if (!(error instanceof CliError) || error.code !== "invitation_damaged") throw error;
      throw notReady(
        `the database got no certificate (${error.message}). If \`invite\` runs an older release, upgrade that machine`,
      );
    });
    return certificate;
  }

  /** Uses up the invitation, and installs key and certificates. Resolves with whether the certificate is new. */
  async certify(directory: string, offer: Offer): Promise<boolean> {
    const { machine } = this;
    const { kind, ca } = offer;
    if (offer.kind === "agent" && offer.keepsCertificate) return this.ask("certify").then(() => false);
    const paths = pathsIn(directory, kind);
    await machine.install(this.#keyFile, this.#key, "root");
    const { certificate } = await this.ask("certify");
    const isNew = (await textOf(paths.cert)) !== certificate;
    await machine.install(paths.ca, ca, "everyone");
    await machine.install(paths.key, this.#key, kind === "witness" ? "witness" : "root");
    await machine.install(paths.cert, certificate, "everyone");
    // A repeated `join` needs the key before it learns of an unusual directory.
    if (directory === machine.paths.tls) await rm(this.#keyFile, { force: true });
    return isNew;
  }

  /**
   * Starts the unit, and waits until the cluster has accepted it; resolves with the closing remarks. `obstacle` rejects
   * while the process is not running, and then says what it still lacks, or null.
   */
  async finish(unit: Unit, obstacle: () => Promise<string | null>, cli: Cli): Promise<readonly string[]> {
    await this.machine.start(unit, () => obstacle().then(() => true), cli.note);
    let said = "";
    for (const startMs = performance.now(); ; await sleep(250)) {
      const here = await obstacle().catch(() => `${unit.name} has stopped: see its log`);
      const { waiting, notes } = printable(
        here === null ? await this.ask("finish") : { waiting: here, notes: [] },
      );
      if (waiting === null) return notes;
      const waitedMs = performance.now() - startMs;
      if (waitedMs > FINISH_MS * (this.machine.hasSystemd ? 1 : 10)) throw notReady(waiting);
      if (waitedMs < QUIET_MS || waiting === said) continue;
      cli.note(`Waiting: ${waiting}`);
      said = waiting;
    }
  }

  #refuseIfOver({ stage, key, name }: JoinDelivery): void {
    const which = printable(`the invitation for ${name}`);
    if (stage === "expired") throw expiredError(this.route.token);
    if (stage === "withdrawn") throw joinError("invitation_withdrawn", `${which} was withdrawn`);
    if (stage !== "open" && key !== hashOf(this.#key))
      throw joinError("invitation_used", `${which} has already been used`);
  }
}

/** The text of a file; null: there is none. */
export function textOf(path: string): Promise<string | null> {
  return readFile(path, "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    if (code === "ENOENT") return null;
    throw notReady(`${path} cannot be read (${code})`);
  });
}

async function keyFilesIn(etc: string): Promise<string[]> {
  const names = await readdir(etc).catch(() => []);
  return names.filter((name) => /^join-\w+\.key$/.test(name)).map((name) => join(etc, name));
}

function hashOf(key: string | null): string | undefined {
  try {
    return keyHash(createPublicKey(key ?? ""));
  } catch {
    return undefined;
  }
}

function expiredError({ expiresWallMs }: Token): CliError {
  return joinError("invitation_expired", `the invitation expired on ${formatDate(expiresWallMs)}`);
}

/** A new machine's clock may be wrong, so it only explains a refusal, and never causes one. */
function expiryOf(token: Token): CliError | null {
  return Date.now() > token.expiresWallMs ? expiredError(token) : null;
}

/** Retries while the witness is away; each try of a step needs a new request. */
async function deliver(
  { address, trust, token }: Route,
  body: Uint8Array | (() => Uint8Array),
): Promise<JoinDelivery> {
  const isStep = typeof body === "function";
  for (const endMs = performance.now() + (isStep ? RETRY_MS : 0); ; await sleep(500)) {
    try {
      const witness = await connectAdmin(address, CONNECT_MS, undefined, { trust });
      const answer = await witness
        .join({ pass: token.pass, body: isStep ? body() : body }, CALL_TIMEOUT_MS)
        .finally(() => witness.close());
      if (!isRefusal(answer)) return answer;
      if (answer.code === "no_identity" && !isStep)
        throw (
          expiryOf(token) ??
          joinError("invitation_withdrawn", `the cluster at ${address} does not know this invitation`)
        );
      // A witness that has just started may not have applied the invitation yet.
      const mayPass = isSafeToRetry(answer.code) || answer.code === "no_identity";
      if (!mayPass || performance.now() > endMs) throw errorOfRefusal(printable(answer));
    } catch (error) {
      if (!(error instanceof AdminClientError)) throw error;
      if (error.code === "admin_untrusted")
        throw joinError(
          "invitation_foreign",
          `${address} is not a witness of the inviting cluster, so nothing was sent`,
        );
      if (!error.retriable || performance.now() > endMs)
        throw new CliError(EXIT.unreachable, error.code, printable(error.message));
    }
  }
}

/**
 * Finds the CA that an invitation pins among the certificates that a server presents. Nothing is sent to it.
 * Anybody can present the CA's certificate, so this proves nothing about the server: connections that use `trust` do.
 * `localAddress` is this machine's end of the connection.
 */
async function pinnedTrust(
  to: HostPort,
  token: Token,
): Promise<{ readonly trust: ClientTrust; readonly localAddress: string }> {
  const address = formatHostPort(to);
  const socket = connect({ ...to, ALPNProtocols: ["h2"], rejectUnauthorized: false }).on("error", () => {});
  try {
    await once(socket, "secureConnect", { signal: abortAfter(CONNECT_MS) }).catch(
      ({ code }: NodeJS.ErrnoException) => {
        const why = code === "ABORT_ERR" ? "silence" : code;
        const full =
          code === "ECONNRESET"
            ? " A witness with too many connections also hangs up; its log then says so."
            : "";
        const message = `no witness answers with TLS at ${address} (${why}): is this the address that \`pointsman invite\` printed, and is that port open to this machine?${full}`;
        throw new CliError(EXIT.unreachable, "admin_unreachable", message);
      },
    );
    const { issuerCertificate, subjectaltname = "" } = socket.getPeerCertificate(true);
    const trust = trustIfPinned(issuerCertificate?.raw, token);
    if (trust !== null) return { trust, localAddress: socket.localAddress ?? "" };
    const cluster = readIdentity(subjectaltname)?.domain;
    const what =
      cluster !== undefined && clusterHash(cluster) !== token.clusterHash
        ? `belongs to cluster ${cluster}, and the invitation is for another cluster`
        : "has a certificate from another CA than the invitation names";
    throw joinError("invitation_foreign", `${address} ${what}, so nothing was sent`);
  } finally {
    socket.destroy();
  }
}

function trustIfPinned(raw: Buffer | undefined, { pin }: Token): ClientTrust | null {
  try {
    const authority = new X509Certificate(raw ?? "");
    return keyHash(authority.publicKey).startsWith(pin) ? parseTrust(String(authority), "the CA") : null;
  } catch {
    return null;
  }
}
