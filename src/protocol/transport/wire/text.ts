/**
 * Texts and names as witnesses and agents write and read them.
 *
 * Human-readable texts (reasons, messages, evidence) come from operators and probed servers. They are truncated and
 * sanitized when encoded, so that they cannot make the other side refuse the enclosing message. Names come from the
 * validated configuration.
 */
import { assert } from "../../../core/base/assert.js";
import { siteId, witnessId } from "../../../core/base/ids.js";
import { PEER_NAME_MAX, PEER_TEXT_MAX } from "../../../io/limits/peers.js";
import { branded, type Codec, count, FieldError, show, string } from "../../protobuf/codec.js";

// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what these look for.
const UNFIT_IN_TEXT = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\p{Surrogate}]/u;
const UNFIT_IN_TEXT_ALL = new RegExp(UNFIT_IN_TEXT.source, "gu");
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what this looks for.
const UNFIT_IN_NAME = /[\u0000-\u001f\u007f-\u009f\ufffd\p{Surrogate}]/u;

/** Fast path: most texts match this, and it takes a tenth of the time to test. */
const PLAIN = /^[ -~]*$/;

/** Human-readable text: no control characters except tab and line feed. */
export const text: Codec<string> = {
  encode: (value) => {
    if (value.length <= PEER_TEXT_MAX && PLAIN.test(value)) return value;
    const cut = value.length > PEER_TEXT_MAX ? `${value.slice(0, PEER_TEXT_MAX - 2)} …` : value;
    return cut.replace(UNFIT_IN_TEXT_ALL, "\ufffd");
  },
  decode: (wire) => {
    const value = string.decode(wire);
    if (value.length > PEER_TEXT_MAX)
      throw new FieldError(`has ${value.length} characters, at most ${PEER_TEXT_MAX} are allowed`);
    if (!PLAIN.test(value) && UNFIT_IN_TEXT.test(value)) throw new FieldError("contains control characters");
    return value;
  },
};

/** A name: not empty, no control characters, nothing that a decoder had to replace. */
export const name: Codec<string> = {
  encode: (value) => {
    assert(isName(value), () => `not a name that can be sent: ${JSON.stringify(value.slice(0, 80))}`);
    return value;
  },
  decode: (wire) => {
    if (typeof wire !== "string" || !isName(wire)) throw new FieldError(`is ${show(wire)}, not a name`);
    return wire;
  },
};

/** Identifies one run of the sender's process. */
export const incarnation: Codec<number> = { ...count, field: "life" };

export const site = branded(siteId, name);
export const witness = branded(witnessId, name);

function isName(value: string): boolean {
  return (
    value.length > 0 && value.length <= PEER_NAME_MAX && (PLAIN.test(value) || !UNFIT_IN_NAME.test(value))
  );
}
