/** The secrets that a joining witness needs. They never pass through the cluster, so the operator brings them. */
import { realpath, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { adviseCommandsHere, commandsOfCluster } from "../../config/commands.js";
import { checkSecretFiles, neededSecrets } from "../../config/secret-check.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { SecretForm } from "../../kinds/spec.js";
import { type Cli, printable } from "../../text/terminal.js";
import { checkRoutes } from "../check/routes.js";
import { CliError } from "../exit-codes.js";
import { pathExists } from "../path-exists.js";
import type { Machine } from "../setup/machine.js";
import { Prompter, refuse } from "../setup/prompt.js";
import { notReady } from "./codes.js";
import { type JoinOptions, textOf } from "./joiner.js";

/** Asks for the files that are missing, and tries all of them. Copies that fail are removed again. */
export async function installSecrets(
  machine: Machine,
  config: ClusterConfig,
  witness: string,
  { secretFile = [], despiteChecks }: JoinOptions,
  cli: Cli,
): Promise<void> {
  const { etc } = machine.paths;
  const secrets = neededSecrets(config).map(({ secret }) => secret);
  const files = new Map(
    secrets.flatMap(({ ref, form }) => (ref.kind === "file" ? [[ref.path, form] as const] : [])),
  );
  const missing: [string, SecretForm][] = [];
  for (const [path, form] of files) {
    if (!(await pathExists(path))) missing.push([path, form]);
    // A configuration must not make root hand any other file to the witness's user.
    else if ([etc, join(etc, "secrets")].includes(dirname(path)) && (await realpath(path)) === path)
      await machine.copySecret(path, path, form);
  }
  const copies: string[] = [];
  const prompter = new Prompter();
  try {
    for (const [path, form] of missing) {
      const isOnly = missing.length === 1 && secretFile.length === 1;
      const given = secretFile.find((one) => isOnly || basename(one) === basename(path));
      const parse = async (from: string): Promise<void> => {
        const isCopy = !(await pathExists(path));
        await machine.copySecret(from, path, form).catch((error: unknown) => {
          throw error instanceof CliError ? refuse(error.message) : error;
        });
        if (isCopy) copies.push(path);
      };
      await prompter.ask(
        { flag: "--secret-file <file>", text: `Where is a copy of the other witnesses' ${path}?`, parse },
        (await pathExists(basename(path))) ? basename(path) : undefined,
        given,
      );
    }
    const unreadable = await checkSecretFiles(config, machine.isStandard ? undefined : "root");
    const findings = [
      ...unreadable,
      ...(unreadable.some(({ isError }) => isError) ? [] : await checkRoutes(config, witness)),
      ...(await adviseCommandsHere(commandsOfCluster(config))).map((one) => ({ ...one, isError: true })),
    ].map(({ message, remedy, isError }) => ({ line: printable(`${message}. ${remedy}`), isError }));
    const errors = findings.flatMap(({ line, isError }) => (isError && !despiteChecks ? line : []));
    if (errors.length > 0) throw notReady(...errors, "(--despite-checks joins anyway.)");
    for (const { line } of findings) cli.note(`warning: ${line}`);
    if (findings.length === 0)
      for (const path of files.keys()) cli.note(`${path} is in place, and passes its checks.`);
  } catch (error) {
    for (const path of copies) await rm(path, { force: true });
    throw error;
  } finally {
    prompter.close();
  }
  const envFile = join(etc, `${witness}.env`);
  const env = (await textOf(envFile)) ?? "";
  for (const name of new Set(secrets.flatMap(({ ref }) => (ref.kind === "env" ? ref.name : []))))
    if (!env.includes(`${name}=`))
      cli.note(
        `warning: ${witness} needs the variable ${name}: write it to ${envFile}, and restart the witness once three vote.`,
      );
}
