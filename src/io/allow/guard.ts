/**
 * Enforces a witness's allowance at the only two places where it matters: where a program is started
 * (io/exec/run-command.ts), and where a secret is read (io/secrets/secret.ts). So it also covers a configuration that
 * was applied while this witness was down, and whatever uses.ts does not know yet is refused.
 *
 * There is one guard for the process, because those two functions are called from everywhere.
 */

/** Each returns the reason for a refusal, or null. */
export interface Guard {
  ofCommand(command: readonly string[]): string | null;
  /** `ref`: as `SecretUse` has it. */
  ofSecret(ref: object): string | null;
}

let guard: Guard | null = null;

/** Installs the guard; null: nothing is refused. */
export function installGuard(next: Guard | null): void {
  guard = next;
}

export function commandRefusal(command: readonly string[]): string | null {
  return guard?.ofCommand(command) ?? null;
}

export function secretRefusal(ref: object): string | null {
  return guard?.ofSecret(ref) ?? null;
}
