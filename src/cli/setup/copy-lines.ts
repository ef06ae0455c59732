/** The shell commands that copy certificates to the machines that use them. Pure. */
import { shellWord } from "../../io/exec/shell-word.js";
import { formatDate, isMachine } from "../../io/tls/verify.js";
import { isLoopback } from "../../io/tls/warnings.js";
import type { Issued } from "./tls-folder.js";

/** The ssh destination of the machine, or a word for the user to replace if its host is unknown. */
export function sshTarget({ name, hosts }: Issued): string {
  return `root@${hosts.find((host) => !isLoopback(host)) ?? `HOST-OF-${name}`}`;
}

/** A comment and a command for each. `directory`: where machines keep their files. */
export function copyLines(issued: readonly Issued[], directory: string): string[] {
  return issued.flatMap((one) => {
    const { kind, name, path, expiresWallMs } = one;
    const why = one.endsWithAuthority ? ", when its CA expires (see `pointsman tls replace-ca`)" : "";
    const comment = `# ${kind}/${name}, valid until ${formatDate(expiresWallMs)}${why}`;
    if (!isMachine(kind))
      return [
        `${comment}; on the computer of ${name}:`,
        `install -D -b -m 600 ${shellWord(path)} ~/.config/pointsman/identity.pem`,
      ];
    const there = [
      "umask 022",
      `mkdir -p ${shellWord(directory)}`,
      `cd ${shellWord(directory)}`,
      "tar -xof -",
      `chmod 644 ca.crt ${kind}.crt`,
      // An agent runs as root.
      ...(kind === "witness" ? ["chown pointsman witness.key"] : []),
    ].join(" && ");
    return [
      comment,
      `tar -C ${shellWord(path)} -cf - ca.crt${one.lacksKey ? "" : ` ${kind}.crt ${kind}.key`} | ssh ${sshTarget(one)} ${shellWord(there)}`,
    ];
  });
}

/** The notice printed once for a new folder. */
export function keepSafe(folder: string): string {
  return `Keep ${folder} in your secret store, where two people can reach it, and not on a witness: its ca.key can issue any identity.`;
}
