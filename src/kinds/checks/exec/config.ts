/** The keys of an `exec` check. */
import { z } from "zod";
import { oneOrMore, shortOr } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { command, integer } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import type { CheckConfig } from "../config.js";
import type { ExecProbe } from "./spec.js";

/** Where packages put the plugins of Nagios, Icinga and others. */
const PLUGIN = /\/(nagios|monitoring-plugins)\/.*check_[^/]+$/;

const schema = describe(
  shortOr(
    command.transform((parts) => ({ command: parts })),
    z.strictObject({
      command: describe(command, "The command, run by every witness."),
      expectExit: optional(oneOrMore(integer(0, 255)), "The exit codes that mean up.", { default: 0 }),
    }),
  ),
  "Up when the command's [exit code](reference/checks.md#exit-codes) is as expected.",
);

export const exec: CheckConfig<ExecProbe, typeof schema> = {
  schema,
  build(written: Long<typeof schema, "expectExit">) {
    const [expectExit = 0, ...others] = new Set(written.expectExit);
    // A single code is stored as it always was, so that older releases can read it.
    const also = others.length === 0 ? {} : { alsoExpectExit: others };
    return { kind: "exec", command: written.command, expectExit, ...also };
  },
  advise({ command, expectExit, alsoExpectExit }, path, warn) {
    if (!PLUGIN.test(command[0] ?? "") || expectExit !== 0 || alsoExpectExit !== undefined) return;
    const message =
      "a monitoring plugin exits with 1 for WARNING, which counts neither as up nor as down here";
    warn("plugin_warning", path, message, "Write exec: { command: [...], expectExit: [0, 1] }.");
  },
  // A command without arguments may tell sites apart by its own means.
  isRelative: ({ command }) => command.length === 1,
};
