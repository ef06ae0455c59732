/** Sends a message by mail. */
import type { NotifierDriver, SendContext, Sender } from "../driver.js";
import type { MailChannel } from "./spec.js";

export interface MailSender extends Sender {
  /** The server took the mail, but deferred some addresses; `rest` is the channel with only those. */
  readonly onDeferred?: (rest: MailChannel) => void;
}

export const mail: NotifierDriver<MailChannel> = {
  async send(channel, message, { secret, timeoutMs, signal, onDeferred }: SendContext & MailSender) {
    // Loaded on first use: a witness that sends no mail does not pay for it.
    const { sendMail } = await import("./smtp.js");
    const { text, refused, deferred } = await sendMail(channel, secret, message, { timeoutMs, signal });
    if (deferred.length > 0) onDeferred?.({ ...channel, to: deferred });
    return refused.length === 0
      ? { accepted: "yes", text }
      : { accepted: "partly", text: `${text}, but not for ${refused.join(", ")}` };
  },
  keepsTime: false,
};
