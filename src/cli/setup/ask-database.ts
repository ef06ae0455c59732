/**
 * Notices that the service is a database, and asks whether agents should manage it.
 *
 * A script answers from a pipe, line by line, and does not expect these questions. So it must give --loss.
 */
import { askLoss } from "../database/loss.js";
import { beforeChecks, productName, recognizeDatabase, USUAL_PORTS } from "../database/recognize.js";
import { usageError } from "../exit-codes.js";
import { type Prompter, parseYesOrNo } from "./prompt.js";
import { GUIDED, type ServiceOptions } from "./questions.js";

interface Talk {
  readonly options: ServiceOptions;
  readonly prompter: Prompter;
  readonly say: (text: string) => void;
}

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
  { options: { loss }, prompter, say }: Talk,
  [host = "", ...others]: readonly string[],
  port: number | null,
): Promise<object | undefined> {
  const product = port === null || others.length > 0 ? null : await recognizeDatabase({ host, port });
  if (product === null) {
    if (loss === undefined) return undefined;
    throw usageError(
      `--loss is ${JSON.stringify(loss)}, but the check finds no database at ${host}: give one host for each site, and --check with the plain port of PostgreSQL, MySQL, MariaDB, Redis or Valkey; nothing was written`,
    );
  }
  const caution = beforeChecks(product);
  if (caution !== null) say(caution);
  if (loss === undefined && !process.stdin.isTTY) {
    say(
      `warning: this is ${productName(product)}, and nothing will promote its standby: --loss lets agents do that.`,
    );
    return undefined;
  }
  const text = `This is ${productName(product)}. Should Pointsman replicate it, and promote the standby?`;
  const isManaged =
    loss !== undefined || (await prompter.ask({ ...GUIDED.loss, text, parse: parseYesOrNo }, "yes"));
  return isManaged ? askLoss(product, prompter, loss) : undefined;
}
