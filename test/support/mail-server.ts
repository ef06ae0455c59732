/** A real SMTP server, by default on loopback, with STARTTLS and a login, that keeps what it accepts. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { SMTPServer, type SMTPServerOptions } from "smtp-server";
import { TestAuthority } from "./certificates.js";

export const MAIL_USER = "pointsman";
export const MAIL_PASSWORD = "correct horse battery";
/** The server has no such mailbox. */
export const NOBODY = "nobody@example.test";

export interface Mail {
  readonly to: readonly string[];
  readonly isEncrypted: boolean;
  readonly user: string | undefined;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface MailServer {
  readonly port: number;
  /** Files in the given directory: the authority of its certificate, and the password. */
  readonly caFile: string;
  readonly secretFile: string;
  readonly mails: readonly Mail[];
  /** The passwords that it was shown. */
  readonly passwords: readonly string[];
  close(): Promise<void>;
}

export async function startMailServer(
  directory: string,
  options: SMTPServerOptions = {},
  at = { name: "127.0.0.1", host: "127.0.0.1", port: 0 },
): Promise<MailServer> {
  const authority = await TestAuthority.create();
  const { key, cert } = await authority.issue("witness/mail", undefined, { hosts: [at.name] });
  const [caFile, secretFile] = [join(directory, "mail-ca.crt"), join(directory, "mail.password")];
  writeFileSync(caFile, authority.authority.cert);
  writeFileSync(secretFile, `${MAIL_PASSWORD}\n`, { mode: 0o600 });
  const mails: Mail[] = [];
  const passwords: string[] = [];
  const server = new SMTPServer({
    key,
    cert,
    disableReverseLookup: true,
    closeTimeout: 100,
    onAuth: ({ username, password }, _session, done) => {
      passwords.push(password ?? "");
      if (username === MAIL_USER && password === MAIL_PASSWORD) done(null, { user: username });
      else done(new Error(`${password} is wrong`));
    },
    onRcptTo: ({ address }, _session, done) =>
      done(address === NOBODY ? new Error("no such user") : undefined),
    onData: (stream, { envelope, secure, user }, done) => {
      void text(stream).then((raw) => {
        const to = envelope.rcptTo.map(({ address }) => address);
        mails.push({ to, isEncrypted: secure, user: user as string | undefined, ...parseMail(raw) });
        done();
      });
    },
    ...options,
  });
  // Clients that refuse the certificate, or are killed, end up here.
  server.on("error", () => undefined);
  const listener = server.listen(at.port, at.host);
  await once(listener, "listening");
  const close = (): Promise<void> => new Promise((resolve) => server.close(() => resolve()));
  return { port: (listener.address() as AddressInfo).port, caFile, secretFile, mails, passwords, close };
}

/** Enough for a plain text in quoted-printable. */
function parseMail(raw: string): Pick<Mail, "headers" | "body"> {
  const end = raw.indexOf("\r\n\r\n");
  const lines = raw
    .slice(0, end)
    .replace(/\r\n[ \t]/g, " ")
    .split("\r\n");
  const headers = Object.fromEntries(
    lines.map((line) => [
      line.slice(0, line.indexOf(":")).toLowerCase(),
      decodeWords(line.slice(line.indexOf(":") + 1).trim()),
    ]),
  );
  return { headers, body: raw.slice(end + 4).replaceAll("=\r\n", "") };
}

/** A header with any character beyond ASCII is encoded (RFC 2047). */
function decodeWords(value: string): string {
  return value.replace(/=\?UTF-8\?Q\?(.*?)\?= ?/g, (_, word: string) =>
    decodeURIComponent(word.replaceAll("_", " ").replaceAll("=", "%")),
  );
}
