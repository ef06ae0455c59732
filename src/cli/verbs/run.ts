/**
 * `pointsman run`: one witness in the foreground, until SIGINT or SIGTERM. Everything that it does is in main.ts.
 */
import { setFlagsFromString } from "node:v8";
import type { Command } from "commander";
import { type LogOptions, withLogOptions } from "../foreground.js";
import type { Cli } from "../terminal.js";

interface RunOptions extends LogOptions {
  readonly config: string;
  readonly witness: string;
  readonly data: string;
  readonly agent?: string;
}

/** Adds the verb; the command ends with the exit code of the witness. */
export function registerRun(program: Command, cli: Cli): void {
  const command = program
    .command("run")
    .description("run one witness")
    .requiredOption("--config <file>", "the configuration of the cluster, the same file at every witness")
    .requiredOption("--witness <id>", "which witness of the configuration this one is")
    .requiredOption(
      "--data <directory>",
      "directory for its log; never copy it or share it with another witness",
    )
    .option("--agent <file>", "also run the agent of this host, with this file");
  withLogOptions(command).action(
    async ({ config, witness, data, agent, logLevel, logFormat }: RunOptions) => {
      tuneEngine();
      // Loaded when used: the other verbs start three times as fast without the drivers.
      const { runWitness } = await import("../../main.js");
      const code = await runWitness({
        configFile: config,
        witness,
        dataDir: data,
        ...(agent === undefined ? {} : { agentFile: agent }),
        logLevel,
        logFormat,
      });
      cli.finish(code);
    },
  );
}

/**
 * Makes V8 suit a process that does little, but runs for years.
 *
 * The space for young objects stays at the size that it has now: it would grow to three times 16 MB under any steady
 * trickle of garbage, and never shrink. The other objects are collected when there are two fifths more of them than the
 * last time; V8 would wait for up to four times as many.
 *
 * Functions are compiled after a third of the usual work, as what runs ten times a second would else be interpreted for
 * many minutes. That costs half as much processor time again in the first minute, and saves a quarter from the third
 * one on.
 */
function tuneEngine(): void {
  setFlagsFromString("--semi-space-growth-factor=1");
  setFlagsFromString("--heap-growing-percent=40");
  // Later versions of Node compile early by themselves, and print an error for this flag.
  if (process.versions.node.startsWith("20.")) setFlagsFromString("--interrupt-budget=20000");
}
