/** Hands a message to the operator's command, as JSON and in its environment. */

import { runHookProgram } from "../../hook.js";
import { deliveryOf, type NotifierDriver } from "../driver.js";
import { jsonOf, linesOf } from "../message.js";
import type { ExecChannel } from "./spec.js";

/** An environment variable has limited room. Unit: characters. */
const VARIABLE_MAX = 8000;

export const exec: NotifierDriver<ExecChannel> = {
  async send(channel, message, { witness, attempt, timeoutMs, signal }) {
    const environment = {
      POINTSMAN_CLUSTER: message.cluster,
      POINTSMAN_WITNESS: witness,
      POINTSMAN_IDEMPOTENCY_KEY: message.id,
      POINTSMAN_SEVERITY: message.severity,
      POINTSMAN_TITLE: message.title,
      POINTSMAN_TEXT: linesOf(message, VARIABLE_MAX).join("\n"),
    };
    const facts = jsonOf(message, witness, attempt);
    const call = { facts, environment, whose: "every witness", deadlineMs: timeoutMs, signal };
    return deliveryOf(await runHookProgram({ command: channel.command, timeoutMs }, call));
  },
  keepsTime: true,
};
