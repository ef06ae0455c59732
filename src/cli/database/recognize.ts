/** Tells which database answers at an address, by the first words of its protocol. It never logs in. */
import { dial } from "../../io/net/dial.js";
import type { HostPort } from "../../io/net/host-port.js";

const PRODUCT_NAMES = {
  postgresql: "PostgreSQL",
  mysql: "MySQL",
  mariadb: "MariaDB",
  // With a password set, both give the same answer. The setup on the host finds out which one it is.
  redis: "Redis or Valkey",
} as const;

export type DatabaseProduct = keyof typeof PRODUCT_NAMES;

export const USUAL_PORTS: readonly number[] = [5432, 3306, 6379];

/** Maximum wait for each of the two answers. Unit: ms. */
const ANSWER_MS = 2000;
/** PostgreSQL's SSLRequest, which it answers with one letter. */
const SSL_REQUEST = Buffer.from([0, 0, 0, 8, 4, 210, 22, 47]);

export function productName(product: DatabaseProduct): string {
  return PRODUCT_NAMES[product];
}

/** Null: nothing answers at the address, or something other than a known database does. */
export async function recognizeDatabase(at: HostPort): Promise<DatabaseProduct | null> {
  // MySQL speaks first, so one connection identifies it. That matters: it blocks a host after 100 without a login.
  const answer = await firstAnswer(at, SSL_REQUEST);
  if (answer === null) return null;
  if (answer === "S" || answer === "N") return "postgresql";
  if (isMysqlGreeting(answer)) return /mariadb/i.test(answer) ? "mariadb" : "mysql";
  // Redis is still waiting for the end of a line.
  const pong = answer === "" ? await firstAnswer(at, "PING\r\n") : answer;
  return /^(\+PONG|-(NOAUTH|NOPERM|DENIED|LOADING|MASTERDOWN|BUSY))\b/.test(pong ?? "") ? "redis" : null;
}

/** A MySQL greeting is packet number 0, with protocol version 10 or an error such as "Host is blocked". */
function isMysqlGreeting(answer: string): boolean {
  return answer.slice(2, 4) === "\0\0" && ["\x0a", "\xff"].includes(answer.charAt(4));
}

/** Null: there is no connection. Empty: the server says nothing. */
function firstAnswer(to: HostPort, question: Buffer | string): Promise<string | null> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      cancel();
      resolve(null);
    }, ANSWER_MS);
    const cancel = dial({ to, timeoutMs: ANSWER_MS }, (socket) => {
      clearTimeout(timer);
      if (socket instanceof Error) return resolve(null);
      const end = (answer: string): void => {
        socket.destroy();
        resolve(answer);
      };
      socket.once("data", (chunk: Buffer) => end(chunk.toString("latin1")));
      socket.on("close", () => end("")).setTimeout(ANSWER_MS, () => end(""));
      socket.write(question);
    });
  });
}
