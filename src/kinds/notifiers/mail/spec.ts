/** How a mail channel is stored. */
import { count, list, oneOf, optional, orNull, shape, since, text } from "../../../core/model/log/shape.js";
import { addressText, type SecretRef, secretRef } from "../../spec.js";
import type { NotifierSpec } from "../spec.js";

/** `tls`: from the first byte, as on port 465. */
export const MAIL_SECURITIES = ["starttls", "tls", "none"] as const;

export interface MailChannel {
  readonly kind: "mail";
  readonly host: string;
  readonly port: number;
  readonly security: (typeof MAIL_SECURITIES)[number];
  readonly from: string;
  readonly to: readonly string[];
  readonly login: { readonly user: string; readonly secret: SecretRef } | null;
  readonly caFile: string | null;
  /** The name in the greeting; absent: each witness chooses its own. */
  readonly helo?: string;
}

export const mail: NotifierSpec<MailChannel> = {
  since: 5,
  fields: {
    host: text,
    port: count,
    security: oneOf(MAIL_SECURITIES),
    from: text,
    to: list(text),
    login: orNull(shape<NonNullable<MailChannel["login"]>>({ user: text, secret: secretRef })),
    caFile: orNull(text),
    helo: since(11, optional(text)),
  },
  secret: ({ login }) => login && { ref: login.secret, form: "password", path: ["mail"] },
  isForPeople: () => true,
  destinations: (channel) => [addressText(channel)],
};
