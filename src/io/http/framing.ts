/** Where the body of an HTTP answer ends (RFC 9112, section 6.3). */
import type { IncomingMessage } from "node:http";

/** Whether the answer itself says where its body ends. */
export function hasLength({ headers }: IncomingMessage): boolean {
  return headers["content-length"] !== undefined || /chunked/i.test(headers["transfer-encoding"] ?? "");
}
