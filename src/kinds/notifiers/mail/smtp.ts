/**
 * Sends one notification by SMTP with nodemailer. The connection is dialled, and its certificate verified, like
 * any other. STARTTLS is required, never just tried: otherwise whoever hides the server's offer gets the password.
 */
import type { Socket } from "node:net";
import { hostname } from "node:os";
import { createTransport } from "nodemailer";
import { dial } from "../../../io/net/dial.js";
import { formatHostPort, isHostName } from "../../../io/net/host-port.js";
import { trustOf } from "../../../io/net/trust.js";
import { linesOf, type Message } from "../message.js";
import type { MailChannel } from "./spec.js";

/**
 * Resolves with a sentence once the server has accepted the mail for at least one address; `refused` are the others,
 * and `deferred` those of them that got a temporary refusal (4xx). Rejects with an error whose message is for people.
 * `signal` ends it at once.
 */
export async function sendMail(
  channel: MailChannel,
  password: string,
  message: Message,
  budget: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<{
  readonly text: string;
  readonly refused: readonly string[];
  readonly deferred: readonly string[];
}> {
  const { host, port, security, from, to, login, caFile } = channel;
  const server = `mail server ${formatHostPort({ host, port })}`;
  const domain = from.slice(from.indexOf("@") + 1);
  let connection: Socket | null = null;
  try {
    const tls = security === "none" ? {} : { secureContext: await trustOf(caFile) };
    connection = await connect(channel, budget);
    const { rejected = [], rejectedErrors = [] } = await createTransport({
      host,
      port,
      connection,
      name: channel.helo ?? qualifiedHostName() ?? domain,
      tls,
      secure: security === "tls",
      requireTLS: security === "starttls",
      ignoreTLS: security === "none",
      ...(login === null ? {} : { auth: { user: login.user, pass: password } }),
    }).sendMail({
      from,
      to: [...to],
      subject: message.title,
      text: `${linesOf(message).join("\n\n")}\n`,
      messageId: `<${message.id}@${domain}>`,
      date: new Date(message.wallMs),
      // Keeps out-of-office replies away (RFC 3834).
      headers: { "Auto-Submitted": "auto-generated" },
      signal: budget.signal,
    });
    const deferred = rejectedErrors.flatMap(({ responseCode = 500, recipient = [] }) =>
      responseCode < 500 ? recipient : [],
    );
    return { text: `${server} accepted the mail`, refused: rejected, deferred };
  } catch (error) {
    const why = budget.signal.aborted ? `no answer within ${budget.timeoutMs} ms` : (error as Error).message;
    throw new Error(`${server}: ${why}`);
  } finally {
    connection?.destroy();
  }
}

/** Null if there is none. Nodemailer would then greet as [127.0.0.1], which relays refuse. */
function qualifiedHostName(): string | null {
  const name = hostname().toLowerCase();
  return isHostName(name) && /\.[a-z][^.]*$/.test(name) && !/^localhost\.|\.local(domain)?$/.test(name)
    ? name
    : null;
}

function connect(
  { host, port }: MailChannel,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const stop = dial({ to: { host, port }, timeoutMs }, (end) =>
      end instanceof Error ? reject(end) : resolve(end),
    );
    signal.addEventListener("abort", () => {
      stop();
      reject(signal.reason);
    });
  });
}
