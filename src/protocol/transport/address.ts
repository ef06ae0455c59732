/**
 * Addresses that the transport listens on or connects to.
 */
import { type HostPort, splitHostPort } from "../../io/net/host-port.js";
import { TransportError } from "./errors.js";

/** Parses `host:port`; `field` names its source in errors. Port 0 (any free port) is allowed only if `listening`. */
export function parseAddress(text: string, field: string, listening = false): HostPort {
  const found = splitHostPort(text, { lowestPort: listening ? 0 : 1 });
  if (typeof found !== "string") return found;
  throw new TransportError(
    "TRANSPORT_ADDRESS_INVALID",
    `${field}: ${JSON.stringify(text)} ${found}; write 10.1.0.5:7400, or [2001:db8::5]:7400 for IPv6`,
  );
}
