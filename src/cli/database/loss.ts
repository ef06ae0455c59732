/** Asks what a failover of a database may lose. */
import { dataSchema } from "../../config/data.js";
import { type Prompter, refuse } from "../setup/prompt.js";
import { type DatabaseProduct, productName } from "./recognize.js";

const USUAL_SIZE = "16MB";

export interface DataSection {
  readonly loss: string;
}

/** Resolves with the group's `data` block. `given`: the value of `--loss`. Throws `CliError`. */
export async function askLoss(
  product: DatabaseProduct,
  prompter: Prompter,
  given: string | undefined,
): Promise<DataSection> {
  const canWait = product === "postgresql";
  const remedy = `Give ${canWait ? "none, or " : ""}a size such as ${USUAL_SIZE}.`;
  const parse = (text: string): string => {
    const { data } = dataSchema.safeParse({ loss: text });
    if (data === undefined) refuse(remedy);
    if (data.loss !== "none") return text.trim();
    return canWait ? "none" : refuse(`${productName(product)} does not wait for the standby. ${remedy}`);
  };
  const choice = canWait
    ? "With none, each commit waits for the standby. With a size, commits do not wait, and a standby that is further behind does not take over."
    : "Writes do not wait for the standby, and one that is further behind than this does not take over.";
  const text = `${choice}\nWhat may a failover lose: ${canWait ? "none, or " : ""}a size?`;
  const usual = canWait ? "none" : USUAL_SIZE;
  return { loss: await prompter.ask({ flag: "--loss <amount>", text, parse }, usual, given) };
}
