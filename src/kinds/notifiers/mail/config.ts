/** The keys of a `mail` channel. */
import { z } from "zod";
import { isHostName, readHostPort } from "../../../io/net/host-port.js";
import { exactlyOne, oneOrMore, report } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { buildOptionalSecret, SECRET_PLACES } from "../../../schema/secret-place.js";
import { contradiction, leaf, Malformed, Refused, text, word } from "../../../schema/values.js";
import { access, type NotifierConfig } from "../config.js";
import { MAIL_SECURITIES, type MailChannel } from "./spec.js";

const PORTS = { starttls: 587, tls: 465, none: 25 } as const;

const address = leaf("a mail address such as ops@example.com", (value) => {
  const [, host = ""] = typeof value === "string" ? (/^[\w.+=%'-]{1,64}@(.+)$/.exec(value) ?? []) : [];
  return isHostName(host.toLowerCase())
    ? (value as string)
    : new Malformed(
        "is not a mail address",
        "Write the address alone, such as ops@example.com; several as a list.",
      );
});

const mailServer = leaf("a mail server such as smtp.example.com", (value) =>
  typeof value === "string" && typeof readHostPort(value, PORTS.none) !== "string"
    ? value
    : new Malformed("is not a host or host:port", "Write smtp.example.com or smtp.example.com:587."),
);

const greeting = leaf("a host name such as pointsman.example.com", (value) =>
  typeof value === "string" && isHostName(value.toLowerCase())
    ? value
    : new Malformed("is not a host name", "Write a name in your domain, such as pointsman.example.com."),
);

const schema = describe(
  z
    .strictObject({
      server: describe(
        mailServer,
        `The mail server, as host or host:port. The default port is ${PORTS.starttls} with starttls, ${PORTS.tls} with tls and ${PORTS.none} with none.`,
      ),
      security: optional(
        word(MAIL_SECURITIES),
        "With `starttls`, mail is sent only if the server offers STARTTLS. `none` is for a relay without a login.",
        { defaultText: `\`starttls\`; \`tls\` on port ${PORTS.tls}` },
      ),
      from: describe(address, "The sender's plain address, without a display name."),
      to: describe(oneOrMore(address), "The recipients' plain addresses."),
      user: optional(text("the name to log in with"), "The user name for the login.", {
        defaultText: "no login",
      }),
      helo: optional(greeting, "The name with which a witness greets the server (EHLO).", {
        defaultText: "the host's name if it is fully qualified, otherwise the domain of `from`",
      }),
      ...access,
    })
    .superRefine((section, context) => {
      const { user, security } = section;
      if (user !== undefined) exactlyOne(SECRET_PLACES)(section, context);
      else if (buildOptionalSecret(section) !== null) {
        const remedy = "Write the name that the password belongs to.";
        report(context, new Refused("is missing", remedy, { code: "missing" }), ["user"]);
      }
      if (user === undefined || security !== "none") return;
      const remedy = "Write starttls or tls, or use a relay that needs no login.";
      const refused = contradiction("would send the password unencrypted", remedy);
      report(context, refused, ["security"]);
    }),
  "Sends [mail](reference/events.md#mail). The secret is the password of `user`.",
);

export const mail: NotifierConfig<MailChannel, z.output<typeof schema>> = {
  schemas: { mail: schema },
  build,
  fromCommand({ words, given: { server, user }, secret }) {
    const to = words.flatMap((one) => one.split(",")).filter((one) => one !== "");
    if (to[0] === undefined || server === undefined)
      return "mail needs an address and a server: notify add mail ops@example.com --server smtp.example.com";
    return { to, from: to[0].replace(/.*@/, "pointsman@"), ...(user !== undefined && secret("password")) };
  },
};

function build(section: z.output<typeof schema>): MailChannel {
  const { from, to, user, helo, caFile = null } = section;
  const server = readHostPort(section.server, PORTS[section.security ?? "starttls"]);
  const { host, port } = typeof server === "string" ? { host: "", port: 0 } : server;
  const security = section.security ?? (port === PORTS.tls ? "tls" : "starttls");
  const secret = buildOptionalSecret(section);
  const login = user === undefined || secret === null ? null : { user, secret };
  return {
    kind: "mail",
    host,
    port,
    security,
    from,
    to,
    login,
    caFile,
    ...(helo === undefined ? {} : { helo }),
  };
}
