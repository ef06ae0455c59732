/** Accepts heartbeats on the admin port and the metrics port. */
import { type Refusal, refuse } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { heartbeatNames, isTokenOfBeat } from "../../core/model/heartbeat.js";
import type { Caller } from "../../io/tls/logins.js";
import { type MessageCodec, message, string } from "../protobuf/codec.js";

export interface BeatReceipt {
  /** The witness that accepted the beat. */
  readonly witness: string;
}

/** BeatReceipt. */
export const beatReceipt: MessageCodec<BeatReceipt> = message<BeatReceipt>({ witness: string });

/** `caller` has a role that may send beats. Refuses with `not_allowed`, `not_ready` or `invalid`. */
export type TakeBeat = (name: string, caller: Caller) => BeatReceipt | Refusal;

/** `config` returns the replicated configuration; `post` passes a beat to the core. */
export function beatTaker(
  witness: string,
  config: () => ClusterConfig | null,
  post: (name: string) => void,
): TakeBeat {
  return (name, caller) => {
    if (caller.role === "heartbeat" && !isTokenOfBeat(caller.name.slice("token ".length), name))
      return refuse(
        "not_allowed",
        `${caller.name} may not send the heartbeat ${name}: use one from \`pointsman access grant ${name} --role heartbeat\``,
      );
    const known = config();
    if (known === null)
      return refuse("not_ready", `${witness} has no configuration yet; ask another witness`);
    if (!heartbeatNames(known).has(name))
      return refuse(
        "invalid",
        `no check expects the heartbeat ${name}: correct the name, or add a target with \`heartbeat: { name: ${name}, every: … }\``,
      );
    post(name);
    return { witness };
  };
}
