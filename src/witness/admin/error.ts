/** Errors from starting the admin server, all of which come from its listening socket. */
import { messageOf } from "../../runtime/failure.js";

/** Stable codes; docs/reference/errors.md explains each. */
export const ADMIN_SERVER_CODES = {
  admin_port_in_use: [
    "the admin address is taken by another process",
    "`ss -ltnp` shows it; stop it or choose another `admin`",
  ],
  admin_address_not_here: [
    "the host of the admin address is not an address of this machine, or does not resolve",
    "correct `admin`, or use `0.0.0.0:port`",
  ],
  admin_permission: [
    "the system does not allow this user to listen on that port",
    "use a port above 1023, or grant `CAP_NET_BIND_SERVICE`",
  ],
  admin_listen: [
    "listening on the admin address failed for another reason",
    "the message includes the system error",
  ],
} as const satisfies Record<string, readonly [meaning: string, remedy: string]>;

export type AdminServerCode = keyof typeof ADMIN_SERVER_CODES;

/** The admin server could not listen. The message names the address and the remedy. */
class AdminServerError extends Error {
  override readonly name = "AdminServerError";
  readonly code: AdminServerCode;
  /** A retry may succeed without operator action. */
  readonly retriable: boolean;

  constructor(code: AdminServerCode, message: string, cause: unknown) {
    super(message, { cause });
    this.code = code;
    this.retriable = code === "admin_port_in_use";
  }
}

/** Classifies anything that `bindAsync` throws. grpc-js reports the system's error code only inside its message. */
export function listenError(thrown: unknown, address: string): AdminServerError {
  const text = messageOf(thrown);
  const failed = `cannot listen on the admin address ${address}`;
  if (text.includes("EADDRINUSE")) {
    return new AdminServerError(
      "admin_port_in_use",
      `${failed}: the port is in use; stop the other process (ss -ltnp shows it), or set another "admin" address for this witness`,
      thrown,
    );
  }
  if (/EADDRNOTAVAIL|ENOTFOUND|EAI_|Name resolution|No addresses resolved/.test(text)) {
    return new AdminServerError(
      "admin_address_not_here",
      `${failed}: the host is not an address of this machine; set "admin" to one that it has, or to 0.0.0.0:port`,
      thrown,
    );
  }
  if (/EACCES|EPERM/.test(text)) {
    return new AdminServerError(
      "admin_permission",
      `${failed}: permission denied; use a port above 1023, or give the process CAP_NET_BIND_SERVICE`,
      thrown,
    );
  }
  return new AdminServerError("admin_listen", `${failed}: ${text}; correct "admin" of this witness`, thrown);
}
