/**
 * Removes secrets from every input that can quote a server, a program or a person, before the core sees it. Whatever
 * the core sees may be replicated, shown to every viewer, and kept in backups.
 */
import type { Input } from "../core/witness/contract.js";
import { oneLine } from "../io/log/printable.js";
import { redact } from "../io/log/redact.js";
import { TEXT_MAX } from "../protocol/admin/requests.js";

/** Fields that the core compares. They stay whole even if a weak password happens to be part of a name. */
const NAMES: ReadonlySet<string> = new Set([
  ...["kind", "code", "step", "stops", "reached", "key"],
  ...["group", "site", "target", "receiver", "witness", "agent", "address", "hardware", "failsafe"],
  ...["id", "role", "member", "timeline", "following", "waitsFor", "synced", "machineIds"],
]);

export function withCleanText(input: Input): Input {
  switch (input.kind) {
    case "probed":
    case "looked":
    case "preflighted":
    case "actuated":
    case "powered_off":
    case "notified":
    case "agent_report":
      return clean(input);
    case "message":
      // Each witness cleans its own texts, but an agent does not know the secrets.
      return input.message.kind === "agent_report" ? { ...input, message: clean(input.message) } : input;
    case "request": {
      const { request } = input;
      if (request.kind === "config_apply")
        return { ...input, request: { ...request, change: withCleanReason(request.change) } };
      return "reason" in request ? { ...input, request: withCleanReason(request) } : input;
    }
    case "restored":
    case "tick":
    case "persisted":
    case "compacted":
    case "disk_checked":
    case "snapshot_sent":
    case "probe_closed":
    case "beat":
    case "alarmed":
    case "credentials":
    case "agent_refused":
    case "abandoned":
    case "stop":
      return input;
  }
}

function withCleanReason<T extends { readonly reason: string }>(value: T): T {
  return redact(value.reason) === value.reason
    ? value
    : { ...value, reason: oneLine(value.reason, TEXT_MAX) };
}

/** Copies only what changes. */
function clean<T>(value: T): T {
  if (typeof value === "string") return redact(value) as T;
  if (typeof value !== "object" || value === null) return value;
  let result = value;
  for (const name in value) {
    const field = NAMES.has(name) ? value[name] : clean(value[name]);
    if (field !== value[name])
      result = Object.assign(Array.isArray(value) ? [] : {}, result, { [name]: field });
  }
  return result;
}
