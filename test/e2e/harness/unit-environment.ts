/**
 * The environment that the systemd unit gives a witness: what is measured here is what users have.
 */
import { readFileSync } from "node:fs";

const UNIT = readFileSync(
  new URL("../../../../examples/systemd/pointsman@.service", import.meta.url),
  "utf8",
);

export const UNIT_ENVIRONMENT: Readonly<Record<string, string>> = Object.fromEntries(
  (/^Environment=(.*)$/m.exec(UNIT)?.[1] ?? "").split(" ").map((word) => {
    const at = word.indexOf("=");
    return [word.slice(0, at), word.slice(at + 1)];
  }),
);
