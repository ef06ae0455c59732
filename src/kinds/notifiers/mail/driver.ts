/** Sends a message by mail. */
import type { NotifierDriver } from "../driver.js";
import type { MailChannel } from "./spec.js";

export const mail: NotifierDriver<MailChannel> = {
  async send(channel, message, { secret, timeoutMs, signal }) {
    // Loaded on first use: a witness that sends no mail does not pay for it.
    const { sendMail } = await import("./smtp.js");
    const { text, refused } = await sendMail(channel, secret, message, { timeoutMs, signal });
    return refused.length === 0
      ? { accepted: "yes", text }
      : { accepted: "partly", text: `${text}, but not for ${refused.join(", ")}` };
  },
  keepsTime: false,
};
