/** Where a receiver of notifications has its secret, and what it holds. */
import type { ReceiverConfig } from "../../core/model/notify.js";
import type { SecretRef } from "../../core/model/route.js";
import type { SecretForm } from "../../io/secrets/secret.js";
import type { Path } from "../../schema/problem.js";

/** Null: it has none. `path`: of the receiver's channel in the document. */
export function secretOfReceiver({
  id,
  channel,
}: ReceiverConfig): { readonly secret: SecretRef; readonly form: SecretForm; readonly path: Path } | null {
  if (channel.kind === "mail")
    return channel.login && { secret: channel.login.secret, form: "password", path: ["notify", id, "mail"] };
  if (channel.kind === "exec" || channel.secret === null) return null;
  const path = ["notify", id, channel.format === "json" ? "webhook" : channel.format];
  return { secret: channel.secret, form: channel.url === null ? "url" : "text", path };
}
