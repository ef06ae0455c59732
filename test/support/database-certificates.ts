/** Certificates for databases and their users, made with openssl as an administrator would. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";

/**
 * Writes NAME.crt and NAME.key, for `owner`: the CAs `ca` and `other-ca`, the roles `pointsman` and
 * `stranger`, and each of `servers`, whose values are alternative names such as IP:10.0.0.1.
 */
export function makeCertificates(
  directory: string,
  servers: Readonly<Record<string, string>>,
  owner = "postgres",
): void {
  mkdirSync(directory, { recursive: true });
  const make = (name: string, more = ""): void => {
    const words = `req -x509 -days 365 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt ${more}`;
    execFileSync("openssl", words.trim().split(" "), { cwd: directory, stdio: "pipe" });
  };
  const signed = "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE";
  for (const name of ["ca", "other-ca"]) make(name);
  for (const name of ["pointsman", "stranger"]) make(name, signed);
  for (const [name, host] of Object.entries(servers)) make(name, `${signed} -addext subjectAltName=${host}`);
  execFileSync("chown", ["-R", `${owner}:`, directory]);
}

/** The lines of postgresql.conf for the certificate `server`. */
export function serverSettings(directory: string): string {
  return `ssl = on
ssl_ca_file = '${directory}/ca.crt'
ssl_cert_file = '${directory}/server.crt'
ssl_key_file = '${directory}/server.key'
`;
}
