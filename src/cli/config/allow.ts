/** `config allow`: puts a secret on this machine, and lists it in the local file. It never talks to the cluster. */
import { dirname } from "node:path";
import { createInterface } from "node:readline/promises";
import { isSeq, parseDocument } from "yaml";
import { parseLocalConfig } from "../../config/local-file.js";
import { canUserRead, SERVICE_USER } from "../../config/service-user.js";
import { shellWord } from "../../io/exec/shell-word.js";
import { formatProblem } from "../../schema/problem.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";
import { Machine } from "../setup/machine.js";
import { LOCAL_FILE } from "../setup/options.js";
import { readOrThrow } from "./read-text.js";

/** Returns whether it wrote the secret; a file that exists is kept. Throws `CliError`. */
export async function allowSecret(
  secretFile: string,
  to: readonly string[],
  local: string,
): Promise<boolean> {
  const isPackaged = local === LOCAL_FILE;
  // A witness with a local file elsewhere may run as the caller.
  const machine = await Machine.open("witness", undefined).catch((error: unknown) =>
    isPackaged ? Promise.reject(error) : Machine.open("witness", dirname(local)),
  );
  const before = (await pathExists(local)) ? await readOrThrow(local) : "";
  const yaml = parseDocument(before);
  const known = yaml.contents === null ? [] : entriesIn(before, local);
  const entries = yaml.getIn(["allow", "secrets"]);
  if (!isSeq(entries)) yaml.setIn(["allow", "secrets"], yaml.createNode(entries ? [entries] : []));
  yaml.addIn(
    ["allow", "secrets"],
    yaml.createNode({ secretFile, ...(to.length > 0 && { to }) }, { flow: true }),
  );
  const after = yaml.toString({ lineWidth: 0 });
  const isListed = entriesIn(after, local).every((entry) => known.includes(entry));

  const isMissing = !(await pathExists(secretFile));
  if (isMissing) await machine.install(secretFile, await askSecret(secretFile), "witness");
  // Another program may depend on the file's owner, so changing it is left to the operator.
  if (isPackaged && (await canUserRead(SERVICE_USER, secretFile)) === false) {
    const file = shellWord(secretFile);
    const remedy = `run \`chown ${SERVICE_USER} ${file} && chmod 600 ${file}\`, keep it in a folder such as ${dirname(local)}, and repeat this command`;
    throw new CliError(EXIT.refused, "secret_unreadable", `the witness cannot read ${secretFile}: ${remedy}`);
  }
  if (!isListed) await machine.install(local, after, "everyone");
  return isMissing;
}

function entriesIn(text: string, file: string): string[] {
  const read = parseLocalConfig(text, file);
  if (read.kind === "accepted") return (read.config.allow?.secrets ?? []).map((one) => JSON.stringify(one));
  throw new CliError(
    EXIT.config,
    read.errors[0]?.code ?? "invalid",
    read.errors.map(formatProblem).join("\n"),
  );
}

/** One line from a terminal, without an echo; all of a pipe. */
async function askSecret(file: string): Promise<string> {
  const { stdin, stderr } = process;
  let secret = stdin.isTTY ? "" : await readOrThrow("-");
  if (stdin.isTTY) {
    const lines = createInterface({ input: stdin, terminal: true });
    stderr.write(`Secret for ${file} (one line, not shown): `);
    secret = (await lines[Symbol.asyncIterator]().next()).value ?? "";
    lines.close();
    stderr.write("\n");
  }
  if (secret.trim() !== "") return secret;
  throw usageError(`${file} does not exist: give its secret on the standard input`);
}
