/** Two observations that cannot both be true, or a guarantee that was not met in time. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** The name of the checker, such as "I1 ElectionSafety". */
  readonly checker: string;
  readonly what: string;

  constructor(checker: string, what: string) {
    super(`${checker}: ${what}`);
    this.checker = checker;
    this.what = what;
  }
}
