/** The keys of a `tcp` check. */
import { z } from "zod";
import { SEARCH_TEXT_INLINE_MAX } from "../../../io/limits/probes.js";
import { report, shortOr } from "../../../schema/combine.js";
import { describe, optional } from "../../../schema/describe.js";
import { contradiction, hostPort, Refused, text } from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { addressOf, buildTls, type CheckConfig, tlsKey } from "../config.js";
import type { TcpProbe } from "./spec.js";

/** What is sent or expected on a TCP connection. `validate`: what else may be wrong with it. */
function wireText(what: string, lengthMax: number, validate?: (value: string) => Refused | null) {
  return text(what).superRefine((value, context) => {
    const tooLong = new Refused("is too long", `Write at most ${lengthMax} characters.`, {
      code: "out_of_range",
    });
    const unquoted = new Refused(
      "has \\r or \\n outside double quotes",
      'Use double quotes: "PING\\r\\nQUIT".',
    );
    const refused =
      validate?.(value) ?? (value.length > lengthMax ? tooLong : /\\[rn]/.test(value) ? unquoted : null);
    if (refused !== null) report(context, refused);
  });
}

function validateSend(value: string): Refused | null {
  if (/^\s*(PASS|(HELLO \d )?AUTH|\S+ LOGIN) /im.test(value)) {
    const remedy =
      "The configuration is replicated and shown, so it must not hold secrets: expect the answer that needs no login, or use an exec probe that reads its own secret.";
    return new Refused("is a login", remedy, { code: "literal_secret", hide: true });
  }
  return /^[A-Z]+ \S+ HTTP\/1/.test(value) && !/\n\r?\n/.test(value)
    ? new Refused("is an HTTP request without the empty line that ends it", "Use an http check instead.")
    : null;
}

const SEND_MAX = 1000;

const schema = describe(
  shortOr(
    hostPort().transform((address) => ({ address })),
    z
      .strictObject({
        address: describe(hostPort(), "Where to connect."),
        send: optional(
          wireText("the text to send, such as PING", SEND_MAX, validateSend),
          "Sent as UTF-8 after connecting. CR LF is added unless the text ends with a line break.",
        ),
        expect: optional(
          wireText("the text to wait for, such as PONG", SEARCH_TEXT_INLINE_MAX),
          "Text that the answer must contain.",
        ),
        tls: tlsKey,
      })
      .superRefine(({ send, expect }, context) => {
        if (send === undefined || expect !== undefined) return;
        const remedy = "Add the text to wait for: { send: PING, expect: PONG }.";
        report(context, contradiction("needs expect", remedy), ["send"]);
      }),
  ),
  "Up when a connection can be made, or when [the answer is as expected](reference/checks.md#tcp).",
);

export const tcp: CheckConfig<TcpProbe, typeof schema> = {
  schema,
  build: ({ address, send, expect, tls }: Long<typeof schema, "send">) => ({
    kind: "tcp",
    ...addressOf(address),
    ...(send === undefined ? {} : { send: send.endsWith("\n") ? send : `${send}\r\n` }),
    ...(expect === undefined ? {} : { expect }),
    ...(tls ? { tls: buildTls(tls) } : {}),
  }),
};
