/**
 * Retries a mail for the addresses that the server deferred while it accepted others (RFC 5321, section 4.2.1).
 *
 * The witness that sent the mail does this from memory. If the message stayed owed in the log instead, one full mailbox
 * would hold back all later messages from everybody else.
 */
import type { ReceiverConfig } from "../../../core/model/notify.js";
import type { Log } from "../../../io/log/log.js";
import { pause } from "../../../io/net/pause.js";
import { deliver } from "../deliver.js";
import type { Sender } from "../driver.js";
import type { Message } from "../message.js";
import type { MailSender } from "./driver.js";
import type { MailChannel } from "./spec.js";

/** About an hour in all, which outlasts greylisting. Unit: s. */
const PAUSES_S: readonly number[] = [5, 15, 40, 120, 180, 540, 900, 1800];

/** A sender for `deliver` that retries deferred addresses in the background, until its signal aborts. */
export function retryingDeferred(
  sender: Sender,
  receiver: ReceiverConfig,
  message: Message,
  log: Log,
): MailSender {
  const fields = { receiver: receiver.id, id: message.id };
  const warn = (text: string): void =>
    log.warn({ code: "notify_failed", ...fields }, `notification to ${receiver.id}: ${text}`);
  const retry = async (channel: MailChannel, [pauseS, ...later]: readonly number[]): Promise<void> => {
    const to = channel.to.join(", ");
    if (pauseS !== undefined) await pause(pauseS * 1000, sender.signal);
    if (pauseS === undefined || sender.signal.aborted) return warn(`gave up on ${to}`);
    const { accepted, text } = await deliver({ ...receiver, channel }, message, senderWith(later));
    if (accepted === "yes")
      return log.info({ event: "notified", ...fields }, `${to} was told: ${message.title}`);
    warn(text);
    if (accepted === "no") await retry(channel, later);
  };
  const senderWith = (pausesS: readonly number[]): MailSender => ({
    ...sender,
    onDeferred: (rest) => void retry(rest, pausesS),
  });
  return senderWith(PAUSES_S);
}
