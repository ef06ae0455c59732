/**
 * Can a witness on this machine use the keys that its configuration names? Tried now, and not when a failover needs
 * them.
 *
 * Variables are left out: only the witness's own process has them.
 */

import type { ClusterConfig } from "../core/model/config.js";
import { secretsOfChannel } from "../core/model/notify.js";
import { secretOf } from "../core/model/route.js";
import { normalHostName } from "../io/net/host-port.js";
import { resolveSecret, SecretError, type SecretErrorCode } from "../io/secrets/secret.js";
import { checkSpecOf } from "../kinds/checks/specs.js";
import type { NeededSecret, SecretForm } from "../kinds/spec.js";
import type { Path } from "../schema/problem.js";
import { canUserRead, SERVICE_USER } from "./service-user.js";
import { probesOfGroup } from "./single-probes.js";

export interface SecretFinding {
  readonly code: SecretErrorCode | "secret_file_open";
  readonly path: Path;
  readonly message: string;
  readonly remedy: string;
  /** False: it may work all the same. */
  readonly isError: boolean;
}

/** Every use of a secret, with where it is written. */
export function neededSecrets(config: ClusterConfig): { readonly secret: NeededSecret; readonly at: Path }[] {
  return [
    ...config.groups.flatMap(({ id, route }) =>
      route.map((one, at) => ({ secret: secretOf(one), at: ["groups", id, "route", at] })),
    ),
    ...config.groups
      .flatMap((group) => probesOfGroup(group, ["groups", group.id]))
      .map(({ probe, path }) => ({ secret: checkSpecOf(probe).secret?.(probe), at: [...path, probe.kind] })),
    ...(config.notify ?? []).flatMap(({ id, channel }) =>
      secretsOfChannel(channel).map((secret) => ({ secret, at: ["notify", id] })),
    ),
  ].flatMap(({ secret, at }) => (secret ? [{ secret, at }] : []));
}

/** What is wrong with the files of keys; one finding a file. Root also tries whether `user` can read them. */
export async function checkSecretFiles(
  config: ClusterConfig,
  user = SERVICE_USER,
): Promise<readonly SecretFinding[]> {
  const checked = new Set<string>();
  const findings: SecretFinding[] = [];
  for (const { secret, at } of neededSecrets(config)) {
    if (secret.ref.kind !== "file" || checked.has(secret.ref.path)) continue;
    checked.add(secret.ref.path);
    const finding = await checkSecretFile(secret.ref.path, secret.form, user, secret.key);
    if (finding !== null) findings.push({ ...finding, path: [...at, ...secret.path, "secretFile"] });
  }
  return findings;
}

/** `wanted`: the TSIG key that the configuration names with this file. */
async function checkSecretFile(
  path: string,
  form: SecretForm,
  user: string,
  wanted: { readonly name: string; readonly algorithm: string } | null = null,
): Promise<Omit<SecretFinding, "path"> | null> {
  try {
    const { warning, doubt, isForRootOnly, key } = await resolveSecret({ kind: "file", path }, {}, form);
    const isReadable = await canUserRead(user, path);
    if (isReadable === false) {
      const message = `secret file ${path} cannot be read by the user ${user}`;
      const remedy = `Run \`chown ${user} ${path}\`, and make sure that user can enter the directory; or name the witness's user with --user.`;
      return { code: "secret_unreadable", message, remedy, isError: true };
    }
    if (wanted !== null && key !== undefined) {
      const held = `${normalHostName(key.name ?? "")} (${key.algorithm ?? wanted.algorithm})`;
      const named = `${wanted.name} (${wanted.algorithm})`;
      if (held !== named) {
        const message = `secret file ${path} holds the key ${held}, but the configuration names ${named}`;
        const remedy = "Write `name` and `algorithm` as the name server has them.";
        return { code: "secret_malformed", message, remedy, isError: true };
      }
    }
    // An intended password would hide the other warning for ever.
    if (doubt !== null && warning === null) {
      const remedy = "If that really is the password, leave it.";
      return { code: "secret_malformed", message: doubt, remedy, isError: false };
    }
    if (isForRootOnly && isReadable === null) {
      const message = `secret file ${path} can be read by root only`;
      const remedy =
        "If the witness runs as another user, `chown` the file to that user; --user checks the result.";
      return { code: "secret_unreadable", message, remedy, isError: false };
    }
    const remedy = "Only the witness needs to read this file.";
    return warning === null ? null : { code: "secret_file_open", message: warning, remedy, isError: false };
  } catch (thrown) {
    if (!(thrown instanceof SecretError)) throw thrown;
    const { code, message } = thrown;
    const remedy =
      code === "secret_unreadable"
        ? "It has to belong to the user that runs the witness: run this check as that user."
        : "Every witness needs the right one, because any of them may lead.";
    return { code, message, remedy, isError: true };
  }
}
