/**
 * The host names that are answered without a login. Any web page can point its own name at a witness, and then read the
 * dashboard through a browser behind the firewall (DNS rebinding).
 */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { type Refusal, refuse } from "../../core/model/admin.js";
import type { AskWitness } from "./messages.js";

/** Null: the request names an IP address, this machine or a witness, or no host at all, which no browser does. */
export async function refusalOfHost({ headers }: IncomingMessage, ask: AskWitness): Promise<Refusal | null> {
  const name = nameOf(headers.host ?? "localhost");
  if (isIP(name) !== 0) return null;
  const known = ["localhost", hostname(), hostname().replace(/\..*/, ""), ...(await ask("addresses"))];
  if (known.some((one) => nameOf(one) === name)) return null;
  return refuse(
    "not_allowed",
    `without a login, the dashboard does not answer to the host name ${JSON.stringify(name.slice(0, 253))}: open it by its IP address, or use that name in the witness's \`dashboard\` address. Behind a proxy, have the proxy send the witness's address as the Host header`,
  );
}

function nameOf(address: string): string {
  return address
    .toLowerCase()
    .replace(/\.?(:\d+)?$/, "")
    .replace(/^\[(.*)\]$/, "$1");
}
