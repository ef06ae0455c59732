/**
 * Notices that the service is a database, and asks whether agents should manage it.
 *
 * A script answers from a pipe, line by line, and does not expect these questions. So it must give --loss, or
 * --stateless.
 */
import { askLoss } from "../database/loss.js";
import { type DatabaseProduct, productName, recognizeDatabase, USUAL_PORTS } from "../database/recognize.js";
import { usageError } from "../exit-codes.js";
import { type Prompter, parseYesOrNo } from "./prompt.js";
import { QUESTIONS, type ServiceOptions } from "./questions.js";

interface Talk {
  readonly options: ServiceOptions;
  readonly prompter: Prompter;
  readonly files?: "online" | "offline" | undefined;
}

/** For a server that cannot be asked. */
const BY_PORT: Readonly<Record<number, DatabaseProduct>> = {
  5432: "postgresql",
  3306: "mysql",
  6379: "redis",
};

/** The first usual port at which a database answers, as an answer to the question for the check. */
export async function databasePortAt(
  { options }: Talk,
  [host]: readonly string[],
): Promise<string | undefined> {
  if (host === undefined || !(process.stdin.isTTY || options.loss !== undefined)) return undefined;
  const products = await Promise.all(USUAL_PORTS.map((port) => recognizeDatabase({ host, port })));
  return USUAL_PORTS.find((_, at) => products[at] !== null)?.toString();
}

/** The group's `data`; undefined: agents manage no database. `port`: null if the check is more than a port. */
export async function askDatabase(
  { options: { loss, stateless }, prompter, files }: Talk,
  [host = "", ...others]: readonly string[],
  port: number | null,
): Promise<object | undefined> {
  const found = port === null || files === "offline" ? null : await recognizeDatabase({ host, port });
  // At any other port, only the agent can tell whether its database waits for a standby.
  const unseen = files === "offline" && loss !== undefined ? "postgresql" : null;
  const product = port === null ? null : (found ?? BY_PORT[port] ?? unseen);
  if (product === null || (others.length > 0 && loss !== undefined)) {
    if (loss === undefined) return undefined;
    throw usageError(
      `--loss is ${JSON.stringify(loss)}, but the check finds no database at ${host}: give one host for each site, and --check with the plain port of PostgreSQL, MySQL, MariaDB, Redis or Valkey; nothing was written`,
    );
  }
  if (stateless) return undefined;
  if (loss === undefined && !process.stdin.isTTY)
    throw usageError(
      `--loss is missing: port ${port} is a database's (${productName(product)}), and nothing would promote its standby. Give --loss with what a failover may lose, or --stateless for a cache; nothing was written`,
    );
  if (others.length > 0) return undefined;
  const text = `This is ${productName(product)}. Should Pointsman replicate it, and promote the standby?`;
  const isManaged =
    loss !== undefined || (await prompter.ask({ ...QUESTIONS.loss, text, parse: parseYesOrNo }, "yes"));
  return isManaged ? askLoss(product, prompter, loss) : undefined;
}
