/**
 * `pointsman invite`: prints the line, then answers the steps of `join` (messages.ts) until the invitation ends.
 *
 * It alone reads the CA's key. Each step looks at the cluster first, so a new invitation continues an abandoned one.
 */
import type { X509Certificate } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import { type Invitation, isPending } from "../../core/model/access.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { JOIN_ANSWER_BYTES } from "../../io/limits/tcp-ports.js";
import { TlsFileError } from "../../io/tls/credentials.js";
import { formatDate } from "../../io/tls/verify.js";
import { invitationId, type JoinDelivery, NO_BODY } from "../../protocol/admin/wire-join.js";
import { type Cli, printable } from "../../text/terminal.js";
import { issueForDatabase } from "../database/certificate.js";
import { CliError, calledOffError, cliErrorOf, EXIT } from "../exit-codes.js";
import { withClient } from "../request/ask.js";
import { certificateOf, issueFor } from "../setup/tls-folder.js";
import { type Cluster, type InviteOptions, inspectCluster, type Newcomer } from "./cluster.js";
import { joinError } from "./codes.js";
import { type Answers, type Failure, openRequest, sealAnswer } from "./messages.js";
import { type Given, revokeOlderLine, stillWorks, takeBack } from "./take-back.js";
import { keyHash, newToken, readToken, type Token } from "./token.js";

export async function invite(
  options: InviteOptions,
  cli: Cli,
  plan: (cluster: Cluster) => Promise<Newcomer>,
): Promise<void> {
  // The printed line names one witness, so all calls go to that one.
  const { address } = await withClient(options, cli.note, (client) =>
    client.withWitness((witness, { leftMs }) => witness.request({ kind: "members" }, leftMs)),
  );
  await withClient({ ...options, address: [address] }, cli.note, async (client) => {
    const cluster = await inspectCluster(client, options);
    const newcomer = await plan(cluster);
    const text = newToken(cluster.authority.publicKey, cluster.domain, Date.now() + options.expires);
    const token = readToken(text);
    if (sealAnswer(token.secret, NO_BODY, await newcomer.offer()).length > JOIN_ANSWER_BYTES)
      throw joinError(
        "cannot_invite",
        "the configuration is too large for an invitation",
        "add the witness by hand (docs/operate/members.md)",
      );
    const inviter = new Inviter(client, newcomer, token, options, cli);
    const { interrupted } = cli;
    await inviter.open();
    const command = `sudo pointsman join ${shellWord(cluster.address)} ${text}`;
    const { expiresWallMs } = token;
    for (const line of newcomer.intro) cli.note(line);
    if (options.json)
      cli.json({ name: inviter.name, address: cluster.address, invitation: text, command, expiresWallMs });
    else cli.out(command);
    cli.note(`It works once, until ${formatDate(expiresWallMs)}. Waiting; Ctrl-C withdraws it.`);
    const notes = await inviter.serve(interrupted);
    if (options.json) cli.json({ name: inviter.name, joined: true, notes });
    else for (const line of notes) cli.note(line);
  });
}

class Inviter {
  readonly name: string;
  readonly #client: AdminClient;
  readonly #newcomer: Newcomer;
  readonly #token: Token;
  readonly #options: InviteOptions;
  readonly #cli: Cli;
  /** Requests that were answered, so that a witness cannot replay one. */
  readonly #seen = new Set<string>();
  /** The key of the folder's earlier certificate for this name. */
  #formerKey: string | null = null;
  #key: string | null = null;
  #issued: { readonly host: string; readonly certificate: X509Certificate } | null = null;
  #mayBeAdmitted = false;
  #isAdmitted = false;
  /** For this machine, and for the one that has joined. */
  #notes: Record<"here" | "there", readonly string[]> | null = null;

  constructor(client: AdminClient, newcomer: Newcomer, token: Token, options: InviteOptions, cli: Cli) {
    this.name = `${newcomer.kind}/${newcomer.name}`;
    this.#client = client;
    this.#newcomer = newcomer;
    this.#token = token;
    this.#options = options;
    this.#cli = cli;
  }

  async open(): Promise<void> {
    const former = await certificateOf(this.#options.dir, { ...this.#newcomer, hosts: [] }).catch(() => null);
    this.#formerKey = former && keyHash(former.publicKey);
    await this.#record("open", "", this.#newcomer.keepsKey ? this.#formerKey : null);
    // A follower may not have applied the entry yet.
    await this.#client.getConfig({ linearizable: true });
  }

  /** Resolves with the closing remarks once the machine has joined. */
  async serve(interrupted: AbortSignal): Promise<readonly string[]> {
    let work = Promise.resolve();
    let isCutOff = false;
    let isReplaced = false;
    let failure: AdminError | null = null;
    while (!isReplaced && !interrupted.aborted && Date.now() < this.#token.expiresWallMs) {
      const next = await this.#relay(0, NO_BODY);
      if (next instanceof AdminError) {
        if (next.kind !== "unreachable") {
          failure = next;
          break;
        }
        if (!isCutOff) this.#cli.note(`${next.message} Still trying.`);
        await sleep(500);
      } else if (!isPending(next)) isReplaced = true;
      // Keep polling meanwhile: that tells the witness that this command is still there.
      else if (next.tag !== 0) work = work.then(() => this.#answer(next));
      isCutOff = next instanceof AdminError;
    }
    await work;
    if (this.#notes !== null) return this.#notes.here;
    const given = this.#given();
    const tell = (lines: readonly string[]): void => {
      for (const line of printable(lines)) this.#cli.note(line);
    };
    if (isReplaced) {
      if (given !== null && !given.newcomer.needsFormerKey)
        tell(stillWorks(given, "its machine may go on with the newer invitation", this.#options));
      throw joinError("invitation_withdrawn", `there is a newer invitation for ${this.name}`, "use that one");
    }
    if (given !== null) tell([`Taking back what ${this.name} was given; wait for the result.`]);
    const isWithdrawn = interrupted.aborted || failure !== null;
    // Without this command it is useless anyway.
    if (!isCutOff) await this.#record(isWithdrawn ? "withdrawn" : "expired", "").catch(() => {});
    if (given !== null) tell(await takeBack(this.#client, given, this.#options));
    if (failure !== null) throw failure;
    if (isWithdrawn) throw calledOffError("the invitation is withdrawn");
    throw joinError("invitation_expired", undefined, "repeat this command");
  }

  #given(): Given | null {
    if (this.#issued === null) return null;
    const { certificate } = this.#issued;
    return {
      newcomer: this.#newcomer,
      certificate,
      mayBeAdmitted: this.#mayBeAdmitted,
      hasFormer: this.#hasFormer(),
    };
  }

  #hasFormer(): boolean {
    return this.#newcomer.replaces || (this.#formerKey ?? this.#key) !== this.#key;
  }

  async #answer({ tag, body, source }: JoinDelivery): Promise<void> {
    const answer = await this.#step(body).catch((thrown: unknown): Failure => {
      const { exit, code, message } =
        thrown instanceof CliError
          ? thrown
          : thrown instanceof AdminError
            ? cliErrorOf(thrown)
            : new CliError(
                EXIT.refused,
                thrown instanceof TlsFileError ? thrown.code : "internal",
                String(thrown),
              );
      this.#cli.note(printable(`A request from ${source} failed: ${message}. Still waiting.`));
      return { error: { exit, code, message } };
    });
    // If the answer is lost, `join` asks again.
    await this.#relay(tag, sealAnswer(this.#token.secret, body, answer));
  }

  async #step(sealed: Uint8Array): Promise<Answers[keyof Answers]> {
    const request = openRequest(this.#token.secret, sealed);
    const mark = Buffer.from(sealed).toString("base64", 0, 16);
    if (request === null || this.#seen.has(mark))
      throw joinError(
        "invitation_damaged",
        "the request was altered on its way",
        "check the witness that relays it",
      );
    this.#seen.add(mark);
    const { step, host, disk, key } = request;
    if (this.#key !== null && this.#key !== keyHash(key)) throw joinError("invitation_used");
    if (Date.now() > this.#token.expiresWallMs) throw joinError("invitation_expired");
    const newcomer = this.#newcomer;
    if (step === "offer") return newcomer.offer();
    if (this.#notes !== null && step === "finish") return { waiting: null, notes: this.#notes.there };
    if (step === "certify" || step === "database") {
      if (newcomer.needsFormerKey && keyHash(key) !== this.#formerKey)
        throw joinError(
          "cannot_invite",
          `${this.name} is running, and this host lacks the key of its certificate in ${this.#options.dir}`,
          "run the line on that agent's host, or invite this one with another --name",
        );
      this.#key = keyHash(key);
      if (step === "database") {
        await this.#record("used", host);
        return {
          certificate: await issueForDatabase(this.#options.dir, await newcomer.offer(), request.database),
        };
      }
      if (this.#issued?.host !== host) {
        await this.#record("used", host);
        const { dir } = this.#options;
        const subject = { ...newcomer, hosts: newcomer.hostsAt(host) };
        const certificate = await (newcomer.keepsCertificate
          ? certificateOf(dir, subject)
          : issueFor(dir, subject, key));
        this.#issued = { host, certificate };
        this.#cli.note(`${newcomer.kind} ${newcomer.name} is joining from ${host}.`);
      }
      return { certificate: String(this.#issued.certificate) };
    }
    if (this.#issued === null || (step === "finish" && !this.#isAdmitted))
      throw new CliError(EXIT.refused, "invalid", `the step ${step} came too early`);
    if (step === "finish") return this.#finish(this.#issued.host, this.#issued.certificate);
    this.#mayBeAdmitted = true;
    await newcomer.admit(this.#issued.host, disk);
    this.#isAdmitted = true;
    return {};
  }

  async #finish(host: string, certificate: X509Certificate): Promise<Answers["finish"]> {
    const waiting = await this.#newcomer.complete(host);
    if (waiting !== null) return { waiting, notes: [] };
    const { result, remarks, next } = await this.#newcomer.summary(host);
    const notes = [result, ...(this.#hasFormer() ? await this.#revokeBefore(certificate) : []), ...remarks];
    await this.#record("joined", host);
    const withNext = (label: string): string[] => (next === null ? notes : [...notes, `${label}: ${next}`]);
    this.#notes = { here: withNext("Next"), there: withNext("Next, where you ran `invite`") };
    return { waiting, notes: this.#notes.there };
  }

  /** Not forced, so the witness refuses unless it has seen the new certificate in use. */
  #revokeBefore({ validFrom }: X509Certificate): Promise<string[]> {
    return this.#client
      .revokeAccess({ name: this.name, untilWallMs: Date.parse(validFrom) - 1, by: this.#options.by })
      .then(
        () => (this.#newcomer.replaces ? ["Its earlier certificates are revoked."] : []),
        () => [
          `Its earlier certificates still work. To revoke them: ${revokeOlderLine(this.#newcomer, this.#options.dir)}`,
        ],
      );
  }

  async #record(stage: Invitation["stage"], host: string, key = this.#key): Promise<void> {
    const id = invitationId(this.#token.pass);
    await this.#client.recordInvitation({ id, name: this.name, stage, key, host, by: this.#options.by });
  }

  async #relay(tag: number, body: Uint8Array): Promise<JoinDelivery | AdminError> {
    const request = { id: invitationId(this.#token.pass), tag, body };
    try {
      return await this.#client.relayJoin(request);
    } catch (error) {
      if (error instanceof AdminError) return error;
      throw error;
    }
  }
}
